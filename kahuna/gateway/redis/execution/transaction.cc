#include "kahuna/gateway/redis/execution/transaction.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/receipt_notes.h"
#include "kahuna/gateway/redis/execution/receiver_counts.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/node/admission/fiber_permit.h"
#include "kahuna/node/client/router_sender.h"
#include "kahuna/partition/format/held_keys.h"
#include "runtime/memory_refusals.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::gateway::redis {
namespace {

// A transaction that reads more keys, in several partitions or in a batch, reads a snapshot.
constexpr size_t kSinglePartitionKeysMax = 64, kBatchKeysMax = 1024;
// Attempts that a transaction begins again because a key of its snapshot may have ended.
// A unit with more work leaves its key's queue, and runs alone.
constexpr Duration kQueuedWorkMax = Duration::millis(50);
constexpr Duration kArgumentWork = Duration::nanos(200);
// So many attempts of a large unit go on after its client's input has ended.
constexpr size_t kLargeAttemptsMax = 3;

Error too_slow() {
  return {ErrorCode::kOverloaded, "the transaction is too slow for a batch"};
}

size_t text_bytes_of(std::span<const Reply> replies) {
  size_t bytes = 0;
  for (const Reply& reply : replies) bytes += reply.text.size() + text_bytes_of(reply.items);
  return bytes;
}

// RT6. Whether the command or EXEC behind that job may write.
bool may_write_behind(const Unit& unit, const Job& job) {
  for (const Job& next : std::span(unit.jobs).subspan(&job + 1 - unit.jobs.data()))
    if (next.command->writes || !next.continues) return next.command->writes;
  return false;
}

// One attempt at the units of a batch.
class SharedRun {
  using End = node::AttemptEnd;

 public:
  SharedRun(ServerContext& context, node::Batch& batch)
      : s_(batch.s),
        context_(context),
        cluster_(context.cluster),
        batch_(batch),
        open_(batch.units<Execution>()) {}

  Result<End> run() {
    const bool reads_snapshot = find_reads() || batch_.needs_snapshot;
    // A commit that names revisions is valid for keys of several partitions, too. finish() has the
    // limits of the writes.
    ASSIGN_OR_RETURN(txn::Attempt * attempt,
                     batch_.begin({.one_partition = !reads_snapshot,
                                   .keys_max = kWrittenBytesMax / kPerPageBytes,
                                   .bytes_max = kWrittenBytesMax,
                                   .checks_at_commit = !reads_snapshot,
                                   .flushable = true}));
    open_ = batch_.units<Execution>();
    batch_.sender().inspects =
        std::ranges::all_of(open_, [](const Execution* each) { return inspects(each->unit); });
    batch_.sender().takes_headers = true;
    MemoryCharge& charge = *batch_.sender().charge;
    TxnDatabase db(s_, cluster_, batch_.sender(), *attempt, charge, new_progress());
    if (open_.front()->unit.holds_keys) db.hold_keys();
    if (open_.front()->unit.is_import) attempt->set_import_epoch(partition::kAnyImportEpoch);
    db.set_has_snapshot(reads_snapshot);
    Result<End> end = try_once(*attempt, db);
    if (db.needs_snapshot()) {
      batch_.needs_snapshot = true;
      return End::kAgain;
    }
    const bool is_large = db.progress().is_large();
    if (!end && !batch_.is_shared()) {
      Execution& only = *open_.front();
      if (db.needs_more_time() && only.is_forwarded) end = return_to_sender(only);
      // Its arguments stay in memory as long as it runs.
      if (!end && end.error().reason == Reason::kNoMemory) {
        const UnitSize size = unit_size(only.unit);
        end = fail(refusal_for_request(
            std::move(end.error()), charge.account(),
            Entry::memory_for(size.bytes, size.args) + charge.bytes() + db.refused_bytes()));
      }
    }
    if (is_large) db.clear();
    // A reader of a snapshot needs no locks.
    batch_.needs_snapshot |= (batch_.conflicts() > 0 && db.writes() == 0) || is_large ||
                             db.reads() > TxnDatabase::kReadsWithoutSnapshotMax;
    if (end != End::kDone) open_.front()->is_large = is_large;
    return !end && db.is_overtaken() ? End::kConflict : std::move(end);
  }

 private:
  AttemptProgress new_progress() {
    const Execution& first = *open_.front();
    const Time now = cluster_.host.clock->now();
    if (first.is_forwarded || first.unit.is_pipeline) {
      AttemptProgress fixed(now, batch_.first_deadline());
      fixed.may_be_large = !first.unit.is_pipeline;  // it can run in steps
      return fixed;
    }
    return {now, [this] { batch_.extend_deadline(cluster_.deadline()); }};
  }

