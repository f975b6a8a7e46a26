#include "sim/run/runner_liveness.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "sim/checkers/checker_key.h"
#include "sim/run/bad_disk.h"
#include "sim/run/silent_leader.h"
#include "sim/run/slow_disks.h"
#include "sim/workloads/family.h"

namespace kahuna::sim {
namespace {

constexpr Duration kMinute = Duration::seconds(60);
constexpr Duration kRetry = Duration::millis(200);
constexpr size_t kParallel = 8;

class Liveness {
 public:
  Liveness(World& world, Cluster& cluster, WorkloadState& workload, const std::vector<size_t>& core,
           Duration give_up_max)
      : world_(world),
        cluster_(cluster),
        workload_(workload),
        core_(core),
        patience_(kMinute + give_up_max) {}

  std::optional<Violation> run(BadDisks bad_disks, bool freezes_a_leader, Duration slow_sync) {
    cluster_.clients.stop();
    // Scripts have a timeout of their own, and a client's clock may be slow.
    const Duration longest = std::max(workload_.workload.timeout, client::Script().timeout);
    // A command of Redis has no timeout, and may wait for many commits.
    const Duration redis = workload_.workload.slowest_commit * 200;
    TrueTime end = world_.now() + longest * 3 / 2 + std::max(redis, Duration::seconds(10));
    bool quiet = world_.run_until(
        [&] { return cluster_.run.stuck() || cluster_.clients.open_operations() == 0; }, end);
    if (world_.stopped()) return std::nullopt;
    if (!quiet) return Violation{"client", "an operation outlived its deadline:\n" + oldest_open()};
    bool settled = !cluster_.members.changed() ||
                   world_.run_until([&] { return cluster_.run.stuck() || members_settled(); },
                                    world_.now() + patience_ * 3);
    if (world_.stopped()) return std::nullopt;
    if (!settled && cluster_.inspector.waits_for_lost_data()) return std::nullopt;
    if (auto wrong = settled ? std::nullopt : misplaced()) return wrong;
    if (!settled)
      return Violation{"members",
                       fmt::format("members did not converge within {} in a healed cluster\n{}",
                                   to_string(patience_ * 3), cluster_.inspector.describe())};
    std::erase_if(core_, [&](size_t node) { return cluster_.members[node].vacant; });  // by now
    bool booted = world_.run_until(
        [&] { return cluster_.run.stuck() || cluster_.inspector.all_booted(core_); },
        world_.now() + patience_);
    if (world_.stopped()) return std::nullopt;
    if (!booted)
      return Violation{"liveness",
                       fmt::format("a healed node did not boot within {}\n{}", to_string(patience_),
                                   cluster_.inspector.describe())};
    // One that finds its store damaged meanwhile begins anew.
    bool repaired = world_.run_until(
        [&] {
          return cluster_.run.stuck() || (repaired_now() && cluster_.inspector.all_booted(core_));
        },
        world_.now() + patience_);
    if (world_.stopped()) return std::nullopt;
    if (!repaired)
      return Violation{"repair", fmt::format("a damaged log was not repaired within {}\n{}",
                                             to_string(patience_), cluster_.inspector.describe())};
    partitions_ = cluster_.inspector.hosted_by(core_);
    if (world_.stopped()) return std::nullopt;
    if (!perform(cluster_.inspector.keys_in(partitions_), true)) return stalled("write");
    if (serves_all(cluster_, core_) && !transact()) return stalled("transaction");
    if (!perform(all_keys(), false)) return stalled("read");
    for (const Family* family : families()) {
      family_ = family;
      if (!perform(keys_of(family), false)) return stalled("read");
    }
    if (world_.stopped()) return std::nullopt;
    if (auto wrong = converge()) return wrong;
    if (freezes_a_leader && !world_.stopped() && can_lose_a_node())
      if (auto wrong = serve_with_a_silent_leader()) return wrong;
    if (slow_sync > Duration() && !world_.stopped() && can_lose_a_node()) {
      if (auto wrong = check_slow_disks(world_, cluster_, core_, slow_sync, patience_)) return wrong;
      if (!await([&] { return cluster_.inspector.all_booted(core_); })) return stalled("start");
      if (auto wrong = converge()) return wrong;
    }
    if (bad_disks != BadDisks::kNone && !world_.stopped() && can_lose_a_node()) {
      if (auto wrong = serve_with_a_bad_disk(bad_disks)) return wrong;
      if (!await([&] { return cluster_.inspector.all_booted(core_); })) return stalled("start");
      if (auto wrong = converge()) return wrong;
    }
    return !world_.stopped() && serves_all(cluster_, core_) ? drain() : std::nullopt;
  }

