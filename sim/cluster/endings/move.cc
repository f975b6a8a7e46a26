#include "sim/cluster/endings/move.h"

#include <fmt/core.h>

#include "kahuna/client/keys.h"
#include "kahuna/client/partitions.h"
#include "kahuna/importer/token_floor.h"
#include "kahuna/partition/format/restored.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::sim {
namespace {

struct MovedLocks {
  // Each round also uses locks that the cluster does not know yet.
  Result<> take_all(Suspend s) {
    count += 3;
    for (const bool ephemeral : {false, true}) {
      const auto client = machine.connect(ephemeral);
      for (size_t i = 0; i < count; ++i) {
        const std::string name = fmt::format("moved{}{}", ephemeral ? "-ephemeral" : "", i);
        const auto taken =
            machine.retried<std::optional<int64_t>>(s, [&]() -> Result<std::optional<int64_t>> {
              const Result<int64_t> token = machine.take_token(s, *client, name);
              // The workloads' locks may fill an ephemeral memory that the run has lowered.
              if (!token && ephemeral && token.error().reason == Reason::kQuota)
                return std::nullopt;
              return token;
            });
        if (!taken) continue;
        const int64_t token = *taken;
        int64_t& before = last.try_emplace(name, -1).first->second;
        if (token < floor || token <= before)
          return broken_promise(fmt::format("{} gives the token {} after {}, with the floor {}",
                                            name, token, before, floor));
        before = token;
      }
    }
    return {};
  }

  Result<> raise(Suspend s) {
    const auto client = machine.connect();
    floor = partition::token_floor_at(machine.retried<Timestamp>(s, [&] {
      return await<Result<Timestamp>>(
          s, [&](auto done) { client::timestamp(*client, std::nullopt, std::move(done)); });
    }));
    machine.retried<bool>(s, [&]() -> Result<bool> {
      RETURN_IF_ERROR(importer::raise_token_floor(s, *client));
      return true;
    });
    return {};
  }

  // Both may be refused.
  Result<> split_and_merge(Suspend s, bool merges) const {
    const auto client = machine.connect();
    const auto child = await<Result<PartitionId>>(s, [&](auto done) {
      client::split_at(*client, fmt::format("moved{}/", count), std::move(done));
    });
    if (child && merges)
      (void)await<Result<>>(
          s, [&](auto done) { client::merge_partition(*client, *child, std::move(done)); });
    return {};
  }

  OperatorMachine& machine;
  size_t count = 2;
  int64_t floor = 0;
  std::map<std::string, int64_t> last = {};
};

}  // namespace

Result<> end_with_token_floor(OperatorMachine& machine, const std::vector<size_t>& core) {
  RandomStream random = machine.world.random("token-floor");
  const auto locks = std::make_shared<MovedLocks>(machine);
  const auto take_all = [&] {
    return machine.perform([locks](Suspend s) { return locks->take_all(s); });
  };
  if (random.chance(2, 3)) RETURN_IF_ERROR(take_all());
  RETURN_IF_ERROR(machine.perform([locks](Suspend s) { return locks->raise(s); }));
  RETURN_IF_ERROR(take_all());
  if (machine.cluster.repartitions()) {
    RETURN_IF_ERROR(machine.perform([locks, merges = random.chance(1, 2)](Suspend s) {
      return locks->split_and_merge(s, merges);
    }));
    RETURN_IF_ERROR(take_all());
  }
  // Some nodes flush meanwhile, and then read the floor from their engines.
  machine.world.run_until(machine.world.now() + Duration::seconds(random.chance(1, 2) ? 1 : 20));
  for (const size_t node : core) machine.cluster.nodes.crash(node, CrashKind::kProcess);
  for (const size_t node : core) machine.cluster.nodes.restart(node);
  RETURN_IF_ERROR(take_all());
  SOMETIMES(sim_tokens_stay_above_the_floor);
  return {};
}

}  // namespace kahuna::sim
