#include "sim/cluster/endings/recover.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <numeric>

#include "kahuna/backup/recovery/settlement.h"
#include "kahuna/client/transactions.h"
#include "kahuna/engine/retries.h"
#include "kahuna/migrations/journals.h"
#include "runtime/probe.h"
#include "sim/cluster/endings/offline_process.h"

namespace kahuna::sim {
namespace {

constexpr size_t kBankBuckets = 6;
constexpr std::string_view kLastTransfer = "last-transfer";

std::string bank_key(size_t bucket, std::string_view name) {
  return fmt::format("recovered{}/{}", bucket, name);
}

// Each transfer writes a receipt into each of its buckets.
class Bank {
 public:
  struct Transfer {
    std::vector<size_t> buckets;
    Timestamp acknowledged;
  };

  explicit Bank(OperatorMachine& machine) : machine_(machine) {}

  // It writes all buckets, and succeeds in the end.
  void transfer_everywhere(Suspend s, const std::string& name) {
    const auto client = machine_.connect();
    std::vector<size_t> all(kBankBuckets);
    std::iota(all.begin(), all.end(), 0);
    int attempts = 0;
    machine_.retried<Timestamp>(s, [&] {
      return transfer(s, *client, fmt::format("{}-{}", name, ++attempts), all,
                      /*moves_money=*/false);
    });
  }

  void keep_transferring(Suspend s, uint64_t teller) {
    RandomStream random = machine_.host().random("teller", teller);
    const auto client = machine_.connect();
    for (size_t number = 0; is_open; ++number) {
      std::set<size_t> buckets;
      for (const size_t count = random.between(2, 3); buckets.size() < count;)
        buckets.insert(random.below(kBankBuckets));
      std::vector<size_t> order(buckets.begin(), buckets.end());
      std::swap(order[0], order[random.below(order.size())]);
      (void)transfer(s, *client, fmt::format("transfer-{}-{}", teller, number), order,
                     /*moves_money=*/random.chance(1, 2));
      s.sleep_until(machine_.host().clock->now() + Duration::millis(5));
    }
  }

  bool is_open = true;
  std::map<std::string, Transfer> transfers;

 private:
  Result<Timestamp> transfer(Suspend s, client::Client& client, const std::string& name,
                             const std::vector<size_t>& buckets, bool moves_money) {
    transfers[name].buckets = buckets;
    const auto body = [&](Suspend its, client::Transaction& attempt) -> Result<> {
      for (const size_t bucket : buckets) attempt.put(bank_key(bucket, name), "1");
      for (size_t i = 0; moves_money && i < 2; ++i) {
        const std::string key = bank_key(buckets[i], "balance");
        ASSIGN_OR_RETURN(const auto found, attempt.get(its, key));
        const int64_t before = found ? std::stoll(found->value) : 0;
        attempt.put(key, std::to_string(before + (i == 0 ? 1 : -1)));
      }
      return {};
    };
    ASSIGN_OR_RETURN(const client::Committed done,
                     client::run(s, machine_.host(), client, {}, body));
    return transfers[name].acknowledged = done.version;
  }

  OperatorMachine& machine_;
};

// A survivor's directory, as a lagging node would have it.
class LaggingSurvivor {
 public:
  struct Lag {
    std::map<PartitionId, Index> whole_through;  // no earlier entry is lost
    // Only this partition lags, and the journal has lost all that it could before the last transfer.
    std::optional<PartitionId> only_partition;
    bool loses_tails = false;
  };

  LaggingSurvivor(OperatorMachine& machine, size_t node)
      : process_(machine.world, machine.cluster, node),
        random_(machine.world.random("lag", node)),
        limits_(replicated_limits(machine.cluster.options())) {}

