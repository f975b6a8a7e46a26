#include "kahuna/gateway/redis/execution/transaction.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/receipt_notes.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/node/client/router_sender.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// A transaction that reads more keys, in several partitions or in a batch, reads a snapshot.
constexpr size_t kSinglePartitionKeysMax = 64, kBatchKeysMax = 1024;
// Attempts that a transaction begins again because a key of its snapshot may have ended.
// A unit with more work leaves its key's queue, and runs alone.
constexpr Duration kQueuedWorkMax = Duration::millis(50);
constexpr Duration kArgumentWork = Duration::nanos(200);
// So many attempts of a unit earn time, and so many arguments earn that of a key.
constexpr size_t kTimedAttemptsMax = 3, kArgumentsPerKey = 4;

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
    TxnDatabase db(s_, cluster_, batch_.sender(), *attempt, *batch_.sender().charge, time_limit());
    Result<End> end = try_once(*attempt, db);
    if (db.limit().is_large()) db.clear();
    if (!end && db.needs_more_time() && !batch_.is_shared() && open_.front()->is_forwarded)
      return return_to_sender(*open_.front());
    // A reader of a snapshot needs no locks.
    batch_.needs_snapshot |= (batch_.conflicts() > 0 && db.writes() == 0) ||
                             db.limit().is_large() ||
                             db.reads() > TxnDatabase::kReadsWithoutSnapshotMax;
    return !end && db.is_overtaken() ? End::kConflict : std::move(end);
  }

 private:
  TimeLimit time_limit() {
    const Execution& first = *open_.front();
    if (first.is_forwarded || first.unit.is_pipeline) {
      TimeLimit fixed(batch_.deadline());
      fixed.may_be_large = !first.unit.is_pipeline;  // it can run in steps
      return fixed;
    }
    // Earlier attempts may have used all of their time.
    const Duration earlier = batch_.conflicts() < kTimedAttemptsMax
                                 ? batch_.deadline() - first.usual_deadline
                                 : Duration();
    TimeLimit limit(batch_.deadline(), [this, earlier](Duration earned) {
      const auto attempts =
          static_cast<int64_t>(std::min(batch_.conflicts() + 1, kTimedAttemptsMax));
      const Duration all = std::max(earned * attempts, earlier + earned);
      batch_.extend_deadline(open_.front()->usual_deadline +
                             std::min(all, TimeLimit::kEarnedMax * 2));
      return batch_.deadline();
    });
    const UnitSize size = unit_size(first.unit);
    limit.earn(size.args / kArgumentsPerKey, size.bytes);
    return limit;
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

  Result<Outcome> run_unit(const Unit& unit, Scope& scope) {
    Outcome outcome;
    const bool has_changed = std::ranges::any_of(unit.watched, [&](const Watched& each) {
      (void)scope.txn->spend(kArgumentWork);  // finish() reports its error
      return scope.txn->state_of(each.key) != each.state &&
             (&each == unit.watched.data() || !MUTANT(redis_checks_one_watched_key));
    });
    if (has_changed && !MUTANT(redis_exec_ignores_watches)) return outcome;
    scope.grants = unit.grants.get();
    scope.messages = &outcome.messages;
    outcome.replies.emplace().reserve(unit.jobs.size());
    for (const Job& job : unit.jobs) {
      scope.database = job.database;
      ASSIGN_OR_RETURN(Reply reply, run_inside(*job.command, job.args, scope));
      RETURN_IF_ERROR(scope.txn->charge_for(reply));
      outcome.replies->push_back(std::move(reply));
    }
    return outcome;
  }

  // RT3. The error counts only if the state that has caused it was real.
  Result<End> refuse(Execution& execution, Error error, txn::Attempt& attempt) {
    if (may_retry(error.code) != Retry::kNever && error.code != ErrorCode::kOverloaded)
      return fail(std::move(error));
    if (error.code == ErrorCode::kInvalid) {
      ASSIGN_OR_RETURN(const auto checked, attempt.commit(s_));
      if (!checked) return End::kConflict;
    }
    execution.fail(std::move(error));
    batch_.remove(execution);
    return End::kAgain;
  }

  // A read may wait for an intent until the batch's deadline, which is that of its last unit.
  // Earlier units leave meanwhile, so that their senders learn in time that nothing was done.
  void abort_units_when_due(Timer& timer) {
    const Time due = std::ranges::min(open_, {}, &Execution::deadline)->deadline;
    if (open_.size() == 1 || MUTANT(redis_unit_waits_for_its_batch)) return;
    timer.start_at(due, [this, &timer] {
      const auto first = std::ranges::min_element(open_, {}, &Execution::deadline);
      (*first)->abort("it timed out behind other requests", /*is_recorded=*/false);
      batch_.remove(**first);
      open_.erase(first);
      abort_units_when_due(timer);
    });
  }

  Result<> fetch_keys(TxnDatabase& db) {
    Timer timer(*cluster_.host.clock);
    abort_units_when_due(timer);
    // Few keys share one round trip.
    if (!to_read_.empty() && to_peek_.size() <= kSinglePartitionKeysMax) to_read_.merge(to_peek_);
    RETURN_IF_ERROR(db.fetch(std::exchange(to_read_, {})));
    return db.fetch(std::exchange(to_peek_, {}), /*keeps_values=*/false);
  }

  Result<End> try_once(txn::Attempt& attempt, TxnDatabase& db) {
    RETURN_IF_ERROR(fetch_keys(db));
    std::vector<Outcome> outcomes;
    txn::CommitAs how;
    for (Execution* each : open_) {
      const size_t writes = db.writes();
      if (batch_.is_shared()) db.limit().forget_work();
      Scope scope{.s = s_,
                  .context = context_,
                  .deadline = batch_.deadline(),
                  .txn = &db,
                  .delays_others = batch_.is_queued(),
                  .earlier_work = db.work()};
      Result<Outcome> outcome = run_unit(each->unit, scope);
      if (db.is_overtaken()) return End::kConflict;
      const bool is_large = db.needs_more_time() || db.reads() > txn::kEntryKeysMax;
      if (each->is_forwarded &&
          (is_large || (each->unit.ticket.since_ns == 0 && FAULT_POINT(redis_unit_seems_large))))
        return return_to_sender(*each);
      // The scripts of a pipeline each get their own time.
      if (scope.is_slow && !each->unit.is_pipeline) {
        batch_.separate(*each);
        return End::kAgain;
      }
      if (!outcome) return refuse(*each, std::move(outcome.error()), attempt);
      // A receipt also stops an earlier attempt that is still under way.
      if (each->receipt.client != 0 && (db.writes() > writes || each->again))
        how.receipts.push_back({each->receipt, make_note(context_, *outcome, each->origin)});
      outcomes.push_back(*std::move(outcome));
    }
    RETURN_IF_ERROR(db.finish(how.receipts.size() * kPerReceiptBytes));
    if (!db.events().is_empty() && context_.event_setting.needs_events())
      db.events().pass_to(attempt, Pacer(s_));
    // Also when it writes nothing: the commit validates its reads.
    ASSIGN_OR_RETURN(const auto committed, batch_.commit(std::move(how)));
    if (!committed && !MUTANT(redis_overlooks_a_conflict)) return End::kConflict;
    if (open_.front()->unit.is_pipeline)
      context_.pipeline_conflicts.on_commit(batch_.conflicts() > 0, cluster_.host.clock->now());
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
};

}  // namespace

