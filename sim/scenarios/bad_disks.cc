// Clients go on while disks are full, hung or slow. Their Redis connections stay with one node.
#include <algorithm>
#include <string>

#include "kahuna/client/watch.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

constexpr Duration kDiskHang = Duration::seconds(25);

std::string reply_at(Stage& s, size_t node, const std::string& command) {
  const RedisConnection::Replies replies = RedisConnection(s, node).call({command});
  return replies.empty() ? "-lost" : replies.front();
}

void must_serve_at(Stage& s, size_t node) {
  const std::string value = std::to_string(s.random().next());
  for (const auto& [command, expected] : std::vector<std::pair<std::string, std::string>>{
           {"MSET d/a 1 d/z " + value + " other 3", "OK"},
           {"GET d/z", value},
           {"DEL d/a", "1"},
           {"KEYS d/*", "d/z"}}) {
    const std::string reply = reply_at(s, node, command);
    s.must(command + " succeeds: " + reply, reply == expected);
  }
}

void must_give_way(Stage& s, size_t node) {
  s.must(
      "other nodes lead", [&] { return s.leader_but(node) && s.leader_but(node, kMeta); },
      Duration::seconds(5));
}

void one_disk_is_full(Stage& s) {
  const size_t node = s.settle();
  s.lead_all(node);
  s.disk(node).fill(true);
  must_give_way(s, node);
  must_serve_at(s, node);
  s.hand_over(1, node);
  s.must("it gets no leader", !s.happens([&] { return s.leads(node); }, Duration::seconds(2)));
  s.crash(node);
  s.disk(node).fill(true);
  s.start(node);
  s.must("it starts without a free byte", [&] { return s.hosts(node); }, Duration::seconds(10));
  s.settle();
  must_serve_at(s, node);
  s.disk(node).fill(false);
  s.lead_all(node);
}

void one_disk_hangs(Stage& s) {
  const size_t node = s.settle(), other = s.others(node)[0];
  s.lead_all(node);
  must_serve_at(s, node);
  OwnClients clients(s, {node});
  const auto event = clients.start(0, [](Suspend suspend, Host&, client::Client& client) {
    bool has_event = false;
    const client::Watch watch(
        client, "watched", {},
        [&, wake = suspend.waker()](const std::vector<client::Event>& events,
                                    const std::string&) mutable {
          if (!events.empty() && !std::exchange(has_event, true)) wake();
        },
        [](const Error&) {});
    while (!has_event) suspend.park();
    return Result<std::string>();
  });
  s.run(Duration::seconds(1));
  const TrueTime end = s.now() + kDiskHang;
  const uint64_t kind = s.random().below(3);
  kind == 0 ? s.disk(node).stall_until(end) : s.disk(node).stall_workers_until(end);
  if (kind == 2) s.hold("engine_read_misses_the_cache", node);
  must_give_way(s, node);
  s.must("a write succeeds", reply_at(s, other, "SET watched 1") == "OK");
  s.must("the watch reports it", clients.succeeds(event, Duration::seconds(2)));
  must_serve_at(s, node);
  s.split("d/m");
  s.run(Duration::seconds(3));
  must_serve_at(s, node);
  s.prove("the disk still hangs", s.now() < end);
  s.stop_clients();
  s.run(end - s.now());
}

