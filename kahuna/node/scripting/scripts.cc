#include "kahuna/node/scripting/scripts.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/auth/rights.h"
#include "kahuna/node/routing/requests.h"
#include "kahuna/node/scripting/script_direct.h"
#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/node/scripting/turn/script_turn.h"
#include "kahuna/node/transactions/runner/note_room.h"
#include "kahuna/node/transactions/runner/runner.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "runtime/await_until.h"
#include "runtime/digest.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/scripts_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

using What = script::Command::What;

Response refused(Error error) {
  return {.error = std::move(error)};
}

Response split_meanwhile() {
  return refused({ErrorCode::kWrongPartition, "the script's partition was split; try again"});
}

// An error in the script itself, which no retry cures.
Response script_error(std::string reason, bool is_syntax_error = false) {
  return script_answer(
      ran_of({.outcome = {.kind = script::Kind::kErrored, .reason = std::move(reason)},
              .is_syntax_error = is_syntax_error}));
}

std::string text_reply(const script::Program& program, std::string_view hash) {
  return make_body([&](auto& builder) {
    const auto its_hash = bytes_in(builder, hash), text = bytes_in(builder, program.text);
    scripts::RanBuilder ran(builder);
    ran.add_hash(its_hash);
    ran.add_text(text);
    return ran.Finish();
  });
}

}  // namespace

Scripts::Scripts(World world)
    : world_(std::move(world)), client_(world_.host.random("scripts").next() | 1) {
  auto serve = [this](Call&& call) {
    auto on_response = [this, done = std::move(call.done)](Response&& response) mutable {
      world_.service.hear({response.stamp, response.version});
      done(std::move(response));
    };
    run(std::move(call.request), std::move(on_response), std::move(call.responder));
  };
  world_.service.handlers().add(kScriptRequest,
                                {.name = "script",
                                 .permission = partition::Permission::kReadSomewhere,
                                 .runs_on = Place::kAnyNode,
                                 .effect = Effect::kWrites,
                                 .on_every_loop = true,
                                 .is_limited = true,
                                 .serve = serve});
}

// --- texts ---

void Scripts::run(Request&& request, Done done, CountedPtr<Responder> client) {
  const auto body = Body<scripts::Run>::read(request.command.body);
  if (!body) return done(refused({ErrorCode::kInvalid, "the request's body is malformed"}));
  if (!(*body)->text()) {
    const std::string hash(view_of((*body)->hash()));
    if (Program program = world_.programs->find(hash))
      return begin(std::move(request), hash, std::move(program), std::move(done),
                   std::move(client));
    if (hash.empty())
      return done(script_error("Syntax error: the script is empty", /*is_syntax_error=*/true));
    // A forwarded run fetches the text too. Only the query of fetch() ends here.
    if (request.forwarded && (*body)->only_compiles())
      return done(
          refused({ErrorCode::kNotFound, "this node does not know the script with that hash"}));
    return fetch(hash, std::move(request), std::move(done), std::move(client));
  }
  const std::string_view text = view_of((*body)->text());
  const std::string hash = sha256(text);
  Program program = world_.programs->find(hash);
  if (!program) {
    constexpr Duration kCompileWorkPerByte = Duration::nanos(100);
    const Duration work = kCompileWorkPerByte * std::ssize(text.substr(0, script::kTextBytesMax));
    WorkBudget& budget = world_.host.scheduler->budget;
    if (work >= WorkBudget::kQuantum && budget.is_spent())
      return budget.wait(work, lifetime_.guard([this, request = std::move(request),
                                                done = std::move(done), client]() mutable {
        run(std::move(request), std::move(done), std::move(client));
      }));
    budget.count(work);
    auto compiled = script::compile(text);
    if (!compiled)
      return done(script_error(std::move(compiled.error().text), /*is_syntax_error=*/true));
    program = *std::move(compiled);
    world_.programs->keep(hash, program);
  }
  begin(std::move(request), hash, std::move(program), std::move(done), std::move(client));
}