 private:
  bool await(const std::function<bool()>& is_reached) {
    return world_.run_until([&] { return cluster_.run.stuck() || is_reached(); },
                            world_.now() + patience_) ||
           world_.stopped();
  }

  bool can_lose_a_node() {
    const auto votes = [&](size_t node) { return !cluster_.members[node].learns; };
    return std::ranges::count_if(core_, votes) >= 3 && serves_all(cluster_, core_) &&
           cluster_.inspector.can_spare_a_node() && !cluster_.inspector.is_harmed();
  }

  std::optional<Violation> serve_with_a_silent_leader() {
    const std::vector<std::string> keys = cluster_.inspector.keys_in(partitions_);
    if (keys.empty()) return std::nullopt;
    if (auto wrong = check_silent_leader(world_, cluster_, workload_, core_, keys.back()))
      return wrong;
    return converge();
  }

  std::optional<Violation> serve_with_a_bad_disk(BadDisks kinds) {
    SOMETIMES(sim_serves_with_a_bad_disk);
    BadDisk disk(world_, cluster_, core_[world_.random("bad-disk").below(core_.size())],
                 kinds == BadDisks::kAll);
    const auto failure = [&](std::string_view what) {
      return Violation{"disk",
                       fmt::format("no {} completed within {} while {} (last error: {})\n{}", what,
                                   to_string(patience_), disk.describe(), last_error_,
                                   cluster_.inspector.describe())};
    };
    const std::vector<std::string> keys = cluster_.inspector.keys_in(partitions_);
    if (keys.empty()) return std::nullopt;
    disk.watch(workload_, keys.front());
    if (!await([&] { return disk.has_watch_begun(); })) return failure("start of a watch");
    if (!await([&] { return disk.has_given_way(); })) return failure("hand-over");
    if (!perform(keys, true)) return failure("write");
    if (!transact()) return failure("transaction");
    if (!await([&] { return disk.has_event(); })) return failure("watch");
    return std::nullopt;
  }

  bool is_served(const std::string& key) const {
    return cluster_.repartitions() ||
           std::ranges::binary_search(partitions_, cluster_.inspector.partition_of(key));
  }

  std::optional<Violation> misplaced() const {
    const auto wrong = cluster_.repartitions() ? cluster_.inspector.misplaced() : std::nullopt;
    if (!wrong) return std::nullopt;
    return Violation{"placement", *wrong + "\n" + cluster_.inspector.describe()};
  }

  std::vector<std::string> all_keys() const {
    std::vector<std::string> keys;
    for (const KeyHistory& key : split_by_key(workload_.history)) {
      const std::string& text = workload_.history.text(key.key);
      if (is_served(text)) keys.push_back(text);
    }
    return keys;
  }

  std::vector<std::string> keys_of(const Family* family) const {
    std::set<std::string> keys;
    const auto add = [&](NameId key) {
      const std::string& text = workload_.history.text(key);
      if (is_served(family->stored_key(text))) keys.insert(text);
    };
    for (const Operation& op : workload_.history.operations()) {
      // The key of a violation is its text.
      if (op.family != family || family->function_of(op).ends_with("-violation")) continue;
      if (!op.is_transaction()) {
        add(op.key);
        continue;
      }
      for (const Step& step : workload_.history.transactions()[op.transaction]) add(step.key);
    }
    return {keys.begin(), keys.end()};
  }