  // RT4. The sender treats it as a leader that cannot run the unit.
  End return_to_sender(Execution& execution) {
    SOMETIMES(redis_unit_returns_to_its_node);
    execution.fail({ErrorCode::kVersion, "the command is too large for the queue of its key"});
    batch_.remove(execution);
    return End::kAgain;
  }

  // Fills to_read_ and to_peek_, and returns whether these keys need a snapshot.
  bool find_reads() {
    bool needs_none = batch_.is_queued();
    Pacer pacer(s_);
    for (const Execution* each : open_) {
      for (const Job& job : each->unit.jobs) {
        pacer.spend(kArgumentWork);
        add_keys_read(job, job.command->ignores_values ? to_peek_ : to_read_, &pacer);
        const bool is_script = job.command->runs_at_leader && !job.command->run;
        needs_none = needs_none || is_script || job.command->writes;
        // Otherwise each script of many would wait for its own reads.
        if (is_script && (batch_.is_shared() || each->unit.is_pipeline))
          each_key(*job.command, job.args, [&](std::string_view key) {
            if (to_read_.size() < kBatchKeysMax)
              to_read_.insert(partition::database_key(job.database, key));
          });
        else if (is_script && end_of_keys(*job.command, job.args) > kBatchKeysMax)
          each_key(*job.command, job.args, [&](std::string_view key) {
            pacer.spend(kArgumentWork);
            if (!key.empty()) to_peek_.insert(partition::database_key(job.database, key));
          });
      }
      for (const Watched& watched : each->unit.watched) {
        pacer.spend(kArgumentWork);
        to_peek_.insert(watched.key);
      }
    }
    return needs_none ? to_read_.size() + to_peek_.size() > kBatchKeysMax
                      : !lies_in_one_partition();
  }

  bool lies_in_one_partition() const {
    std::optional<PartitionId> first;
    const auto is_elsewhere = [&](std::string_view key) {
      const PartitionId partition = cluster_.service.view().partition_of(key);
      return *(first ? first : first = partition) != partition;
    };
    if (to_read_.size() + to_peek_.size() > kSinglePartitionKeysMax ||
        std::ranges::any_of(to_peek_, is_elsewhere) || std::ranges::any_of(to_read_, is_elsewhere))
      return false;
    bool is_one = true;
    for (const Execution* each : open_)
      for (const Job& job : each->unit.jobs)
        each_key(*job.command, job.args, [&](std::string_view key) {
          is_one = is_one && !is_elsewhere(partition::database_key(job.database, key));
        });
    return is_one;
  }

  bool is_spent(const TxnDatabase& db) const {
    return batch_.is_spent() || db.work() >= node::Batch::kExecutionMax;
  }

  Result<> admit_by_quotas(TxnDatabase& db) {
    Result<> admitted = db.admit_by_quotas();
    is_over_quota_ = !admitted;
    return admitted;
  }

  Result<Outcome> run_unit(const Unit& unit, Scope& scope) {
    TxnDatabase& db = *scope.txn;
    Outcome outcome;
    const bool has_changed = std::ranges::any_of(unit.watched, [&](const Watched& each) {
      (void)scope.txn->spend(kArgumentWork);  // finish() reports its error
      return scope.txn->state_of(each.key) != each.state;
    });
    if (has_changed) return outcome;
    scope.grants = unit.grants.get();
    scope.messages = &outcome.messages;
    outcome.replies.emplace().reserve(unit.jobs.size());
    for (const Job& job : unit.jobs) {
      scope.database = job.database;
      db.begin_command();
      Result<Reply> reply = run_inside(*job.command, job.args, scope);
      if (db.is_void()) {  // REC1
        db.release_reserved();
        if (scope.is_slow || db.needs_more_time() || db.is_overtaken() || db.needs_snapshot() ||
            db.has_skipped_enough() || is_spent(db))
          break;
      } else {
        RETURN_IF_ERROR(reply);
        RETURN_IF_ERROR(db.charge_for(*reply));
        outcome.replies->push_back(*std::move(reply));
      }
      if (!unit.is_divisible || job.continues) continue;
      if (!db.is_void()) RETURN_IF_ERROR(admit_by_quotas(db));
      if (is_spent(db) || (!outcome.messages.empty() && may_write_behind(unit, job))) break;
      scope.earlier_work = db.work();
    }
    if (!db.is_void()) RETURN_IF_ERROR(admit_by_quotas(db));
    // These two ends are safe whatever has caused them: the unit runs again, elsewhere.
    if (db.is_void() && scope.is_slow) return fail(too_slow());
    if (db.is_void() && db.needs_more_time()) return fail(db.ask_for_more_time());
    return outcome;
  }