// Another node may have the text in its cache.
void Scripts::fetch(const std::string& hash, Request&& request, Done done,
                    CountedPtr<Responder> client) {
  SOMETIMES(script_is_fetched);
  struct Fetching {
    Request request;
    Done done;
    std::string hash;
  };
  auto its = std::make_shared<Fetching>(Fetching{std::move(request), std::move(done), hash});
  world_.fibers.spawn("script text", [this, its, client = std::move(client)](Suspend s) {
    std::vector<NodeId> peers = world_.peers();
    std::ranges::stable_partition(peers,
                                  [this](NodeId peer) { return !world_.service.is_silent(peer); });
    for (const NodeId peer : peers) {
      Request query;
      query.command.kind = kScriptRequest;
      query.command.body = make_body([&](auto& builder) {
        const auto its_hash = bytes_in(builder, its->hash);
        return scripts::CreateRun(builder, 0, its_hash, 0, /*only_compiles=*/true);
      });
      query.forwarded = true;
      const auto answer = await_until<Response>(
          s, *world_.host.clock, world_.host.clock->now() + kFetchTimeout, [&](auto callback) {
            world_.service.send_via(
                peer, std::move(query),
                [callback = std::move(callback)](Response&& r) mutable { callback(std::move(r)); });
          });
      if (!answer || !answer->ok()) continue;
      const auto ran = Body<scripts::Ran>::read(answer->body);
      if (!ran || sha256(view_of((*ran)->text())) != its->hash) continue;
      auto program = script::compile(view_of((*ran)->text()));
      if (!program) continue;
      world_.programs->keep(its->hash, *program);
      return begin(std::move(its->request), its->hash, *std::move(program), std::move(its->done),
                   client);
    }
    its->done(refused(
        {ErrorCode::kNotFound, "no node knows the script with that hash any more; send its text"}));
  });
}

// --- where it runs ---

void Scripts::begin(Request&& request, const std::string& hash, Program program, Done done,
                    CountedPtr<Responder> client) {
  const auto body = Body<scripts::Run>::read(request.command.body);
  const bool advises = (*body)->only_compiles() && program->warning.empty();
  if (std::string warning = advises ? script::advice_on(*program) : program->warning;
      !warning.empty())
    done = [warning = std::move(warning), done = std::move(done)](Response&& response) mutable {
      response.value = std::move(warning);
      done(std::move(response));
    };
  if ((*body)->only_compiles()) return done(script_answer(text_reply(*program, hash)));
  // Such a client would take a lost result for an empty one.
  if (!(*body)->reports_loss())
    return done(refused(
        {ErrorCode::kVersion, "this client is from before 0.5.0; upgrade it to run scripts"}));
  auto job = std::make_shared<Job>(Job{.request = std::move(request),
                                       .done = std::move(done),
                                       .program = std::move(program),
                                       .client = std::move(client)});
  for (const scripts::Parameter* parameter : all((*body)->parameters()))
    job->parameters.push_back(
        {std::string(view_of(parameter->name())), std::string(view_of(parameter->value()))});
  auto settings = script::settings_of(*job->program, job->parameters);
  if (!settings) return job->done(script_error(std::move(settings.error().text)));
  if (!settings->has_own_timeout)
    settings->timeout_ms =
        std::min(settings->timeout_ms + (*body)->extra_ms(), script::kTimeoutMsMax);
  job->settings = *settings;
  job->may_extend = (*body)->may_extend() && (*body)->extra_ms() == 0;
  if (auto valid = locate_keys(*job); !valid)
    return job->done(script_error(std::move(valid.error().text)));
  if (Caller* caller = job->request.caller.get())
    if (auto allowed = authorize(*caller, *job->program, job->parameters); !allowed)
      return job->done(refused(std::move(allowed.error())));
  job->deadline = std::min(world_.host.clock->now() + Duration::millis(settings->timeout_ms),
                           job->request.deadline.end());
  job->level = world_.service.view().level();
  if (job->may_commit_numbers()) locate_sequences(*job);
  job->no_wait = (*body)->no_wait();
  job->is_unit = !is_plain(*job->program);

  const std::optional<PartitionId> target = sole_partition_of(*job);
  const NodeId leader = target ? world_.service.leader_of(*target) : NodeId();
  if (leader && leader != world_.self() && !job->request.forwarded)
    return world_.service.send_to_leader(*target, leader, std::move(job->request),
                                         std::move(job->done));
  if (target && leader == world_.self() && !world_.service.view().leads(*target) &&
      job->request.crossings == 0) {
    job->request.forwarded = true;
    return world_.service.send_to_loop(world_.partitions.loop_of(*target), std::move(job->request),
                                       std::move(job->done));
  }
  if (target && leader != world_.self())
    job->done = [this, target, done = std::move(job->done)](Response&& response) mutable {
      response.route = world_.service.route_of(*target);
      done(std::move(response));
    };
  if (target && world_.service.view().leads(*target) && fits_one_turn(*job) &&
      (!job->is_unit || world_.service.runner().most_contended(job->written).empty()))
    return job->durable.empty() ? queue_for_turn(job, *target) : plan_in_one_turn(job, *target);
  run_in_fiber(job);
}