  // Writes or reads every key, until each has been answered. False when patience ran out.
  bool perform(std::vector<std::string> keys, bool writes) {
    waiting_ = std::move(keys);
    writes_ = writes;
    unfinished_ = waiting_.size();
    progress_ = world_.now();
    world_.in_turn(cluster_.clients.checker_handle(), [&] {
      for (size_t i = 0; i < kParallel && !waiting_.empty(); ++i) next();
    });
    while (unfinished_ > 0) {
      TrueTime end = progress_ + patience_;
      size_t before = unfinished_;
      bool moved =
          world_.run_until([&] { return cluster_.run.stuck() || unfinished_ < before; }, end);
      if (world_.stopped()) return true;
      if (!moved) return false;
    }
    return true;
  }

  void next() {
    if (waiting_.empty()) return;
    std::string key = std::move(waiting_.back());
    waiting_.pop_back();
    attempt(std::move(key));
  }

  void attempt(std::string key) {
    auto done = [this, key](const Operation& operation) {
      if (operation.is_ok()) {
        --unfinished_;
        progress_ = world_.now();
        next();
        return;
      }
      last_error_ = std::string(name_of(operation.error));
      world_.call_at(world_.now() + kRetry, [this, key] {
        world_.in_turn(cluster_.clients.checker_handle(), [this, key] { attempt(key); });
      });
    };
    if (writes_)
      cluster_.clients.checker().set(key, std::move(done));
    else
      cluster_.clients.checker().read(family_, key, std::move(done));
  }

  // Commits one transaction over many partitions. False: none did within the timeout.
  bool transact() {
    constexpr size_t kPartitionsMax = 8;
    client::Plan plan;
    for (const std::string& key : cluster_.inspector.keys_in(partitions_))
      if (plan.then.size() < kPartitionsMax)
        plan.then.push_back({.what = client::Step::What::kPut, .key = key + "-txn"});
    if (plan.then.size() < 2) return true;
    for (const TrueTime end = world_.now() + patience_; world_.now() < end;) {
      const auto error = std::make_shared<std::optional<ErrorCode>>();
      world_.in_turn(cluster_.clients.checker_handle(), [&] {
        client::carry_out(world_.host(cluster_.clients.checker_handle()),
                          cluster_.clients.checker().client(), plan, kMinute / 2,
                          [error](const Result<client::PlanReply>& reply) {
                            *error = reply ? ErrorCode::kOk : reply.error().code;
                          });
      });
      world_.run_until([&] { return cluster_.run.stuck() || error->has_value(); }, end);
      if (world_.stopped() || *error == ErrorCode::kOk) return true;
      if (!*error) break;
      last_error_ = name_of(**error);
      world_.run_until(world_.now() + kRetry);
    }
    return world_.stopped();
  }

  // Without clients every table of a node becomes empty. A node's own work passes through the same
  // tables, so each needs to be empty only once.
  std::optional<Violation> drain() {
    constexpr Duration kDrainTimeout = Duration::seconds(400);  // above every request's timeout
    cluster_.clients.close();
    std::set<std::pair<size_t, std::string_view>> emptied;
    Duration pause = Duration::millis(1);
    for (const TrueTime end = world_.now() + kDrainTimeout; !world_.stopped();) {
      std::string left;
      for (const size_t node : core_) {
        if (!cluster_.nodes.is_ready(node)) continue;
        for (const auto& [table, size] : cluster_.inspector.open_work(node)) {
          if (size == 0) emptied.emplace(node, table);
          if (!emptied.contains({node, table}))
            left += fmt::format("{}{} has {} {}", left.empty() ? "" : "; ",
                                cluster_.nodes[node].name, size, table);
        }
      }
      if (left.empty()) break;
      if (world_.now() >= end)
        return Violation{
            "leak", fmt::format("{} after the last client has gone, {}\n{}",
                                to_string(kDrainTimeout), left, cluster_.inspector.describe())};
      world_.run_until(world_.now() + pause);
      pause = std::min(pause * 2, Duration::millis(331));  // no multiple of a node's periods
    }
    return std::nullopt;
  }

