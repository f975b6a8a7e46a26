// Scenarios in which the cluster changes under the Sentinel, subscription or scan of a Redis client.
#include <algorithm>
#include <set>
#include <string>

#include "sim/faults/spec.h"
#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// Empty: the connection is lost.
std::string only_reply(RedisConnection& client, const std::string& command) {
  const RedisConnection::Replies replies = client.call({command});
  return replies.empty() ? "" : replies[0];
}

void master_is_cut_off(Stage& s) {
  const auto master_at = [&](size_t node) {
    RedisConnection sentinel(s, node);
    return only_reply(sentinel, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster");
  };
  const auto port_of = [&](size_t node) {
    return s.address(node).host + " " + std::to_string(kRedisPort);
  };
  s.lead_all(1);
  s.must("the first node that is asked names itself", master_at(0) == port_of(0));
  s.must("another node agrees", master_at(1) == port_of(0));
  RedisConnection client(s, 0), listener(s, 1);
  listener.call({"SUBSCRIBE +switch-master"});
  s.run(Duration::seconds(12));  // only these connections keep the nodes monitoring
  s.isolate(0);
  const std::string message = "message +switch-master mymaster " + port_of(0) + " " + port_of(1);
  s.must("the switch is announced",
         [&] { return std::ranges::count(listener.unasked(), message) == 1; });
  s.must("the old master drops its clients", [&] { return !client.is_connected(); });
  s.must("it names no master", master_at(0) == "nil");
  s.must("the third node names the new one", master_at(2) == port_of(1));
  s.heal();
  s.settle();
  s.run(Duration::seconds(5));
  s.must("the returned node causes no switch", master_at(0) == port_of(1));
}

void master_gathers_the_leaders(Stage& s) {
  const auto is_named = [&](size_t master, size_t at) {
    RedisConnection sentinel(s, at);
    return only_reply(sentinel, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster") ==
           s.address(master).host + " " + std::to_string(kRedisPort);
  };
  const size_t first = s.must_gather("leaders gather"), other = (first + 1) % s.nodes();
  s.must("another node names the gathering node", is_named(first, other));
  RedisConnection listener(s, other);
  listener.call({"SUBSCRIBE +switch-master"});
  s.run(Duration::seconds(1));
  s.crash(first);
  const size_t next = s.must_gather("leaders gather on another node");
  s.run(Duration::seconds(5));
  s.must("the next gathering node is the master", is_named(next, other));
  s.start(first);
  s.settle();
  s.run(Duration::seconds(5));
  s.must("the master has switched once", listener.unasked().size() == 1);
  s.send_command("together z" + std::to_string(first));
  s.must("leaders return to the preferred zone", [&] { return s.leader(kMeta) == first; });
  s.must("the master follows", [&] { return listener.unasked().size() == 2; });
  s.must("it is the gathering node", is_named(first, other));
}

void writer_misses_the_setting(Stage& s) {
  s.lead_all(0);
  RedisConnection admin(s, 0), subscriber(s, 1), writer(s, 2);
  subscriber.call({"SUBSCRIBE __keyspace@0__:count"});
  writer.call({"SET other 1"});
  s.run(Duration::millis(100));  // its node reads the setting
  s.hold("redis_messages_are_lost", 2);
  s.prove("notifications are on",
          only_reply(admin, "CONFIG SET notify-keyspace-events KA") == "OK");
  s.prove("it writes", only_reply(writer, "INCR count") == "1");
  s.run(Duration::seconds(3));
  s.must("the command's event arrives, and no other",
         subscriber.unasked() == RedisConnection::Replies{"message __keyspace@0__:count incrby"});
}

void removed_node_has_clients(Stage& s) {
  s.lead_all(0);
  RedisConnection admin(s, 0), listener(s, 1), subscriber(s, 2), writer(s, 2);
  listener.call({"SUBSCRIBE __keyspace@0__:count"});
  subscriber.call({"SUBSCRIBE news"});
  s.must_hit("the node learns of its removal", "node_was_removed", [&] { s.remove(2); });
  s.run(Duration::millis(20));
  must_answer(s, admin, {"PUBLISH news 1", "CONFIG SET notify-keyspace-events KA"}, "1 | OK");
  must_answer(s, writer, {"PUBLISH news 2", "INCR count"}, "1 | 1");
  s.run(Duration::seconds(3));
  s.must("its subscriber gets the messages",
         subscriber.unasked() == RedisConnection::Replies{"message news 1", "message news 2"});
  s.must("its write has the command's event",
         listener.unasked() == RedisConnection::Replies{"message __keyspace@0__:count incrby"});
}

void scan_meets_a_split(Stage& s) {
  s.settle();
  RedisConnection client(s, s.random().below(3));
  std::multiset<std::string> written, seen;
  std::string command = "MSET", cursor = "0";
  for (int i = 10; i < 70; ++i) command += " " + *written.insert("page" + std::to_string(i)) + " 1";
  s.prove("the keys are written", only_reply(client, command) == "OK");
  for (int page = 0; s.going() && (page == 0 || cursor != "0"); ++page) {
    if (page == 2) s.split("page60");
    const std::string reply = only_reply(client, "SCAN " + cursor + " MATCH page*");
    if (reply.empty() || reply[0] == '-') return s.prove("the scan is served", false);
    const std::vector<std::string> items = split_list(reply, ' ');
    cursor = items[0];
    seen.insert(items.begin() + 1, items.end());
  }
  seen.erase("");
  s.must("the scan shows each key once", seen == written);
}

constexpr Scenario kSentinelScenarios[] = {
    {"redis-sentinel", "the node that the Sentinels name is cut off",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast", "", master_is_cut_off, false,
     "sentinel_replaces_master"},
    {"redis-sentinel-gathering", "the Sentinels follow the gathering node",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,zones=3,"
     "repartitions=on,balances=on,gathers=on,placement-pace-ms=100,timeouts-vary=off",
     "", master_gathers_the_leaders},
    {"redis-event-lease", "a node misses the notice of a CONFIG SET, and then writes",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast", "", writer_misses_the_setting},
    {"redis-removed-node", "a removed node still has subscribers and writers",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,net.place=rack",
     "", removed_node_has_clients},
    {"redis-scan-split", "a partition splits while a SCAN walks it",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,repartitions=on", "",
     scan_meets_a_split},
};

}  // namespace

std::span<const Scenario> sentinel_scenarios() {
  return kSentinelScenarios;
}

}  // namespace kahuna::sim