Result<> Scripts::locate_keys(Job& job) const {
  const auto add = [](std::vector<PartitionId>& to, PartitionId id) {
    if (std::find(to.begin(), to.end(), id) == to.end()) to.push_back(id);
  };
  std::string ephemeral_anchor;
  std::optional<std::string> bucket;  // of the first ephemeral key
  for (const script::Command& command : job.program->commands) {
    ASSIGN_OR_RETURN(std::string key, script::key_of(command, job.parameters));
    if (command.what == What::kPrefix || command.what == What::kNext) continue;
    if (command.computed_key != 0) {
      // SCR1. The text with which the key begins is the same in each run, and often names its bucket.
      if (command.writes() && job.anchor.empty())
        job.anchor = partition::validate_key(key) ? key : "script";
      if (command.ephemeral)
        add(job.ephemeral, world_.service.view().partition_of(key, /*ephemeral=*/true));
      continue;
    }
    if (command.ephemeral) {
      const std::string_view its = command.what == What::kBucket ? key : partition::space_of(key);
      if (!bucket) bucket = its;
      job.has_one_bucket &= its == *bucket;
    }
    std::vector<PartitionId>& partitions = command.ephemeral ? job.ephemeral : job.durable;
    if (command.what == What::kBucket) {
      const partition::PositionRange range = partition::positions_of_space(key);
      const partition::Descriptor& owner = world_.map.owner_of(range.start);
      add(partitions, owner.id);
      if (!command.ephemeral && !owner.covers(range))
        add(partitions, world_.map.owner_of(owner.end).id);
      continue;
    }
    if (command.what == What::kRequire) key = std::string(partition::kLockPrefix) + key;
    if (auto valid = command.what == What::kRequire ? Result<>() : partition::validate_key(key);
        !valid)
      return fail(ErrorCode::kInvalid,
                  valid.error().text + " at line " + std::to_string(command.line));
    add(partitions, world_.service.view().partition_of(key, command.ephemeral));
    if (!command.ephemeral && std::ranges::count(job.keys, key) == 0 &&
        job.keys.size() <= kSharedKeysMax)
      job.keys.push_back(key);
    if (!command.ephemeral && command.writes()) job.written.push_back(key);
    std::string& anchor = command.ephemeral ? ephemeral_anchor : job.anchor;
    if (command.writes() && anchor.empty()) anchor = key;
  }
  if (job.anchor.empty()) job.anchor = ephemeral_anchor;
  return {};
}

void Scripts::locate_sequences(Job& job) const {
  std::vector<std::string> keys;
  job.is_numbered = true;
  for (const script::Command& command : job.program->commands) {
    if (command.what != What::kNext) continue;
    const std::string name = script::key_of(command, job.parameters).value_or("");
    if (job.anchor.empty()) job.anchor = partition::validate_key(name) ? name : "script";  // SCR1
    keys.push_back(std::string(partition::kSequencePrefix) + name);
    job.is_numbered &= command.computed_key == 0 && gapless_.has(keys.back());
  }
  if (!job.is_numbered) return;
  job.keys.insert(job.keys.end(), keys.begin(), keys.end());
  job.written.insert(job.written.end(), keys.begin(), keys.end());
}

bool Scripts::Job::is_ephemeral() const {
  return !program->computes_keys && !may_commit_numbers() && !program->has_prefix &&
         durable.empty() && ephemeral.size() == 1 && has_one_bucket;
}

bool Scripts::Job::is_in_one_partition() const {
  return is_ephemeral() || (!program->computes_keys && !may_commit_numbers() &&
                            durable.size() == 1 && program->may_write && !settings.locks);
}

std::optional<PartitionId> Scripts::sole_partition_of(const Job& job) const {
  if (job.is_numbered && may_share(job) && !(job.program->computes_keys && job.request.caller))
    return world_.service.view().partition_of(job.anchor);
  if (job.program->computes_keys) return std::nullopt;
  // Only this loop can check the caller's rights again after the sleep.
  if (job.program->sleeps && job.request.caller) return std::nullopt;
  if (job.durable.size() == 1) return job.durable[0];
  if (job.durable.empty() && job.ephemeral.size() == 1) return job.ephemeral[0];
  if (job.is_unit && may_share(job)) return world_.service.view().partition_of(job.anchor);
  return std::nullopt;
}