Result<Reply> run_inside(const Command& command, Args args, Scope& scope) {
  if (scope.delays_others && scope.txn->work() - scope.earlier_work > kQueuedWorkMax) {
    scope.is_slow = true;
    return fail(ErrorCode::kOverloaded, "the transaction is too slow for a batch");
  }
  RETURN_IF_ERROR(scope.txn->spend(kArgumentWork * std::ssize(args)));
  scope.deadline = scope.txn->limit().deadline();
  scope.txn->events().begin(command, args,
                            command.writes && scope.context.event_setting.needs_events());
  if (!command.run) return command.run_in_scope(args, scope);
  if (scope.database == 0) return command.run(args, *scope.txn);
  NumberedDatabase db(*scope.txn, scope.database);
  return command.run(args, db);
}

Execution::Execution(ServerContext& its_context, const Unit& its_unit, Time until,
                     Callback<void(Result<Outcome>)> its_done)
    : context(its_context.shared_from_this()),
      unit(its_unit),
      done(std::move(its_done)),
      usual_deadline(until) {
  deadline = until;
  written = written_keys(unit);
  bytes = (written.size() * kPerKeyBytes) + unit_size(unit).bytes;
}

Result<node::AttemptEnd> Execution::attempt(node::Batch& batch) {
  const std::string_view key = batch.foreign_conflict();
  const bool moves = may_move && !key.empty() && !again && !batch.is_shared() &&
                     deadline == usual_deadline &&
                     deadline - context->cluster.host.clock->now() > kRequestTimeout / 3 &&
                     std::ranges::find(written, key) != written.end();
  if (!moves || MUTANT(redis_unit_stays_after_a_conflict)) return SharedRun(*context, batch).run();
  SOMETIMES(redis_unit_moves_to_a_queue);
  done(Outcome{.contended = std::string(key), .must_move = true});
  batch.remove(*this);
  return node::AttemptEnd::kAgain;
}

