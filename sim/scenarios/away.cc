// Nodes that were away for long, and threads that hang.
#include "kahuna/client/watch.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// One thread of a node hangs: its partitions are led elsewhere soon, although the node answers, and
// leads what its other thread has.
void wedged_group(Stage& s) {
  bool idle = s.random().chance(1, 2);
  size_t old = s.settle(1);
  s.settle(2);
  uint64_t term = s.term(old, 1);
  if (idle) {
    s.stop_clients();
    s.run(Duration::seconds(20));
  }
  old = s.leader(1).value_or(old);
  term = s.term(old, 1);
  s.pause_loop(old, 1);
  s.must(
      "another node leads the partition of the thread that hangs",
      [&] {
        for (size_t node : s.others(old))
          if (s.leads(node, 1) && s.term(node, 1) > term) return true;
        return false;
      },
      Duration::seconds(20));
  s.prove("the node itself lives", s.hosts(old, 2));
  s.run(Duration::seconds(2));
  s.resume(old);
  s.must("the thread that hung follows", [&] { return !s.leads(old, 1); });
}

// A node is away for longer than any patience; the log it lacks is gone by then. It is still a
// member.
void away_for_long(Stage& s) {
  size_t lead = s.settle();
  size_t away = s.others(lead)[s.random().below(2)];
  uint64_t had = s.last(away);
  s.crash(away);
  s.run(Duration::seconds(130));
  auto now = s.leader();
  s.must("the others serve without it", now && s.commit(*now) > had + 100);
  s.start(away);
  s.must("it takes part again", [&] {
    auto leader = s.leader();
    return leader && s.hosts(away) && s.status(away).applied.value() + 20 > s.commit(*leader);
  });
  size_t other =
      s.others(away)[0] == s.leader().value_or(0) ? s.others(away)[1] : s.others(away)[0];
  s.crash(other);
  s.writes_go_on("and makes a majority");
}

// The watches' checker refuses every "compacted" here.
void watches_outlive_restarts(Stage& s) {
  s.settle();
  s.run(Duration::seconds(2));
  for (size_t node = 0; node < s.nodes(); ++node) s.restart(node);
  s.writes_go_on("after a rolling restart");
  for (const bool is_crash : {true, false, true}) {
    s.run(Duration::seconds(2));
    s.withhold_answers();  // the tokens grow old
    s.run(Duration::seconds(1));
    for (size_t node = 0; node < s.nodes(); ++node) is_crash ? s.crash(node) : s.stop(node);
    s.until("all are down", [&] { return !s.up(0) && !s.up(1) && !s.up(2); });
    s.heal();
    s.start(0);
    s.start(1);
    s.writes_go_on("after a restart of all nodes, of which one is late");
    s.run(Duration::seconds(3));
    s.start(2);
  }
  s.run(Duration::seconds(3));
  s.must("no watch ends as compacted", s.probe("sim_watch_compacted") == 0);
}

// Each node in turn misses so much that it gets a snapshot, while the watchers hear nothing.
void watches_cross_gaps(Stage& s) {
  s.settle();
  s.run(Duration::seconds(2));
  for (size_t node = 0; node < s.nodes(); ++node) s.cut_clients(node, /*spared=*/1);
  for (size_t node = 0; node < s.nodes(); ++node) {
    s.crash(node);
    s.writes_go_on("without one node", 100);
    s.run(Duration::seconds(2));
    s.must_hit("it gets a snapshot", "snapshot_installed", [&] { s.start(node); });
    s.settle();
  }
  // This node alone has some of the events.
  const size_t away = s.random().below(s.nodes());
  s.crash(away);
  s.heal();
  s.run(Duration::seconds(10));
  s.start(away);
  s.run(Duration::seconds(10));
  s.must("no watch ends as compacted", s.probe("sim_watch_compacted") == 0);
}