bool Scripts::fits_one_turn(const Job& job) {
  const script::Program& program = *job.program;
  if (program.sleeps || program.computes_keys || program.has_next || program.has_prefix ||
      job.settings.snapshot_ms != 0 || job.durable.size() + job.ephemeral.size() != 1)
    return false;
  if (job.durable.empty())
    return !job.settings.only_durable && (job.is_ephemeral() || !job.may_write());
  // A single command runs as a plain request, and a read-only script needs no validation.
  const auto needs_lock = [](const script::Command& command) {
    return command.what == What::kRequire;
  };
  return program.may_write && !program.is_single && !job.settings.locks &&
         std::none_of(program.commands.begin(), program.commands.end(), needs_lock);
}

// --- running ---

std::shared_ptr<const ScriptTurn> Scripts::turn_of(const Job& job) const {
  return std::make_shared<ScriptTurn>(
      ScriptTurn{.program = job.program,
                 .parameters = job.parameters,
                 .settings = job.settings,
                 .anchor = job.anchor,
                 .operation = job.request.command.operation,
                 .observed = job.request.command.heard,
                 .wall = world_.service.agreed_clock().wall(),
                 .again = job.request.again,
                 .has_receipt = job.is_unit && job.request.command.operation.client != 0,
                 .noted_commit_bytes_max = noted_commit_bytes_max(world_.service),
                 .budget = world_.host.scheduler->budget});
}

// The reads need no timestamp, but the order among transactions of other partitions does. So request one meanwhile.
void Scripts::plan_in_one_turn(const Shared& job, PartitionId target) {
  struct Both {
    std::optional<partition::Answer> plan;
    std::optional<Timestamp> now;
    bool ended = false;
  };
  auto both = std::make_shared<Both>();
  const auto resume = [this, job, both] {
    if (!both->plan || !both->now || std::exchange(both->ended, true)) return;
    commit(job, *std::move(both->plan), both->now.value_or(Timestamp()));
  };
  world_.timestamps.request(
      [both, resume](Timestamp now) {
        both->now = now;
        resume();
      },
      job->deadline);
  ReadRequest request{.partition = target, .script = turn_of(*job)};
  request.query.kind = partition::kTxnRead;  // the commit validates the reads
  request.query.key = job->anchor;
  auto accepted = world_.partitions.read(
      std::move(request), {.done = [this, job, both, resume, target](Result<ReadAnswer> plan) {
        if (!plan)
          return job->done(
              {.error = std::move(plan.error()), .route = world_.service.route_of(target)});
        if (plan->reply->outcome == partition::Outcome::kWaits) return run_in_fiber(job);
        both->plan = std::move(*plan);
        resume();
      }});
  if (!accepted)
    job->done({.error = std::move(accepted.error()), .route = world_.service.route_of(target)});
}

void Scripts::commit(const Shared& job, partition::Answer plan, Timestamp now) {
  const bool is_remembered = plan.reply->outcome == partition::Outcome::kDone;
  if (plan.body.empty()) {
    Response response = script_answer(std::move(plan.reply->body));
    response.provisional = true;
    return job->done(std::move(response));
  }
  Request request;
  request.command = {.kind = partition::kCommit,
                     .operation = new_id(),
                     .heard = std::max(job->request.command.heard, now),
                     .key = job->anchor,
                     .body = std::move(plan.body)};
  request.own = true;
  if (job->no_wait) request.age = kNoWait;
  world_.router.send(
      std::move(request), job->deadline,
      [this, job, is_remembered, ran = std::move(plan.reply->body)](Response&& result) mutable {
        if (!result.is_locked() &&
            (result.answer == Answer::kNotSet || result.error.code == ErrorCode::kTooOld)) {
          job->may_have_run = partition::conflict_in(result.body).empty();
          return run_in_fiber(job);
        }
        if (!result.ok()) return job->done(refused(std::move(result.error)));
        // The lock has kept the commit from finding an earlier run.
        if (job->request.again && result.is_locked())
          return job->done(refused({ErrorCode::kUnavailable, "a transaction has locked a key"}));
        if (result.answer != Answer::kDone) {
          SOMETIMES(script_is_overtaken);
          ran = ran_of(conflict_end(job->request.age));
        }
        Response response = script_answer(std::move(ran), result.version);
        response.provisional = !is_remembered || result.is_locked();
        job->done(std::move(response));
      });
}

