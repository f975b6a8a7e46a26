// One link between two nodes is cut, and all other links are whole.
#include <string>

#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// A node gives up a silent connection within seconds, and a new direct attempt within two more.
constexpr Duration kRelayTime = Duration::seconds(15);

void move_leader_to(Stage& s, size_t node, uint64_t group) {
  const auto leads = [&] { return s.leader(group) == node; };
  for (int tries = 0; tries < 20 && !leads(); ++tries) {
    s.hand_over(group, node);
    s.happens(leads, Duration::seconds(1));
  }
  s.prove("the chosen node leads partition " + std::to_string(group), leads());
}

// Redis clients stay with their node, so that node must reach every leader.
void every_node_serves(Stage& s, const std::string& when) {
  for (size_t node = 0; node < s.nodes() && s.going(); ++node) {
    const std::string v = std::to_string(s.random().below(1'000'000));
    const std::vector<std::string> commands{"MSET link/a " + v + " link/b " + v + " link/c " + v,
                                            "MGET link/a link/c", "GET link/b"};
    const RedisConnection::Replies expected{"OK", v + " " + v, v};
    RedisConnection client(s, node);
    // A connection that changes its route may fail one request.
    RedisConnection::Replies replies = client.call(commands);
    if (replies != expected) replies = client.call(commands);
    s.must("n" + std::to_string(node + 1) + " serves " + when + "; it replies " +
               (replies.empty() ? "nothing" : replies[0]),
           replies == expected);
  }
}

// The two leaders share no partition. In half of the runs one of them also leads meta, so that the
// other one can learn of a split only through the relay.
void link_between_leaders(Stage& s) {
  s.settle(kMeta);
  const uint64_t right = s.split("link/b"), left = s.owner("link/a");
  s.place(left, {0, 2, 3});
  s.place(right, {1, 2, 3});
  move_leader_to(s, s.random().chance(1, 2) ? 1 : 4, kMeta);
  move_leader_to(s, 0, left);
  move_leader_to(s, 1, right);
  every_node_serves(s, "before the cut");
  const bool is_one_way = s.random().chance(1, 3);
  s.cut(0, 1);
  if (!is_one_way) s.cut(1, 0);
  s.run(kRelayTime);
  every_node_serves(s, "after the cut");
  s.split("link/c");
  s.run(Duration::seconds(2));
  every_node_serves(s, "after a split");
  s.must_hit("the nodes return to the direct link", "direct_link_is_back", [&] { s.heal(); });
  s.run(Duration::seconds(5));
  every_node_serves(s, "after the link is back");
}

// The relay fails, and the next node takes over.
void relays_fail(Stage& s) {
  const size_t lead = s.settle();
  const std::vector<size_t> others = s.others(lead);
  const size_t far = others[0];
  s.cut(lead, far);
  s.cut(far, lead);
  for (const size_t relay : {others[1], others[2], others[3]}) {
    s.run(kRelayTime);
    const uint64_t committed = s.commit(s.leader().value_or(lead));
    s.must(
        "both ends of the link follow the log",
        [&] { return s.commit(far) > committed && s.commit(lead) > committed; }, kRelayTime);
    s.crash(relay);
    s.run(Duration::seconds(5));
    s.start(relay);
  }
  s.prove("a node has relayed", s.probe("peer_reached_through_a_relay") > 0);
}

constexpr Scenario kLinkScenarios[] = {
    {"relay-leaders",
     "the link between two leaders is cut, and a partition splits: every node serves",
     "nodes=5,relays=on,repartitions=on,protocol=redis,rate=20,sessions-spare=0", "",
     link_between_leaders},
    {"relay-failures", "a follower is cut from its leader, with TLS, and the relays fail in turn",
     "nodes=5,relays=on,secure=on,rate=20,sessions-spare=0", "", relays_fail},
};

}  // namespace

std::span<const Scenario> link_scenarios() {
  return kLinkScenarios;
}

}  // namespace kahuna::sim