// The others are still connected to the node, and its last report names a stalled disk.
void watch_awaits_a_silent_node(Stage& s) {
  constexpr size_t kSilent = 0, kAsked = 1;
  std::unique_ptr<client::Client> client;
  std::optional<client::Watch> watch;
  std::string token;
  size_t events = 0;
  std::optional<ErrorCode> ended;
  const auto end_watch = [&](Host&) {
    watch.reset();
    client.reset();
  };
  const auto begin_watch = [&](Host& host) {
    end_watch(host);
    ended.reset();
    client = client::Client::create(host, {.endpoints = {s.address(kAsked)}, .entity = 1ULL << 40});
    const auto on_events = [&](const std::vector<client::Event>& seen, const std::string& next) {
      events += seen.size();
      token = next;
    };
    client::WatchOptions options;
    options.prefix = true;
    options.from = token;
    watch.emplace(*client, "", options, on_events, [&](const Error& error) { ended = error.code; });
  };
  s.settle();
  s.as_client(begin_watch);
  s.until("the watch begins", [&] { return !token.empty(); });
  s.as_client(end_watch);
  s.writes_go_on("while nobody watches", 100);
  s.run(Duration::seconds(2));
  for (const size_t node : s.others(kSilent)) s.replace(node, /*lost=*/true);
  s.lead_all(kSilent);
  s.disk(kSilent).stall_until(s.now() + Duration::seconds(15));
  s.until("the node hands over", [&] { return s.leader_but(kSilent).has_value(); });
  s.run(Duration::seconds(1));
  s.pause(kSilent);
  events = 0;
  s.as_client(begin_watch);
  s.until("the first request fails", [&] { return ended.has_value(); });
  s.must("the watch does not end as compacted", ended != ErrorCode::kTooOld);
  s.resume(kSilent);
  s.settle();
  s.as_client(begin_watch);
  s.must("the watch gets its events", [&] { return events >= 100; });
  s.as_client(end_watch);
}

void watches_outlive_a_merge(Stage& s) {
  for (int round = 0; round < 3 && s.going(); ++round) {
    const uint64_t right = s.split("watched/1");
    s.settle_partitions();
    s.withhold_answers();
    s.run(Duration::millis(300));
    s.wish_until("merge " + std::to_string(right), [&] { return s.life(right).absorbed; });
    s.run(Duration::millis(static_cast<int64_t>(s.random().below(500))));
    for (size_t node = 0; node < s.nodes(); ++node) s.crash(node);
    s.heal();
    for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
    s.writes_go_on("after the power loss");
    s.run(Duration::seconds(4));
  }
  s.must("no watch ends as compacted", s.probe("sim_watch_compacted") == 0);
}

void watch_of_a_key_begins_alone(Stage& s) {
  s.settle(kMeta);
  const uint64_t right = s.split("alone/b");
  s.place(s.owner("alone/a"), {0, 1, 2});
  s.place(right, {3, 4});
  s.crash(4);
  s.run(Duration::seconds(10));
  std::unique_ptr<client::Client> client;
  std::optional<client::Watch> watch;
  bool has_begun = false;
  s.as_client([&](Host& host) {
    client = client::Client::create(host, {.endpoints = {s.address(0)}, .entity = 1ULL << 40});
    watch.emplace(
        *client, "alone/a", client::WatchOptions(),
        [&](const std::vector<client::Event>&, const std::string&) { has_begun = true; },
        [](const Error&) {});
  });
  s.must("the watch begins", [&] { return has_begun; });
  s.as_client([&](Host&) {
    watch.reset();
    client.reset();
  });
}

constexpr Scenario kAwayScenarios[] = {
    {"watch-one-key", "the watch of one key begins while another partition has no majority",
     "nodes=5,repartitions=on,rate=5", "", watch_of_a_key_begins_alone},
    {"watch-power-loss", "power fails everywhere just after a merge of watched keys",
     "repartitions=on,watches=800,event-bytes=67108864", "", watches_outlive_a_merge},
    {"watch-restarts", "watches outlive a rolling restart, and a stop or a power loss of all nodes",
     "watches=800,event-bytes=67108864,flush-interval=500ms", "", watches_outlive_restarts, false,
     "stored_events_are_loaded"},
    {"watch-gaps",
     "watches go on although every replica has a gap in its events, and one node is down",
     "watches=400,event-bytes=67108864,log-keep-bytes=0,log-keep-entries=20,flush-interval=500ms",
     "", watches_cross_gaps},
    {"watch-silent-node",
     "a watch waits for the only node with its events, which is connected and does not answer",
     "event-bytes=67108864,log-keep-bytes=0,log-keep-entries=20,flush-interval=500ms", "",
     watch_awaits_a_silent_node},
    {"member-long-absence", "a node is away for minutes: it is still a member, and catches up",
     "rate=50,log-keep-bytes=0,log-keep-entries=100,flush-interval=1s", "drift", away_for_long},
    {"failover-hung-loop", "one event loop hangs: other nodes lead its partitions",
     "groups=2,loops=2,loops-vary=off,quiesce=soon,sign-of-life-timeouts=2,quiet-probe-timeouts=5",
     "drift", wedged_group},
};

}  // namespace

std::span<const Scenario> away_scenarios() {
  return kAwayScenarios;
}

}  // namespace kahuna::sim
