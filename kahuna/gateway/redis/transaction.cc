#include "kahuna/gateway/redis/transaction.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/context.h"
#include "kahuna/gateway/redis/receipt_notes.h"
#include "kahuna/gateway/redis/scope.h"
#include "kahuna/gateway/redis/txn_database.h"
#include "kahuna/node/routing/router_sender.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "runtime/backoff.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kPauseMin = Duration::millis(1), kPauseMax = Duration::millis(64);
// Transactions that read more keys take no KeyLocks.
constexpr size_t kLockedKeysMax = 16;
// A transaction that reads more keys, in several partitions or in a batch, reads a snapshot.
constexpr size_t kSinglePartitionKeysMax = 64, kBatchKeysMax = 1024;
// Attempts that a transaction begins again because a key of its snapshot may have ended.
constexpr size_t kEndingAttemptsMax = 3;

// An attempt has an account of its own, because it may serve the pipelines of several clients.
std::shared_ptr<MemoryCharge> make_charge(Cluster& cluster) {
  return std::make_shared<MemoryCharge>(
      make_counted<MemoryAccount>(cluster.service.budget(), MemoryAccount::Kind::kSignedIn));
}

node::RouterSender make_sender(Cluster& cluster, RandomStream random, Time deadline) {
  node::RouterSender sender(
      cluster.router, random, cluster.next_operation(),
      [&cluster] { return cluster.next_operation(); }, cluster.service.heard().version, deadline,
      /*ephemeral=*/false);
  sender.charge = make_charge(cluster);
  return sender;
}

RandomStream new_random(Cluster& cluster) {
  return cluster.host.random("redis transaction", cluster.next_operation().sequence);
}

std::unexpected<Error> overtaken() {
  return fail(ErrorCode::kOverloaded, "others change the same keys all the time; nothing was done");
}

class SharedRun {
 public:
  SharedRun(Suspend s, ServerContext& context, std::span<Execution* const> all,
            const TransactionSettings& settings)
      : s_(s),
        context_(context),
        cluster_(context.cluster),
        settings_(settings),
        open_(all.begin(), all.end()),
        began_(cluster_.service.heard().version),
        random_(new_random(cluster_)) {
    for (const Execution* each : open_) {
      for (const Job& job : each->unit->jobs) {
        add_keys_read(job, to_read_);
        may_write_ = may_write_ || job.command->writes;
        has_script_ = has_script_ || (job.command->runs_at_leader && !job.command->run);
      }
      for (const Watched& watched : each->unit->watched) to_read_.insert(watched.key);
    }
    const bool is_batch = has_script_ || !settings.anchor.empty();
    reads_snapshot_ = is_batch ? to_read_.size() > kBatchKeysMax : !lies_in_one_partition();
  }

  void run() {
    if (const Result<> ran = run_attempts(); !ran)
      for (Execution* each : open_) each->result = fail(ran.error());
  }

 private:
  enum class End : uint8_t { kDone, kConflict, kUnitHasLeft, kTooLarge };

  Result<> run_attempts() {
    KeyLocks::Guard guard(cluster_.key_locks);
    if (may_write_ && settings_.anchor.empty() && to_read_.size() <= kLockedKeysMax &&
        !guard.take(s_, to_read_, settings_.deadline))
      return overtaken();
    Timestamp age;
    txn::Restart restart;
    Backoff backoff(kPauseMin, kPauseMax);
    for (size_t conflicts = 0;;) {
      RETURN_IF_ERROR(find_earlier_runs(/*of_all=*/conflicts > 0));
      if (open_.empty()) return {};
      node::RouterSender sender = make_sender(cluster_, new_random(cluster_), settings_.deadline);
      txn::Attempt attempt(sender, options(), age, std::exchange(restart, {}));
      TxnDatabase db(s_, cluster_, sender, attempt, *sender.charge, settings_.deadline);
      const Result<End> end = try_once(attempt, db);
      // The router says kTooOld only of a commit that has never run, such as after a merge.
      if (!end && !db.is_overtaken() && end.error().code != ErrorCode::kTooOld)
        return fail(end.error());
      if (end == End::kDone) return {};
      if (end == End::kTooLarge) return run_halves();
      if (end == End::kUnitHasLeft) continue;
      SOMETIMES(redis_transaction_is_overtaken);
      // A transaction that reads nothing has no age yet.
      age = attempt.age() ? attempt.age() : began_;
      restart = attempt.restart();
      // Writers cannot starve a reader of a snapshot.
      if (++conflicts >= 2 && db.writes() == 0) reads_snapshot_ = true;
      if (db.reads() > TxnDatabase::kReadsWithoutSnapshotMax) reads_snapshot_ = true;
      const auto half = static_cast<uint64_t>(backoff.next().nanos() / 2);
      const Time again = cluster_.host.clock->now() +
                         Duration::nanos(static_cast<int64_t>(half + random_.below(half + 1)));
      if (again >= settings_.deadline || conflicts == settings_.attempts_max) return overtaken();
      s_.sleep_until(again);
    }
  }