  Result<> open(const Lag& lag, backup::Traces& traces) {
    RETURN_IF_ERROR(process_.load_identity());
    RETURN_IF_ERROR(process_.open_engine());
    RETURN_IF_ERROR(read_logs());
    engine::Engine& engine = *process_.parts().engine;
    std::map<PartitionId, Index> ends;
    for (auto& [id, log] : logs_) {
      const auto applied = engine.applied().find(id);
      if (!lag.loses_tails || log.entries.empty() || !lag.whole_through.contains(id) ||
          applied == engine.applied().end() ||
          (lag.only_partition ? id != lag.only_partition : random_.chance(1, 2)))
        continue;
      const uint64_t last = log.entries.back().index.value();
      const uint64_t least = std::max(applied->second.index, lag.whole_through.at(id)).value();
      const uint64_t most = random_.chance(1, 2) && !lag.only_partition ? 6 : UINT32_MAX;
      if (least >= last) continue;
      const Index end = ends[id] = Index(last - random_.between(1, std::min(last - least, most)));
      std::erase_if(log.entries, [end](const raft::Entry& entry) { return entry.index > end; });
    }
    bool is_in_journal = !lag.only_partition;
    for (const auto& [id, entry] : journal_) {
      is_in_journal = is_in_journal || entry.payload.text().contains(kLastTransfer);
      if (is_in_journal && (!ends.contains(id) || entry.index <= ends[id])) traces.add(entry);
    }
    const auto write = [this, &engine](const engine::WriteBatch& batch) {
      return process_.run([&](Suspend s) {
        return engine::write_with_retries(s, *process_.host().clock, engine, batch);
      });
    };
    store.emplace(engine, write, limits_);
    return store->replay(process_.parts().identity->founding()->partitions, logs_, traces);
  }

 private:
  Result<> read_logs() {
    const journal::Options reading{.on_entry = [this](PartitionId id, const raft::Entry& entry) {
      journal_.emplace_back(id, entry);
    }};
    return process_.run([&](Suspend s) -> Result<> {
      ASSIGN_OR_RETURN(logs_, migrations::read_journals(s, process_.host(), reading,
                                                        process_.parts().identity->layout(),
                                                        /*must_exist=*/true));
      return {};
    });
  }

  OfflineProcess process_;
  RandomStream random_;
  const partition::Limits limits_;
  journal::RecoveredGroups logs_;
  std::vector<std::pair<PartitionId, raft::Entry>> journal_;