  // RT3. The batch handles the errors that another unit or the cluster may have caused.
  Result<End> refuse(Execution& execution, Error error, bool is_slow, txn::Attempt& attempt) {
    if (error.code == ErrorCode::kInvalid) {
      // The error counts only if the state that has caused it was real.
      ASSIGN_OR_RETURN(const auto checked, attempt.commit(s_));
      if (!checked) return End::kConflict;
    } else if (!is_slow && !is_over_quota_) {
      return fail(std::move(error));
    }
    execution.fail(std::move(error));
    batch_.remove(execution);
    return End::kAgain;
  }

  Result<> fetch_keys(TxnDatabase& db) {
    // Few keys share one round trip.
    if (!to_read_.empty() && to_peek_.size() <= kSinglePartitionKeysMax) to_read_.merge(to_peek_);
    RETURN_IF_ERROR(db.fetch(std::exchange(to_read_, {})));
    return db.fetch(std::exchange(to_peek_, {}), /*keeps_values=*/false);
  }

  // The results of one run.
  struct Ran {
    std::vector<Outcome> outcomes;
    txn::CommitAs how;
  };

  // None: all units that fit have run.
  std::optional<Result<End>> run_units(txn::Attempt& attempt, TxnDatabase& db, Ran& ran) {
    size_t commands = 0;
    for (const Execution* each : open_) commands += each->unit.jobs.size();
    db.begin_run(commands);
    batch_.begin_execution();
    for (Execution* each : open_) {
      if (!ran.outcomes.empty() && (is_spent(db) || db.has_skipped_enough())) break;
      const size_t writes = db.writes();
      if (batch_.is_shared()) db.progress().forget_work();
      Scope scope{.s = s_,
                  .context = context_,
                  .txn = &db,
                  .receivers = &receivers_,
                  .delays_others = batch_.is_queued(),
                  .earlier_work = db.work()};
      Result<Outcome> outcome = run_unit(each->unit, scope);
      if (db.is_overtaken()) return End::kConflict;
      if (db.needs_snapshot()) return End::kAgain;
      const bool is_large = db.needs_more_time() || db.reads() > txn::kEntryKeysMax;
      if (each->is_forwarded &&
          (is_large || (each->unit.ticket.since_ns == 0 && FAULT_POINT(redis_unit_seems_large))))
        return return_to_sender(*each);
      // The scripts of a pipeline each get their own time.
      if (scope.is_slow && !each->unit.is_pipeline) {
        batch_.separate(*each);
        return End::kAgain;
      }
      if (!outcome) return refuse(*each, std::move(outcome.error()), scope.is_slow, attempt);
      // A receipt also stops an earlier attempt that is still under way.
      if (each->receipt.client != 0 && (db.writes() > writes || each->again) && !db.is_void())
        ran.how.receipts.push_back({each->receipt, make_note(context_, *outcome, each->origin)});
      ran.outcomes.push_back(*std::move(outcome));
    }
    return std::nullopt;
  }

  Result<End> try_once(txn::Attempt& attempt, TxnDatabase& db) {
    RETURN_IF_ERROR(fetch_keys(db));
    for (;;) {
      Ran ran;
      if (std::optional<Result<End>> end = run_units(attempt, db, ran)) return *std::move(end);
      if (!db.is_void()) return commit(attempt, db, std::move(ran));
      // A wrong guess may lie in a partition without a leader.
      Duration& refusals_for = batch_.sender().limits.refusals_for;
      const Duration usual = std::exchange(refusals_for, node::Batch::kOutageMax);
      db.rewind();
      refusals_for = usual;
      if (db.is_overtaken()) return End::kConflict;
    }
  }

  Result<End> commit(txn::Attempt& attempt, TxnDatabase& db, Ran ran) {
    auto& [outcomes, how] = ran;
    if (outcomes.size() < open_.size()) {
      open_.resize(outcomes.size());
      batch_.keep_first(outcomes.size());
    }
    RETURN_IF_ERROR(db.finish(how.receipts.size() * kPerReceiptBytes));
    if (!db.events().is_empty() && context_.event_setting.needs_events())
      db.events().pass_to(attempt, Pacer(s_));
    // Also when it writes nothing: the commit validates its reads.
    ASSIGN_OR_RETURN(const auto committed, batch_.commit(std::move(how)));
    if (!committed) return End::kConflict;
    if (open_.front()->unit.is_pipeline && batch_.is_queued())
      context_.pipeline_conflicts.on_commit(batch_.conflicts() > 0, cluster_.host.clock->now());
    cluster_.counters.hits.add(db.lookups().hits);
    cluster_.counters.misses.add(db.lookups().misses);
    for (size_t i = 0; i < open_.size(); ++i) {
      outcomes[i].contended = batch_.contended_key_of(*open_[i]);
      open_[i]->done(std::move(outcomes[i]));
    }
    return End::kDone;
  }

