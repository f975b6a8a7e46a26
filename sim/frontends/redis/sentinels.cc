#include "sim/frontends/redis/sentinels.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

Command master_query() {
  return {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"};
}

// The answers of the nodes that serve. A node that stays frozen after healing leaves `nodes`, since
// a few of its timeouts would use up the time of the last reads.
std::set<std::string> named_masters(Suspend s, Caller& caller, std::vector<Address>& nodes,
                                    RandomStream& random) {
  constexpr Duration kFrozen = Duration::seconds(5);
  std::set<std::string> masters;
  Pool unstopped(caller.issuer);
  for (const Address& node : std::exchange(nodes, {})) {
    const Time began = s.fibers().clock().now();
    const std::vector<Value> replies =
        unstopped.open(node.host, random)->call(s, std::array{Command{"DBSIZE"}, master_query()});
    if (!replies[0].is_unknown() || s.fibers().clock().now() - began < kFrozen)
      nodes.push_back(node);
    if (replies[0].type == Value::Type::kInteger && !replies[1].is_error() &&
        !replies[1].is_unknown())
      masters.insert(describe(replies[1]));
  }
  return masters;
}

// A node that calls itself a replica names another node, and a healed one is not cut off.
bool have_healed_roles(Suspend s, Caller& caller, const std::vector<Address>& nodes,
                       RandomStream& random) {
  Pool unstopped(caller.issuer);
  return std::ranges::none_of(nodes, [&](const Address& node) {
    const std::vector<Value> replies =
        unstopped.open(node.host, random)->call(s, std::array{Command{"DBSIZE"}, Command{"ROLE"}});
    return replies[0].type == Value::Type::kInteger && item_of(replies[1], 1).text == node.host;
  });
}

}  // namespace

void ask_sentinel(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random) {
  Call call = caller.begin(kSentinelKey, arrival, false);
  const Value reply = caller.send(s, std::array{master_query()}, random);
  if (caller.end(call, reply) && reply.type != Value::Type::kNil &&
      (reply.items.size() != 2 || reply.items[1].text != std::to_string(kRedisPort)))
    caller.reject(call, master_query(), reply);
}

void check_healed_sentinels(Suspend s, Caller& caller, Issuer::Done done) {
  constexpr int kAttemptsMax = 8;
  Call call = caller.begin(kSentinelKey, kNoArrival, false);
  RandomStream random = caller.issuer.host().random("redis-sentinels", call.operation);
  std::vector<Address> nodes = caller.issuer.endpoints();
  for (int attempt = 1;; ++attempt) {
    const std::set<std::string> masters = named_masters(s, caller, nodes, random);
    if (masters.size() <= 1 && !masters.contains(describe(Value::nil())) &&
        have_healed_roles(s, caller, nodes, random))
      break;
    if (attempt == kAttemptsMax) {
      caller.reject(call, master_query(),
                    Value::status("no common master, or a wrong role, after healing"));
      break;
    }
    s.sleep_until(s.fibers().clock().now() + Duration::seconds(1));
  }
  caller.end(call, Value::nil(), std::move(done));
}

}  // namespace kahuna::sim::redis
