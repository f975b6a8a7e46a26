#include "kahuna/gateway/redis/transaction.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/routing/router_sender.h"
#include "runtime/backoff.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kPauseMin = Duration::millis(1), kPauseMax = Duration::millis(64);
// Transactions that read more keys take no KeyLocks.
constexpr size_t kLockedKeysMax = 16;
// A transaction in one partition names all that it has read in each of its reads.
constexpr size_t kSinglePartitionKeysMax = 64;

// An attempt has an account of its own, because it may serve the pipelines of several clients.
std::shared_ptr<MemoryCharge> make_charge(Cluster& cluster) {
  return std::make_shared<MemoryCharge>(
      make_counted<MemoryAccount>(cluster.service.budget(), MemoryAccount::Kind::kSignedIn));
}

class QueuedRun {
 public:
  QueuedRun(Suspend s, Cluster& cluster, std::span<const Job> jobs,
            std::span<const Watched> watched)
      : s_(s),
        cluster_(cluster),
        jobs_(jobs),
        watched_(watched),
        deadline_(cluster.deadline()),
        began_(cluster.service.heard().version),
        random_(cluster.host.random("redis transaction", cluster.next_operation().sequence)) {
    KeyRecorder recorder;
    for (const Job& job : jobs_) (void)job.command->run(job.args, recorder);
    for (const Watched& each : watched_) recorder.keys.insert(each.key);
    to_read_ = std::move(recorder.keys);
    is_single_partition_ = lies_in_one_partition();
  }

  Result<Replies> run(size_t attempts_max) {
    const bool writes =
        std::any_of(jobs_.begin(), jobs_.end(), [](const Job& job) { return job.command->writes; });
    KeyLocks::Guard guard(cluster_.key_locks);
    if (writes && to_read_.size() <= kLockedKeysMax && !guard.take(s_, to_read_, deadline_))
      return overtaken();
    Timestamp age;
    txn::Restart restart;
    Backoff backoff(kPauseMin, kPauseMax);
    for (size_t number = 1;; ++number) {
      node::RouterSender client(
          cluster_.router, random_, cluster_.next_operation(),
          [this] { return cluster_.next_operation(); }, cluster_.service.heard().version, deadline_,
          /*ephemeral=*/false);
      client.charge = make_charge(cluster_);
      const txn::TransactionOptions options{.one_partition = is_single_partition_,
                                            .timeout = left(),
                                            .keys_max = kKeysMax,
                                            .bytes_max = kWrittenBytesMax};
      txn::Attempt attempt(client, options, age, std::move(restart));
      Result<Replies> replies = try_once(attempt, *client.charge);
      // The router says kTooOld only of a commit that has never run, such as after a merge.
      if (!replies && !attempt.is_overtaken() && replies.error().code != ErrorCode::kTooOld)
        return replies;
      if (replies && !is_overtaken_) return replies;
      SOMETIMES(redis_transaction_is_overtaken);
      // A transaction that reads nothing has no age yet.
      age = attempt.age() ? attempt.age() : began_;
      restart = attempt.restart();
      const auto half = static_cast<uint64_t>(backoff.next().nanos() / 2);
      const Time again = cluster_.host.clock->now() +
                         Duration::nanos(static_cast<int64_t>(half + random_.below(half + 1)));
      if (again >= deadline_ || number == attempts_max) return overtaken();
      s_.sleep_until(again);
    }
  }

 private:
  static std::unexpected<Error> overtaken() {
    return fail(ErrorCode::kOverloaded,
                "others change the same keys all the time; nothing was done");
  }
  Duration left() const {
    return std::max(deadline_ - cluster_.host.clock->now(), Duration::millis(1));
  }

  bool lies_in_one_partition() const {
    std::optional<PartitionId> first;
    const auto is_elsewhere = [&](std::string_view key) {
      const PartitionId partition = cluster_.service.partition_of(key);
      return *(first ? first : first = partition) != partition;
    };
    if (to_read_.size() > kSinglePartitionKeysMax ||
        std::any_of(to_read_.begin(), to_read_.end(), is_elsewhere))
      return false;
    bool is_one = true;
    for (const Job& job : jobs_)
      each_key(*job.command, job.args,
               [&](std::string_view key) { is_one = is_one && !is_elsewhere(key); });
    return is_one;
  }

  Result<Replies> try_once(txn::Attempt& attempt, MemoryCharge& charge) {
    is_overtaken_ = false;
    TxnDatabase db(s_, attempt, charge);
    RETURN_IF_ERROR(db.fetch(to_read_));
    const bool has_changed =
        std::any_of(watched_.begin(), watched_.end(), [&](const Watched& each) {
          return db.state_of(each.key) != each.state &&
                 (&each == watched_.data() || !MUTANT(redis_checks_one_watched_key));
        });
    Replies replies;
    if (!has_changed || MUTANT(redis_exec_ignores_watches)) {
      replies.emplace().reserve(jobs_.size());
      for (const Job& job : jobs_) {
        ASSIGN_OR_RETURN(Reply reply, job.command->run(job.args, db));
        RETURN_IF_ERROR(db.charge_for(reply));
        replies->push_back(std::move(reply));
      }
      RETURN_IF_ERROR(db.finish());
    }
    // Also when it writes nothing: the commit validates its reads.
    ASSIGN_OR_RETURN(const std::optional<txn::Committed> committed, attempt.commit(s_));
    is_overtaken_ = !committed && !MUTANT(redis_overlooks_a_conflict);
    return replies;
  }

  Suspend s_;
  Cluster& cluster_;
  const std::span<const Job> jobs_;
  const std::span<const Watched> watched_;
  const Time deadline_;
  const Timestamp began_;
  RandomStream random_;
  TxnDatabase::Names to_read_;
  bool is_single_partition_ = false;
  bool is_overtaken_ = false;  // the last attempt, at its end
};

}  // namespace

Result<Replies> execute(Suspend s, Cluster& cluster, std::span<const Job> jobs,
                        std::span<const Watched> watched, size_t attempts_max) {
  return QueuedRun(s, cluster, jobs, watched).run(attempts_max);
}

Result<std::vector<Watched>> watch(Suspend s, Cluster& cluster,
                                   std::span<const std::string_view> keys) {
  const OperationId first = cluster.next_operation();
  node::RouterSender client(
      cluster.router, cluster.host.random("redis watch", cluster.next_operation().sequence), first,
      [&cluster] { return cluster.next_operation(); }, cluster.service.heard().version,
      cluster.deadline(), /*ephemeral=*/false);
  client.charge = make_charge(cluster);
  txn::Attempt attempt(client, {.timeout = kRequestTimeout, .keys_max = kKeysMax});
  TxnDatabase db(s, attempt, *client.charge);
  TxnDatabase::Names names(keys.begin(), keys.end());
  RETURN_IF_ERROR(db.fetch(names));
  std::vector<Watched> watched;
  for (const std::string& name : names) watched.push_back({name, db.state_of(name)});
  return watched;
}

}  // namespace kahuna::gateway::redis