  Suspend s_;
  ServerContext& context_;
  Cluster& cluster_;
  node::Batch& batch_;
  std::vector<Execution*> open_;
  TxnDatabase::Names to_read_, to_peek_;
  ReceiverCounts receivers_;
  bool is_over_quota_ = false;  // the unit that has run last
};

}  // namespace

Result<Reply> run_inside(const Command& command, Args args, Scope& scope) {
  if (scope.delays_others && scope.txn->work() - scope.earlier_work > kQueuedWorkMax) {
    scope.is_slow = true;
    return fail(too_slow());
  }
  RETURN_IF_ERROR(scope.txn->spend(kArgumentWork * std::ssize(args)));
  scope.txn->events().begin(command, args,
                            command.writes && scope.context.event_setting.needs_events());
  scope.txn->count_lookups(command.run && !command.writes);
  if (!command.run) return command.run_in_scope(args, scope);
  if (scope.database == 0) return command.run(args, *scope.txn);
  NumberedDatabase db(*scope.txn, scope.database);
  return command.run(args, db);
}

node::Response call_beside(Scope& scope, node::Request request) {
  Cluster& cluster = scope.context.cluster;
  if (!scope.txn || !scope.txn->progress().is_fixed())
    return cluster.call(scope.s, std::move(request));
  if (cluster.service.handlers().writes(request.kind()))
    request.command.operation = cluster.next_operation();
  // The router keeps a request in a queue until its charge is abandoned.
  Clock& clock = *cluster.host.clock;
  const auto charge = std::make_shared<MemoryCharge>();
  charge->set_abandoned_check(
      [&clock, from = clock.now() + node::Batch::kOutageMax / 2] { return clock.now() >= from; });
  node::Response response = cluster.router.call(scope.s, std::move(request),
                                                clock.now() + node::Batch::kOutageMax, charge);
  if (response.ok() || may_retry(response.error.code) == Retry::kNever) return response;
  return {.error = scope.txn->ask_for_more_time()};
}

Execution::Execution(ServerContext& its_context, const Unit& its_unit, Time until,
                     Callback<void(Result<Outcome>)> its_done)
    : context(its_context.shared_from_this()),
      unit(its_unit),
      done(std::move(its_done)),
      first_deadline(until) {
  const Time now = context->cluster.host.clock->now();
  deadline = until;
  waits_until = now + (until - now) / 2;
  age = unit.age;
  held = unit.held;
  written = written_keys(unit);
  bytes = (written.size() * kPerKeyBytes) + unit_size(unit).bytes;
}

Result<node::AttemptEnd> Execution::attempt(node::Batch& batch) {
  const std::string_view key = batch.foreign_conflict();
  ++attempts;
  const bool moves = may_move && !key.empty() && !again && !batch.is_shared() && !is_large &&
                     std::ranges::find(written, key) != written.end();
  if (!moves) return SharedRun(*context, batch).run();
  SOMETIMES(redis_unit_moves_to_a_queue);
  done(Outcome{.contended = std::string(key), .must_move = true});
  batch.remove(*this);
  return node::AttemptEnd::kAgain;
}

void Execution::time_out(std::string reason) {
  fail({ErrorCode::kOverloaded, Reason::kQueueTimeout, reason + "; nothing was done"});
}

bool Execution::wait_longer(Time now) {
  if (!client) return false;
  // A client that has only closed its sending side looks the same, and still expects its reply.
  const bool has_chance = now < first_deadline || (is_large && attempts < kLargeAttemptsMax);
  if (client->is_abandoned() && !has_chance) return false;
  const Duration timeout = context->cluster.timeout();
  deadline = std::max(deadline, now + timeout);
  waits_until = now + timeout / 2;
  return true;
}

void Execution::replay(Suspend s, const txn::Committed& first) {
  done(outcome_of_note(s, *context, first.note, origin));
}

Result<Outcome> execute(Suspend s, ServerContext& context, const Unit& unit, bool may_move) {
  const UnitSize size = unit_size(unit);
  node::FiberPermit permit(context.cluster.service.admission());
  // Other clients wait for the claim of a unit with a turn.
  if (!unit.has_turn)
    permit.acquire(s, node::demand_of_batch(unit.jobs.size(), size.args, size.bytes));
  auto outcome = await<Result<Outcome>>(s, [&](auto done) {
    node::Runner& runner = context.cluster.service.runner();
    auto execution =
        std::make_shared<Execution>(context, unit, context.cluster.deadline(), std::move(done));
    execution->client = s.charge();
    execution->may_move = may_move;
    // A reader would only add conflicts to the commit of other pipelines.
    if (unit.is_pipeline && writes(unit))
      return runner.enqueue(node::Runner::Type::kRedis, {}, std::move(execution));
    runner.run_alone({}, std::move(execution));
  });
  if (outcome && outcome->replies) permit.set_response_bytes(text_bytes_of(*outcome->replies));
  return outcome;
}

}  // namespace kahuna::gateway::redis