  std::optional<Violation> stalled(const char* what) {
    return Violation{"liveness",
                     fmt::format("no {} completed within {} of virtual time in a healed cluster of "
                                 "{} nodes (last error: {})\n{}",
                                 what, to_string(patience_), core_.size(), last_error_,
                                 cluster_.inspector.describe())};
  }

  std::optional<Violation> converge() {
    bool settled = world_.run_until([&] { return cluster_.run.stuck() || settled_now(); },
                                    world_.now() + patience_);
    if (world_.stopped()) return std::nullopt;
    if (auto wrong = settled ? std::nullopt : misplaced()) return wrong;
    // Idle leaders log their time while keys have deadlines. Across continents one of several
    // partitions may always have such an entry under way, so each is compared between two of its own.
    for (const PartitionId id : partitions_) {
      if (!settled && !world_.run_until([&] { return cluster_.inspector.settled(core_, {id}); },
                                        world_.now() + patience_)) {
        if (world_.stopped()) return std::nullopt;
        return Violation{"liveness",
                         fmt::format("the replicas did not converge within {} of virtual time\n{}",
                                     to_string(patience_), cluster_.inspector.describe())};
      }
      if (auto text = cluster_.inspector.differences(core_, {id}))
        return Violation{"convergence", *text + "\n" + cluster_.inspector.describe()};
    }
    return std::nullopt;
  }

  // Looking is dear: not after every event.
  bool settled_now() {
    if (world_.now() < look_again_) return false;
    look_again_ = world_.now() + Duration::millis(1);
    if (!cluster_.repartitions()) return cluster_.inspector.settled(core_, partitions_);
    partitions_ = cluster_.inspector.hosted_by(core_);  // they go on splitting and merging
    return cluster_.inspector.settled(core_, partitions_) && !cluster_.inspector.misplaced();
  }

  bool members_settled() {
    if (world_.now() < look_again_) return false;
    look_again_ = world_.now() + Duration::millis(1);
    return cluster_.inspector.members_settled();
  }

  bool repaired_now() {
    if (world_.now() < look_again_) return false;
    look_again_ = world_.now() + Duration::millis(1);
    return cluster_.inspector.repaired(core_);
  }

  std::string oldest_open() const {
    const auto& operations = workload_.history.operations();
    for (OperationNumber i = 0; i < operations.size(); ++i)
      if (cluster_.clients.is_open(i)) return "  " + workload_.history.describe(i);
    return "";
  }

  World& world_;
  Cluster& cluster_;
  WorkloadState& workload_;
  std::vector<size_t> core_;
  const Duration patience_;
  std::vector<PartitionId> partitions_;  // that the core can serve, ascending
  std::vector<std::string> waiting_;
  bool writes_ = false;
  const Family* family_ = nullptr;  // of the keys that are read; null: registers
  size_t unfinished_ = 0;
  TrueTime progress_, look_again_;
  std::string last_error_ = "none";
};

}  // namespace

bool serves_all(Cluster& cluster, const std::vector<size_t>& core) {
  std::vector<size_t> members = core;
  std::erase_if(members, [&](size_t node) { return cluster.members[node].vacant; });
  return cluster.inspector.all_booted(members) && !cluster.inspector.waits_for_lost_data() &&
         cluster.inspector.hosted_by(members).size() + 1 ==
             cluster.observers.lineage().living().size();
}

std::optional<Violation> run_liveness(World& world, Cluster& cluster, WorkloadState& workload,
                                      const std::vector<size_t>& core, Duration give_up_max,
                                      BadDisks bad_disks, bool freezes_a_leader, Duration slow_sync) {
  return Liveness(world, cluster, workload, core, give_up_max)
      .run(bad_disks, freezes_a_leader, slow_sync);
}

}  // namespace kahuna::sim