void Execution::replay(Suspend s, const txn::Committed& first) {
  done(outcome_of_note(s, *context, first.note, origin));
}

Result<Outcome> execute(Suspend s, ServerContext& context, const Unit& unit, bool may_move) {
  return await<Result<Outcome>>(s, [&](auto done) {
    node::Runner& runner = context.cluster.service.runner();
    auto execution =
        std::make_shared<Execution>(context, unit, context.cluster.deadline(), std::move(done));
    execution->may_move = may_move;
    if (unit.is_pipeline)
      return runner.enqueue(node::Runner::Type::kRedis, {}, std::move(execution));
    runner.run_alone({}, std::move(execution));
  });
}

Result<std::vector<Watched>> watch(Suspend s, Cluster& cluster, int database,
                                   std::span<const std::string_view> keys) {
  const OperationId id = cluster.next_operation();
  node::RouterSender sender(cluster.router, cluster.host.random("redis watch", id.sequence), id, {},
                            {}, cluster.deadline(), /*ephemeral=*/false);
  sender.charge = std::make_shared<MemoryCharge>(
      make_counted<MemoryAccount>(cluster.service.budget(), MemoryAccount::Kind::kSignedIn));
  txn::Attempt attempt(sender, {.timeout = kRequestTimeout, .keys_max = kKeysMax});
  const auto extend = [&sender, usual = cluster.deadline()](Duration earned) {
    sender.extend_deadline(usual + earned);
    return usual + earned;
  };
  TxnDatabase db(s, cluster, sender, attempt, *sender.charge,
                 TimeLimit(cluster.deadline(), extend));
  TxnDatabase::Names names;
  for (const std::string_view key : keys) {
    RETURN_IF_ERROR(db.spend(kArgumentWork));
    names.insert(partition::database_key(database, key));
  }
  RETURN_IF_ERROR(db.fetch(names, /*keeps_values=*/false));
  std::vector<Watched> watched;
  for (const std::string& name : names) {
    RETURN_IF_ERROR(db.spend(kArgumentWork));
    watched.push_back({name, db.state_of(name).value_or(KeyState())});
  }
  db.clear();
  return watched;
}

}  // namespace kahuna::gateway::redis