  txn::TransactionOptions options() const {
    const Duration left = settings_.deadline - cluster_.host.clock->now();
    // A commit that names revisions is valid for keys of several partitions, too. finish() has the
    // limits of the writes.
    return {.one_partition = !reads_snapshot_,
            .timeout = std::max(left, Duration::millis(1)),
            .keys_max = kWrittenBytesMax / kPerPageBytes,
            .bytes_max = kWrittenBytesMax,
            .checks_at_commit = !reads_snapshot_,
            .from_redis = true};
  }

  bool lies_in_one_partition() const {
    std::optional<PartitionId> first;
    const auto is_elsewhere = [&](std::string_view key) {
      const PartitionId partition = cluster_.service.partition_of(key);
      return *(first ? first : first = partition) != partition;
    };
    if (to_read_.size() > kSinglePartitionKeysMax || std::ranges::any_of(to_read_, is_elsewhere))
      return false;
    bool is_one = true;
    for (const Execution* each : open_)
      for (const Job& job : each->unit->jobs)
        each_key(*job.command, job.args, [&](std::string_view key) {
          is_one = is_one && !is_elsewhere(partition::database_key(job.database, key));
        });
    return is_one;
  }

  Result<> run_halves() {
    SOMETIMES(redis_batch_is_too_large);
    const std::span<Execution* const> all(open_);
    execute(s_, context_, all.first(all.size() / 2), settings_);
    execute(s_, context_, all.subspan(all.size() / 2), settings_);
    return {};
  }

  // RT4. A commit is refused if the anchor has one of its receipts, or may have had it.
  Result<> find_earlier_runs(bool of_all) {
    std::vector<Execution*> asked;
    std::vector<node::Request> requests;
    for (Execution* each : open_) {
      if (each->receipt.client == 0 || (!each->again && !of_all)) continue;
      const txn::Id id = node::txn_id_of(each->receipt);
      asked.push_back(each);
      requests.push_back(node::txn_request(
          partition::kTxnShow, each->receipt, std::string(settings_.anchor),
          make_body([&](auto& builder) { return txn::CreateShow(builder, &id); })));
    }
    if (asked.empty()) return {};
    const auto responses = cluster_.router.call_all(s_, std::move(requests), settings_.deadline);
    for (size_t i = 0; i < asked.size(); ++i) {
      if (!responses[i].ok()) return fail(responses[i].error);
      const auto shown = Body<txn::Shown>::read(responses[i].body);
      if (!shown) return fail(ErrorCode::kVersion, "a node's answer is not understood");
      if ((*shown)->is_too_old())
        leave(*asked[i],
              fail(ErrorCode::kTooOld, "the partition no longer knows whether it has run"));
      else if (partition::Verdict{(*shown)->verdict()} == partition::Verdict::kCommitted)
        leave(*asked[i], outcome_of_note(s_, context_, view_of((*shown)->note())));
    }
    return {};
  }

  void leave(Execution& execution, std::optional<Result<Outcome>> result) {
    execution.result = std::move(result);
    std::erase(open_, &execution);
  }