 public:
  std::optional<backup::SurvivingStore> store;  // it ends before its engine
};

using BankRecords = std::map<std::string, std::string>;

// The acknowledged transfers that the survivors' logs hold for certain.
enum class CertainTransfers : uint8_t { kNone, kFirst, kAll };

Result<> check_bank(const Bank& bank, const BankRecords& records, const backup::Settled& settled,
                    CertainTransfers certain) {
  for (const auto& [name, transfer] : bank.transfers) {
    const auto count_in = [&](const auto& keys) {
      return static_cast<size_t>(std::ranges::count_if(
          transfer.buckets, [&](size_t bucket) { return keys.contains(bank_key(bucket, name)); }));
    };
    const size_t found = count_in(records);
    if (found != 0 && found != transfer.buckets.size() && count_in(settled.partial_keys) == 0)
      return broken_promise(fmt::format("a recovery keeps {} of the {} writes of {}", found,
                                        transfer.buckets.size(), name));
    const auto needed =
        name.starts_with("first") ? CertainTransfers::kFirst : CertainTransfers::kAll;
    if (found == 0 && transfer.acknowledged && certain >= needed)
      return broken_promise(fmt::format("a recovery loses {}, which the survivors have", name));
  }
  int64_t sum = 0;
  for (const auto& [key, value] : records) sum += key.ends_with("balance") ? std::stoll(value) : 0;
  if (sum == 0 || !settled.partial_keys.empty()) return {};
  return broken_promise(fmt::format("the balances add up to {} after a recovery", sum));
}

Result<> settle_and_check(backup::Settlement& settlement, const Bank& bank, backup::CutReach reach,
                          CertainTransfers certain) {
  RETURN_IF_ERROR(settlement.settle(reach));
  BankRecords records;
  const auto add = [&](const auto& /*page*/, const auto& some, auto /*read*/) -> Result<> {
    for (const auto& [position, record] : some)
      if (const std::string key = partition::key_of(position);
          key.starts_with("recovered") && !record.tombstone &&
          !records.emplace(key, record.value).second)
        return broken_promise("a recovery gives " + key + " twice");
    return {};
  };
  RETURN_IF_ERROR(settlement.copy(add));
  SOMETIMES(sim_cluster_recovered);
  return check_bank(bank, records, settlement.settled(), certain);
}

// Returns the ends of all logs after the first transfer.
Result<std::map<PartitionId, Index>> run_bank(OperatorMachine& machine, Bank& bank,
                                              RandomStream& random, bool ends_calm) {
  constexpr Duration kCalm = Duration::seconds(1);
  World& world = machine.world;
  const auto transfer_everywhere = [&](const std::string& name) -> Result<> {
    RETURN_IF_ERROR(machine.perform([&bank, name](Suspend s) -> Result<> {
      bank.transfer_everywhere(s, name);
      return {};
    }));
    world.run_until(world.now() + kCalm);
    return {};
  };
  RETURN_IF_ERROR(transfer_everywhere("first"));
  std::map<PartitionId, Index> ends;
  for (const PartitionId id : machine.cluster.observers.lineage().living())
    for (const size_t node : machine.cluster.nodes.all())
      if (const raft::Replica* replica = machine.cluster.nodes.replica(node, id))
        ends[id] = std::max(ends[id], replica->status().last.index);
  for (uint64_t teller = 0; teller < 3; ++teller)
    machine.spawn("teller", [&bank, teller](Suspend s) { bank.keep_transferring(s, teller); });
  const size_t count = random.between(4, 40);
  world.run_until([&] { return bank.transfers.size() > count; }, world.now() + (kCalm * 3));
  world.run_until(world.now() + Duration::micros(static_cast<int64_t>(random.below(10'000))));
  if (!ends_calm) return ends;
  bank.is_open = false;
  world.run_until(world.now() + kCalm);
  RETURN_IF_ERROR(transfer_everywhere(std::string(kLastTransfer)));
  return ends;
}

}  // namespace

Result<> end_with_recovery(OperatorMachine& machine, const std::vector<size_t>& core) {
  Cluster& cluster = machine.cluster;
  RandomStream random = machine.world.random("recovery");
  const bool ends_calm = random.chance(1, 3);
  LaggingSurvivor::Lag lag{.loses_tails = random.chance(4, 5)};
  Bank bank(machine);
  Result<std::map<PartitionId, Index>> ends = run_bank(machine, bank, random, ends_calm);
  machine.stop([] {});
  ASSIGN_OR_RETURN(lag.whole_through, std::move(ends));
  if (machine.world.stopped()) return {};
  if (ends_calm && lag.loses_tails) {
    const std::string position = partition::position_of(bank_key(0, "balance"));
    for (const PartitionId id : cluster.observers.lineage().living())
      for (const size_t node : core)
        if (const auto* state = cluster.nodes.state(node, id);
            state && state->descriptor().contains(position))
          lag.only_partition = id;
  }
  std::vector<size_t> left = core;
  std::erase_if(left, [&](size_t node) { return !cluster.nodes.is_ready(node); });
  for (const size_t node : cluster.nodes.all()) {
    cluster.nodes.crash(node, CrashKind::kProcess);
    cluster.nodes.set_frozen(node, true);
  }
  const bool takes_all = !lag.loses_tails || random.chance(1, 5);
  backup::Traces traces;
  std::deque<LaggingSurvivor> survivors;
  std::vector<backup::SurvivingStore*> stores;
  while (!left.empty()) {
    std::swap(left.back(), left[random.below(left.size())]);
    // A damaged directory stops the command, and its operator leaves it out.
    if (!survivors.emplace_back(machine, left.back()).open(lag, traces)) return {};
    left.pop_back();
    stores.push_back(&*survivors.back().store);  // NOLINT(bugprone-unchecked-optional-access)
    backup::Settlement settlement(stores, traces);
    if (!settlement.lost().empty() || (takes_all && !left.empty())) continue;
    using enum backup::CutReach;
    const auto reach = std::array{kShort, kShort, kHistory, kHistory, kNone}[random.below(5)];
    // The replay of a log ends at a damaged entry, which may lie anywhere.
    if (std::ranges::any_of(stores, &backup::SurvivingStore::damaged_logs))
      return settle_and_check(settlement, bank, reach, CertainTransfers::kNone);
    return settle_and_check(
        settlement, bank, reach,
        ends_calm && !lag.loses_tails ? CertainTransfers::kAll : CertainTransfers::kFirst);
  }
  return {};
}

}  // namespace kahuna::sim