// The disks differ in size, so the leader may have room when the others have none.
void all_disks_are_full(Stage& s) {
  const size_t node = s.settle();
  for (size_t each = 0; each < s.nodes(); ++each) {
    s.crash(each);
    s.disk(each).profile().capacity_bytes = uint64_t{each == node ? 64U : 4U} << 20;
    s.start(each);
  }
  s.settle();
  const auto put = [&](size_t number) {
    std::string value(16'000, ' ');
    std::ranges::generate(value, [&] { return static_cast<char>('0' + s.random().below(64)); });
    return reply_at(s, node, "SET junk/" + std::to_string(number) + " " + value);
  };
  size_t keys = 0;
  for (int refusals = 0; refusals < 3 && keys < 1000 && s.going(); s.run(Duration::millis(20)))
    put(keys) == "OK" ? (++keys, refusals = 0) : ++refusals;
  s.must("writes are refused", put(keys).contains("is full"));
  s.must("a listing succeeds", reply_at(s, node, "DBSIZE") == std::to_string(keys));
  s.must("a deletion succeeds", reply_at(s, node, "DEL junk/0 junk/1") == "2");
  s.must("all keys are deleted", reply_at(s, node, "FLUSHDB") == "OK");
  const TrueTime end = s.now() + Duration::seconds(60);
  size_t again = 0;
  for (; again < keys / 2 && s.now() < end && s.going(); s.run(Duration::millis(20)))
    again += put(again) == "OK" ? 1 : 0;
  s.must("the room comes back", again == keys / 2);
  for (size_t each = 0; each < s.nodes(); ++each)
    s.disk(each).profile().capacity_bytes = DiskProfile().capacity_bytes;
}

// A transaction or a new leader needs a timestamp, and meta's writes may outlast the clock's window.
void must_write_within(Stage& s, size_t node, Duration limit) {
  OwnClients clients(s, {node});
  const auto written = clients.start(0, [limit](Suspend suspend, Host&, client::Client& client) {
    const auto reply = await<Result<client::WriteReply>>(suspend, [&](auto done) {
      client.set("throttled", "1", {.timeout = limit}, std::move(done));
    });
    return reply ? Result<std::string>() : fail(reply.error());
  });
  s.must("a write succeeds", clients.succeeds(written, limit));
}

void all_disks_are_throttled(Stage& s) {
  for (const int64_t ms : {300, 1000, 4000}) {
    const Duration sync = Duration::millis(ms);
    s.lead_all(s.settle());
    const uint64_t term = s.term(s.settle());
    for (size_t node = 0; node < s.nodes(); ++node)
      s.disk(node).throttle_until(s.now() + sync * 200, sync);
    s.run(sync * 30);
    const size_t old = s.leader().value_or(0);
    s.must("leadership moves once at most", s.leads(old) && s.term(old) <= term + 1);
    s.crash(old, CrashKind::kProcess);
    s.must(
        "the others elect leaders", [&] { return s.leader() && s.leader(kMeta); },
        sync * 8 + Duration::seconds(3));
    must_write_within(s, s.others(old)[0], sync * 30);
    for (size_t node = 0; node < s.nodes(); ++node) s.disk(node).throttle_until({}, {});
    s.start(old);
  }
}

void compactions_are_late(Stage& s) {
  s.settle();
  for (int round = 0; round < 2; ++round) {
    s.must_hit("RocksDB refuses a flush", "engine_refused_a_flush");
    const uint64_t last = s.last(s.leader().value_or(0));
    for (size_t node = 0; node < s.nodes(); ++node)
      s.must("a later flush releases the log",
             [&] { return s.status(node).base.index.value() > last; });
  }
}

constexpr Scenario kBadDiskScenarios[] = {
    {"disk-full-one",
     "one disk fills: its node gives up its leaders, starts again, and serves requests",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,segment-bytes=1048576,"
     "loops=1,loops-vary=off",
     "", one_disk_is_full},
    {"disk-hung",
     "one journal or store hangs: its node serves watches and requests, also after a split",
     "protocol=redis,rate=30,bursts=off,sessions-spare=0,disk.kind=fast,repartitions=on,save-"
     "entries=1,"
     "engine=rocks,unsaved-factor=1,slow-disk-after-ms=500",
     "", one_disk_hangs},
    {"disk-full-deletes",
     "keys fill a majority of the disks: deletions succeed, and the room comes back",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,engine=rocks,loops=1,loops-vary=off,"
     "value-bytes-max=16000,segment-bytes=131072,flush-bytes=100000,retention=2s,"
     "event-bytes=100000,operation-records-max=65536,records=0,contention=0",
     "", all_disks_are_full},
    {"disk-throttled-all",
     "every sync takes up to 4 s: leadership stays, and writes resume after a crash",
     "rate=10,sessions-spare=0,disk.kind=fast,journal-pending-bytes=67108864,segment-bytes=4194304,"
     "slow-disk-after-ms=500,slow-disk-pause-ms=10000,operation-records-max=65536",
     "", all_disks_are_throttled},
    {"disk-late-compaction", "compactions lag until RocksDB refuses flushes: the nodes go on",
     "engine=rocks,compactions-lag=on,compaction-lag=2s,flushes-take-time=on,flush-takes=100ms,"
     "flush-interval=200ms,save-entries=1,rate=50",
     "", compactions_are_late},
};

}  // namespace

std::span<const Scenario> bad_disk_scenarios() {
  return kBadDiskScenarios;
}

}  // namespace kahuna::sim
