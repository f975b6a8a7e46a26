#include "sim/cli/public_calls.h"

#include <algorithm>

#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/gateway/redis/commands/commands.h"
#include "sim/faults/spec.h"
#include "sim/frontends/http/message.h"
#include "sim/frontends/redis/protocol.h"
#include "sim/records/options.h"
#include "sim/world/world.h"

namespace kahuna::sim {
namespace {

// The reason, and the calls.
constexpr std::pair<std::string_view, std::string_view> kUndrawnCalls[] = {
    {"the calls of Kahuna for .NET for operators use the native ones, which faults draw; "
     "tests/gateway",
     "/Backups/GetBackupChain /Backups/ListBackups /Backups/Restore /Backups/ValidateChain "
     "/Backups/RunBackupGarbageCollection /Backups/TakeCoordinatedBackup /Backups/TakeFullBackup "
     "/Backups/TakeIncrementalBackup /Cluster/MergeRanges /Cluster/SetReplicationFactor "
     "/Cluster/SplitRange /KeyValuer/RegisterKeyRange /KeyValuer/RemoveKeyRange"},
    {"clients send it, but on a path that does not count calls",
     "/Cluster/GetMembership /Cluster/GetPlacement /Cluster/GetRanges /Cluster/GetRoutingMetadata "
     "/KeyValuer/Watch"},
    {"it reads no state of the cluster",
     "/grpc.health.v1.Health/Check /grpc.health.v1.Health/Watch"},
    {"it would change the rights of all clients of the keyspace; tests/etcd",
     "/v3/auth/authenticate /v3/auth/disable /v3/auth/enable /v3/auth/status /v3/auth/role/add "
     "/v3/auth/role/delete /v3/auth/role/get /v3/auth/role/grant /v3/auth/role/list "
     "/v3/auth/role/revoke /v3/auth/user/add /v3/auth/user/changepw /v3/auth/user/delete "
     "/v3/auth/user/get /v3/auth/user/grant /v3/auth/user/list /v3/auth/user/revoke"},
    {"only tests/etcd sends it", "/v3/maintenance/hash /v3/maintenance/transfer-leadership"},
    {"it is always refused", "PollRequest.ephemeral WatchRequest.ephemeral"},
    {"Keys/Poll draws this start, and shares its code", "WatchRequest.after_version"},
    {"clients send it in a script, whose commands are not counted",
     "redis.dump redis.restore redis.zlexcount redis.zremrangebylex redis.zrevrangebylex"},
    {"scenario auth-redis sends it", "redis.auth"},
    {"it would delete the keys of all workloads; tests/gateway", "redis.flushall"}};

}  // namespace

std::vector<std::string> public_calls() {
  std::vector<std::string> calls = http::all_calls();
  std::ranges::move(records::all_options(), std::back_inserter(calls));
  for (const auto& method : gateway::etcd::served_methods())
    if (!method.json_path.empty()) calls.push_back("/v3/" + std::string(method.json_path));
  World world(0);
  const gateway::redis::Commands commands(*world.start(world.add_node("n1")).clock);
  for (const auto& command : commands.all())
    if (!command.name.contains('|')) calls.push_back(redis::call_name(command.name));
  return calls;
}

std::string_view exemption_of_call(std::string_view call) {
  for (const auto& [reason, calls] : kUndrawnCalls)
    if (std::ranges::count(split_list(calls, ' '), call) > 0) return reason;
  return {};
}

}  // namespace kahuna::sim