// Waits for the automatic locks on the ephemeral keys that the script may write.
void Scripts::queue_for_turn(const Shared& job, PartitionId target) {
  TxnLocks& locks = world_.txn_locks;
  if (!locks.table(target)) return run_in_one_turn(job, target);
  LockRequest write{
      .terms = {.kind = LockKind::kWrite, .age = locks.new_age()},
      .piece = std::string(partition::space_start(partition::position_of(job->anchor))),
      .until = job->deadline};
  for (const script::Command& command : job->program->commands)
    if (const auto key = script::key_of(command, job->parameters); key && command.writes())
      write.ranges.push_back({lock_position(partition::position_of(*key), /*ephemeral=*/true)});
  // Explicit locks bind only a script that does not wait. Its commit checks them, for the keys that it really writes.
  if (locks.is_locked(target, write))
    return job->no_wait ? run_in_fiber(job) : run_in_one_turn(job, target);
  locks.acquire(target, std::move(write), [this, job, target](const TxnLocks::Outcome& outcome) {
    if (outcome.end > TxnLocks::End::kSkipped) return job->done(refused(outcome.error()));
    run_in_one_turn(job, target);
  });
}

void Scripts::run_in_one_turn(const Shared& job, PartitionId target) {
  ReadRequest request{.partition = target, .ephemeral = true, .script = turn_of(*job)};
  auto accepted = world_.partitions.read(
      std::move(request), {.done = [this, job, target](Result<ReadAnswer> answer) {
        if (!answer)
          return job->done(
              {.error = std::move(answer.error()), .route = world_.service.route_of(target)});
        partition::Reply& reply = *answer->reply;
        if (reply.outcome == partition::Outcome::kWaits) {
          SOMETIMES(script_is_too_long_for_one_turn);
          return run_in_fiber(job);
        }
        if (reply.outcome == partition::Outcome::kOutOfRange) return job->done(split_meanwhile());
        if (reply.outcome == partition::Outcome::kTooOld)
          return job->done(refused(response_of(std::move(reply)).error));
        Response response = script_answer(std::move(reply.body), reply.version, reply.replayed);
        response.provisional = reply.outcome == partition::Outcome::kNotSet;
        job->done(std::move(response));
      }});
  if (!accepted)
    job->done({.error = std::move(accepted.error()), .route = world_.service.route_of(target)});
}

void Scripts::run_in_fiber(const Shared& job) {
  if (running_ >= kRunningMax)
    return job->done(refused({ErrorCode::kOverloaded, "this node runs " + std::to_string(running_) +
                                                          " scripts already; try again later"}));
  ++running_;
  if (job->is_unit) return run_as_unit(job);
  world_.fibers.spawn("script", [this, job](Suspend s) {
    const Context context(*this, *job);
    Response response = run_plain(s, context.runner, context.call);
    if (response.error.reason == Reason::kEphemeralKeysApart) response = split_meanwhile();
    --running_;
    job->done(std::move(response));
  });
}

RouterSender Scripts::new_sender(const Job& job, bool ephemeral) {
  return {world_.router,
          world_.host.random("script", ++sequence_),
          job.request.command.operation,
          [this] { return new_id(); },
          job.request.command.heard,
          job.deadline,
          ephemeral};
}

Scripts::Context::Context(Scripts& scripts, const Job& job)
    : durable(scripts.new_sender(job, /*ephemeral=*/false)),
      ephemeral(scripts.new_sender(job, /*ephemeral=*/true)),
      memory(script::kMemoryMax, &scripts.memory_),
      runner{.host = scripts.world_.host,
             .agreed_clock = scripts.world_.service.agreed_clock(),
             .durable = durable,
             .ephemeral = ephemeral,
             .memory = memory,
             .observed = [&scripts] { return scripts.world_.service.view().marks().version; },
             .deadline = job.deadline,
             .noted_commit_bytes_max = noted_commit_bytes_max(scripts.world_.service)},
      call{.program = *job.program,
           .parameters = job.parameters,
           .settings = job.settings,
           .anchor = job.anchor,
           .again = job.request.again,
           .caller = job.request.caller.get(),
           .may_extend = job.may_extend} {
  if (job.no_wait) {
    durable.refuse_to_wait();
    ephemeral.refuse_to_wait();
  }
  memory.charge = MemoryCharge(
      make_counted<MemoryAccount>(scripts.world_.service.budget(), MemoryAccount::Kind::kSignedIn));
  durable.charge = ephemeral.charge = std::make_shared<MemoryCharge>(memory.charge.account());
  durable.charge->set_abandoned_check(
      [clock = runner.host.clock, deadline = job.deadline, client = job.client] {
        return clock->now() >= deadline || (client && client->is_abandoned());
      });
}

Result<> Scripts::take_snapshot(Suspend s, const Job& job, ScriptCall& call) {
  // From that level on the script's attempt has the snapshot, and validates its listings.
  if (!job.program->has_prefix || job.settings.snapshot_ms != 0 || job.level >= kListingReadsLevel)
    return {};
  ASSIGN_OR_RETURN(call.at, world_.timestamps.next(s, job.deadline));
  return {};
}

}  // namespace kahuna::node