  Result<Outcome> run_unit(const Unit& unit, Scope& scope) {
    Outcome outcome;
    const bool has_changed = std::ranges::any_of(unit.watched, [&](const Watched& each) {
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
    leave(execution, fail(std::move(error)));
    return End::kUnitHasLeft;
  }

  // A read at the latest time commits a key's expiry, which a read of a snapshot cannot do.
  bool awaits_expiry(const TxnDatabase& db) {
    if (db.ending().empty() || ++ending_attempts_ > kEndingAttemptsMax) return false;
    std::vector<node::Request> requests;
    for (const std::string& key : db.ending())
      requests.push_back({.command = {.kind = partition::CommandKind::kExists, .key = key}});
    return std::ranges::any_of(
        cluster_.router.call_all(s_, std::move(requests), settings_.deadline),
        [](const node::Response& each) { return each.answer != node::Answer::kFound; });
  }

  Result<End> try_once(txn::Attempt& attempt, TxnDatabase& db) {
    if (Result<> fetched = db.fetch(to_read_); !fetched)
      return open_.size() > 1 && fetched.error().code == ErrorCode::kTooLarge
                 ? Result<End>(End::kTooLarge)
                 : fail(std::move(fetched.error()));
    std::vector<Outcome> outcomes;
    txn::CommitAs how{.anchor = std::string(settings_.anchor)};
    for (Execution* each : open_) {
      const size_t writes = db.writes();
      Scope scope{.s = s_,
                  .context = context_,
                  .deadline = settings_.deadline,
                  .txn = &db,
                  .delays_others = !each->may_last};
      Result<Outcome> outcome = run_unit(*each->unit, scope);
      if (db.is_overtaken()) return End::kConflict;
      if (scope.is_slow) {
        leave(*each, std::nullopt);
        return End::kUnitHasLeft;
      }
      if (!outcome) return refuse(*each, std::move(outcome.error()), attempt);
      // A receipt also stops an earlier attempt that is still under way.
      if (each->receipt.client != 0 && (db.writes() > writes || each->again))
        how.receipts.push_back({each->receipt, make_note(context_, *outcome)});
      outcomes.push_back(*std::move(outcome));
    }
    if (awaits_expiry(db)) return End::kUnitHasLeft;
    if (Result<> finished = db.finish(how.receipts.size() * kPerReceiptBytes); !finished)
      return open_.size() > 1 ? Result<End>(End::kTooLarge) : fail(std::move(finished.error()));
    how.records_outcome = !how.receipts.empty();
    if (open_.size() > 1) SOMETIMES(redis_units_share_a_commit);
    // Also when it writes nothing: the commit validates its reads.
    const auto committed = attempt.commit(s_, std::move(how));
    if (!committed && committed.error().code == ErrorCode::kTooLarge && open_.size() > 1)
      return End::kTooLarge;
    if (!committed) return fail(committed.error());
    if (!*committed && !MUTANT(redis_overlooks_a_conflict)) return End::kConflict;
    for (size_t i = 0; i < open_.size(); ++i) open_[i]->result = std::move(outcomes[i]);
    return End::kDone;
  }

  Suspend s_;
  ServerContext& context_;
  Cluster& cluster_;
  const TransactionSettings& settings_;
  std::vector<Execution*> open_;  // without a result
  const Timestamp began_;
  RandomStream random_;
  TxnDatabase::Names to_read_;
  bool may_write_ = false, has_script_ = false, reads_snapshot_ = false;
  size_t ending_attempts_ = 0;
};

}  // namespace

Result<Reply> run_inside(const Command& command, Args args, Scope& scope) {
  if (!command.run) return command.run_in_scope(args, scope);
  if (scope.database == 0) return command.run(args, *scope.txn);
  NumberedDatabase db(*scope.txn, scope.database);
  return command.run(args, db);
}

void execute(Suspend s, ServerContext& context, std::span<Execution* const> all,
             const TransactionSettings& settings) {
  SharedRun(s, context, all, settings).run();
}

Result<Outcome> execute(Suspend s, ServerContext& context, const Unit& unit, size_t attempts_max) {
  Execution execution{.unit = &unit};
  execute(s, context, std::array{&execution},
          {.deadline = context.cluster.deadline(), .attempts_max = attempts_max});
  CHECK(execution.result.has_value());
  return *std::move(execution.result);
}

Result<std::vector<Watched>> watch(Suspend s, Cluster& cluster, int database,
                                   std::span<const std::string_view> keys) {
  node::RouterSender sender = make_sender(cluster, new_random(cluster), cluster.deadline());
  txn::Attempt attempt(sender, {.timeout = kRequestTimeout, .keys_max = kKeysMax});
  TxnDatabase db(s, cluster, sender, attempt, *sender.charge, cluster.deadline());
  TxnDatabase::Names names;
  for (const std::string_view key : keys) names.insert(partition::database_key(database, key));
  RETURN_IF_ERROR(db.fetch(names));
  std::vector<Watched> watched;
  for (const std::string& name : names)
    watched.push_back({name, db.state_of(name).value_or(KeyState())});
  return watched;
}

}  // namespace kahuna::gateway::redis
