#include "kahuna/node/scripting/scripts.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/auth/rights.h"
#include "kahuna/node/memory/script_turn.h"
#include "kahuna/node/scripting/script_run.h"
#include "kahuna/partition/position.h"
#include "runtime/await_until.h"
#include "runtime/digest.h"
#include "runtime/probe.h"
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

// A lock that somebody holds is a conflict, and not waited for.
bool is_impatient(const Request& request) {
  const auto body = Body<scripts::Run>::read(request.command.body);
  return body && (*body)->impatient();
}

// The script is wrong: that does not depend on when it runs.
Response wrong(std::string reason) {
  return script_answer(
      ran_of({.outcome = {.kind = script::Kind::kErrored, .reason = std::move(reason)}}));
}

std::string told_of(const script::Program& program, std::string_view hash) {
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
    : world_(std::move(world)), client_(world_.host.random("scripts").next() | 1) {}

// --- texts ---

Scripts::Program Scripts::find(const std::string& hash) {
  const auto found = programs_.find(hash);
  if (found == programs_.end()) return nullptr;
  uses_.splice(uses_.begin(), uses_, found->second.use);
  return found->second.program;
}

void Scripts::keep(const std::string& hash, Program program) {
  program_bytes_ += program->bytes();
  uses_.push_front(hash);
  programs_.emplace(hash, Kept{std::move(program), uses_.begin()});
  while (programs_.size() > kProgramsMax || program_bytes_ > kProgramBytesMax) {
    const auto oldest = programs_.find(uses_.back());
    program_bytes_ -= oldest->second.program->bytes();
    programs_.erase(oldest);
    uses_.pop_back();
  }
}

void Scripts::run(Request&& request, Done done) {
  const auto body = Body<scripts::Run>::read(request.command.body);
  if (!body) return done(refused({ErrorCode::kInvalid, "the request's body is not understood"}));
  if (!(*body)->text()) {
    const std::string hash(view_of((*body)->hash()));
    if (Program program = find(hash))
      return begin(std::move(request), hash, std::move(program), std::move(done));
    if (hash.empty()) return done(wrong("Syntax error: the script is empty"));
    if (request.forwarded)
      return done(
          refused({ErrorCode::kNotFound, "this node does not know the script with that hash"}));
    return fetch(hash, std::move(request), std::move(done));
  }
  const std::string_view text = view_of((*body)->text());
  const std::string hash = sha256(text);
  Program program = find(hash);
  if (!program) {
    auto compiled = script::compile(text);
    if (!compiled) return done(wrong(std::move(compiled.error().text)));
    program = *std::move(compiled);
    keep(hash, program);
  }
  begin(std::move(request), hash, std::move(program), std::move(done));
}

// Another node may have read it.
void Scripts::fetch(const std::string& hash, Request&& request, Done done) {
  SOMETIMES(script_is_fetched);
  struct Fetching {
    Request request;
    Done done;
    std::string hash;
  };
  auto its = std::make_shared<Fetching>(Fetching{std::move(request), std::move(done), hash});
  world_.fibers.spawn("script text", [this, its](Suspend s) {
    for (const NodeId peer : world_.peers()) {
      Request question;
      question.command.kind = kScriptRequest;
      question.command.body = make_body([&](auto& builder) {
        const auto its_hash = bytes_in(builder, its->hash);
        return scripts::CreateRun(builder, 0, its_hash, 0, /*only_compiles=*/true);
      });
      question.forwarded = true;
      const auto answer = await_until<Response>(
          s, *world_.host.clock, world_.host.clock->now() + kFetchPatience, [&](auto callback) {
            world_.service.ask_by_way_of(
                peer, std::move(question),
                [callback = std::move(callback)](Response&& r) mutable { callback(std::move(r)); });
          });
      if (!answer || !answer->ok()) continue;
      const auto ran = Body<scripts::Ran>::read(answer->body);
      if (!ran || sha256(view_of((*ran)->text())) != its->hash) continue;
      auto program = script::compile(view_of((*ran)->text()));
      if (!program) continue;
      if (!find(its->hash)) keep(its->hash, *program);
      return begin(std::move(its->request), its->hash, *std::move(program), std::move(its->done));
    }
    its->done(refused(
        {ErrorCode::kNotFound, "no node knows the script with that hash any more; send its text"}));
  });
}

// --- where it runs ---

void Scripts::begin(Request&& request, const std::string& hash, Program program, Done done) {
  const auto body = Body<scripts::Run>::read(request.command.body);
  if ((*body)->only_compiles()) return done(script_answer(told_of(*program, hash)));
  auto asked = std::make_shared<Asked>(
      Asked{.request = std::move(request), .done = std::move(done), .program = std::move(program)});
  for (const scripts::Parameter* parameter : all((*body)->parameters()))
    asked->parameters.push_back(
        {std::string(view_of(parameter->name())), std::string(view_of(parameter->value()))});
  auto settings = script::settings_of(*asked->program, asked->parameters);
  if (!settings) return asked->done(wrong(std::move(settings.error().text)));
  asked->settings = *settings;
  if (auto sound = look_over(*asked); !sound)
    return asked->done(wrong(std::move(sound.error().text)));
  if (Caller* caller = asked->request.caller.get())
    if (auto allowed = judge_rights(*caller, *asked->program, asked->parameters); !allowed)
      return asked->done(refused(std::move(allowed.error())));
  asked->deadline = world_.host.clock->now() +
                    std::min(Duration::millis(settings->timeout_ms), asked->request.timeout);

  const std::optional<PartitionId> home = home_of(*asked);
  const NodeId leader = home ? world_.service.leader_of(*home) : NodeId();
  if (leader && leader != world_.self() && !asked->request.forwarded) {
    Request there = asked->request;
    there.forwarded = true;
    return world_.service.ask_by_way_of(leader, std::move(there),
                                        [this, asked, home, leader](Response&& response) {
                                          world_.service.note_answer(*home, leader, response);
                                          if (!response.route)
                                            response.route = world_.service.route_of(*home);
                                          asked->done(std::move(response));
                                        });
  }
  if (home && leader != world_.self())
    asked->done = [this, home, done = std::move(asked->done)](Response&& response) mutable {
      response.route = world_.service.route_of(*home);
      done(std::move(response));
    };
  if (home && leader == world_.self() && fits_one_turn(*asked))
    return asked->durable.empty() ? run_in_one_turn(asked, *home) : plan_in_one_turn(asked, *home);
  run_in_fiber(asked);
}

Result<> Scripts::look_over(Asked& asked) const {
  const auto add = [](std::vector<PartitionId>& to, PartitionId id) {
    if (std::find(to.begin(), to.end(), id) == to.end()) to.push_back(id);
  };
  std::string ephemeral_anchor;
  for (const script::Command& command : asked.program->commands) {
    ASSIGN_OR_RETURN(std::string key, script::key_of(command, asked.parameters));
    if (command.what == What::kPrefix || command.what == What::kNext) continue;
    std::vector<PartitionId>& partitions = command.ephemeral ? asked.ephemeral : asked.durable;
    if (command.what == What::kBucket) {
      const partition::PositionRange range = partition::positions_of_space(key);
      const partition::Descriptor& owner = world_.map.owner_of(range.start);
      add(partitions, owner.id);
      if (!command.ephemeral && !owner.covers(range))
        add(partitions, world_.map.owner_of(owner.end).id);
      continue;
    }
    if (command.what == What::kRequire) key = std::string(partition::kLockPrefix) + key;
    if (auto sound = command.what == What::kRequire ? Result<>() : partition::validate_key(key);
        !sound)
      return fail(ErrorCode::kInvalid,
                  sound.error().text + " at line " + std::to_string(command.line));
    add(partitions, world_.service.partition_of(key, command.ephemeral));
    std::string& anchor = command.ephemeral ? ephemeral_anchor : asked.anchor;
    if (command.writes() && anchor.empty()) anchor = key;
  }
  if (asked.anchor.empty()) asked.anchor = ephemeral_anchor;
  return {};
}

std::optional<PartitionId> Scripts::home_of(const Asked& asked) const {
  if (asked.durable.size() == 1) return asked.durable[0];
  if (asked.durable.empty() && asked.ephemeral.size() == 1) return asked.ephemeral[0];
  return std::nullopt;
}

bool Scripts::fits_one_turn(const Asked& asked) {
  const script::Program& program = *asked.program;
  if (program.sleeps || program.has_next || program.has_prefix || asked.settings.snapshot_ms != 0 ||
      asked.durable.size() + asked.ephemeral.size() != 1)
    return false;
  if (asked.durable.empty()) return !asked.settings.only_durable;
  // A single command is a request of its own, and a script that only reads needs no judging.
  const auto needs_lock = [](const script::Command& command) {
    return command.what == What::kRequire;
  };
  return program.may_write && !program.is_single && !asked.settings.locks &&
         std::none_of(program.commands.begin(), program.commands.end(), needs_lock);
}

// --- running ---

std::shared_ptr<const ScriptTurn> Scripts::turn_of(const Asked& asked) const {
  return std::make_shared<ScriptTurn>(ScriptTurn{.program = asked.program,
                                                 .parameters = asked.parameters,
                                                 .settings = asked.settings,
                                                 .anchor = asked.anchor,
                                                 .operation = asked.request.command.operation,
                                                 .heard = asked.request.command.heard,
                                                 .again = asked.request.again});
}

// What it reads needs no time, but its place among the transactions of other partitions does. So the clock is asked
// meanwhile.
void Scripts::plan_in_one_turn(const Shared& asked, PartitionId home) {
  struct Both {
    std::optional<partition::Answer> plan;
    std::optional<Timestamp> now;
    bool ended = false;
  };
  auto both = std::make_shared<Both>();
  const auto go_on = [this, asked, both] {
    if (!both->plan || (!both->now && !MUTANT(script_asks_no_time)) ||
        std::exchange(both->ended, true))
      return;
    commit(asked, *std::move(both->plan), both->now.value_or(Timestamp()));
  };
  world_.timestamps.ask(
      [both, go_on](Timestamp now) {
        both->now = now;
        go_on();
      },
      asked->deadline);
  ReadRequest request{.partition = home, .script = turn_of(*asked)};
  request.query.kind = partition::kTxnRead;  // what it reads is judged at its commit
  request.query.key = asked->anchor;
  auto accepted = world_.partitions.read(
      std::move(request), {.done = [this, asked, both, go_on, home](Result<ReadAnswer> plan) {
        if (!plan)
          return asked->done(
              {.error = std::move(plan.error()), .route = world_.service.route_of(home)});
        if (plan->reply->outcome == partition::Outcome::kWaits) return run_in_fiber(asked);
        both->plan = std::move(*plan);
        go_on();
      }});
  if (!accepted)
    asked->done({.error = std::move(accepted.error()), .route = world_.service.route_of(home)});
}

void Scripts::commit(const Shared& asked, partition::Answer plan, Timestamp now) {
  const bool is_remembered = plan.reply->outcome == partition::Outcome::kDone;
  if (plan.body.empty()) {
    Response response = script_answer(std::move(plan.reply->body));
    response.provisional = true;
    return asked->done(std::move(response));
  }
  Request request;
  request.command = {.kind = partition::kCommit,
                     .operation = asked->request.command.operation,
                     .heard = std::max(asked->request.command.heard, now),
                     .key = asked->anchor,
                     .body = std::move(plan.body)};
  request.own = true;
  if (is_impatient(asked->request)) request.age = kImpatient;
  world_.router.ask(
      std::move(request), asked->deadline,
      [asked, is_remembered, ran = std::move(plan.reply->body)](Response&& said) mutable {
        if (!said.ok()) return asked->done(refused(std::move(said.error)));
        // The lock has kept the commit from finding an earlier run.
        if (asked->request.again && said.answer != Answer::kDone && said.body == "locked")
          return asked->done(refused({ErrorCode::kUnavailable, "a transaction has locked a key"}));
        if (said.answer != Answer::kDone) {
          SOMETIMES(script_is_overtaken);
          ran = ran_of(overtaken_end(asked->request.age));
        } else if (said.replayed && is_remembered) {
          SOMETIMES(script_finds_its_first_run);
          ran = std::move(said.body);
        }
        Response response = script_answer(std::move(ran), said.version, said.replayed);
        response.provisional = !is_remembered || said.body == "locked";
        asked->done(std::move(response));
      });
}

// On ephemeral keys that its text may write.
bool Scripts::meets_locks(const Asked& asked, PartitionId home) const {
  if (!world_.txn_locks.has_any(home)) return false;
  const auto is_locked = [&](const script::Command& command) {
    const auto key = script::key_of(command, asked.parameters);
    return command.writes() && key &&
           !world_.txn_locks.passes(home, TxnLocks::ephemeral_write(*key));
  };
  return std::ranges::any_of(asked.program->commands, is_locked);
}

void Scripts::run_in_one_turn(const Shared& asked, PartitionId home) {
  // The turn knows no locks. Its commit does, when it runs in a fiber, and also whether it writes there at all.
  if (is_impatient(asked->request) && meets_locks(*asked, home)) return run_in_fiber(asked);
  ReadRequest request{.partition = home, .ephemeral = true, .script = turn_of(*asked)};
  auto accepted = world_.partitions.read(
      std::move(request), {.done = [this, asked, home](Result<ReadAnswer> answer) {
        if (!answer)
          return asked->done(
              {.error = std::move(answer.error()), .route = world_.service.route_of(home)});
        partition::Reply& reply = *answer->reply;
        if (reply.outcome == partition::Outcome::kWaits) {
          SOMETIMES(script_is_too_long_for_one_turn);
          return run_in_fiber(asked);
        }
        if (reply.outcome == partition::Outcome::kOutOfRange) return asked->done(split_meanwhile());
        if (reply.outcome == partition::Outcome::kTooOld)
          return asked->done(
              refused({ErrorCode::kTooOld,
                       "the operation's id is older than what this partition remembers; "
                       "whether an earlier attempt was executed is not known"}));
        Response response = script_answer(std::move(reply.body), reply.version, reply.replayed);
        response.provisional = reply.outcome == partition::Outcome::kNotSet;
        asked->done(std::move(response));
      }});
  if (!accepted)
    asked->done({.error = std::move(accepted.error()), .route = world_.service.route_of(home)});
}

void Scripts::run_in_fiber(const Shared& asked) {
  if (running_ >= kRunningMax)
    return asked->done(
        refused({ErrorCode::kOverloaded, "this node runs " + std::to_string(running_) +
                                             " scripts already; try again later"}));
  ++running_;
  world_.fibers.spawn("script", [this, asked](Suspend s) {
    Response response = carry_out(s, *asked);
    if (response.error.code == ErrorCode::kInvalid && response.error.text == kEphemeralKeysApart)
      response = split_meanwhile();
    --running_;
    asked->done(std::move(response));
  });
}

Response Scripts::carry_out(Suspend s, const Asked& asked) {
  const OperationId& operation = asked.request.command.operation;
  const Timestamp heard = asked.request.command.heard;
  const auto own = [this] { return OperationId{client_, ++sequence_, world_.service.watermark()}; };
  const RandomStream random = world_.host.random("script", ++sequence_);
  RouterAsks durable(world_.router, random, operation, own, heard, asked.deadline,
                     /*ephemeral=*/false);
  RouterAsks ephemeral(world_.router, random, operation, own, heard, asked.deadline,
                       /*ephemeral=*/true);
  const bool is_ephemeral =
      asked.durable.empty() && asked.ephemeral.size() == 1 && !asked.program->has_prefix;
  if (is_impatient(asked.request)) {
    durable.refuse_to_wait();
    // Ephemeral keys beside others are written behind the commit, when nothing may refuse them any more.
    if (is_ephemeral) ephemeral.refuse_to_wait();
  }
  Timestamp at;
  if (asked.program->has_prefix && asked.settings.snapshot_ms == 0) {
    // Listings and the reads beside them are of one time.
    const auto now = world_.timestamps.next(s, asked.deadline);
    if (!now) return refused(now.error());
    at = *now;
  }
  script::Memory memory(script::kMemoryMax, &memory_);
  memory.charge = MemoryCharge(
      make_counted<MemoryAccount>(world_.service.budget(), MemoryAccount::Kind::kSignedIn));
  durable.charge = ephemeral.charge = std::make_shared<MemoryCharge>(memory.charge.account());
  const ScriptRunner runner{.host = world_.host,
                            .durable = durable,
                            .ephemeral = ephemeral,
                            .memory = memory,
                            .take_turns = [this](Suspend fiber) { take_turns(fiber); },
                            .heard = [this] { return world_.service.heard().version; },
                            .ask_time =
                                [this, &asked](Callback<void(Timestamp)> done) {
                                  world_.timestamps.ask(std::move(done), asked.deadline);
                                },
                            .deadline = asked.deadline};
  return run_script(
      s, runner,
      {.program = *asked.program,
       .parameters = asked.parameters,
       .settings = asked.settings,
       .anchor = asked.anchor,
       // One that only reads has its place by the time at which it reads.
       .in_one_partition = is_ephemeral || (asked.durable.size() == 1 && asked.program->may_write &&
                                            !asked.settings.locks),
       .is_ephemeral = is_ephemeral,
       .again = asked.request.again,
       .age = asked.request.age,
       .at = at});
}

// --- taking turns ---

// One of those that compute goes on in each round of the loop, whoever came first.
void Scripts::take_turns(Suspend s) {
  SOMETIMES(scripts_take_turns);
  auto turn = std::make_shared<Turn>(Turn{.wake = s.waker()});
  turns_.push_back(turn);
  if (turns_.size() == 1) next_turn();
  while (!turn->has_come) s.park();
}

void Scripts::next_turn() {
  world_.host.scheduler->post(lifetime_.guard([this] {
    if (turns_.empty()) return;
    const std::shared_ptr<Turn> turn = std::move(turns_.front());
    turns_.pop_front();
    turn->has_come = true;
    turn->wake();
    if (!turns_.empty()) next_turn();
  }));
}

}  // namespace kahuna::node
