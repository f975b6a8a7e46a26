// Scenarios of a bulk load beside a client that takes locks.
#include <fmt/core.h>

#include <array>
#include <memory>
#include <string>

#include "kahuna/client/locks.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

constexpr size_t kLockClient = 0, kFloodClient = 1;

struct Flood {
  size_t callers = 0, value_bytes = 0;
  Duration timeout;
  size_t first_client = kFloodClient, clients = 1;
  bool is_over = false;
  uint64_t done = 0, refused = 0, unknown = 0;

  void count(const Result<client::WriteReply>& written) {
    if (written) {
      ++done;
    } else {
      ++(written.error().code == ErrorCode::kUnknown ? unknown : refused);
    }
  }
};

// Each caller writes one value after the other.
void begin_flood(OwnClients& clients, const std::shared_ptr<Flood>& flood) {
  for (size_t caller = 0; caller < flood->callers; ++caller)
    clients.start(flood->first_client + (caller % flood->clients),
                  [flood, caller](Suspend s, Host&, client::Client& client) {
                    const std::string value(flood->value_bytes, 'v');
                    while (!flood->is_over) {
                      const auto written = await<Result<client::WriteReply>>(s, [&](auto done) {
                        client.set(fmt::format("flood/{}", caller % 8), value,
                                   {.timeout = flood->timeout}, std::move(done));
                      });
                      flood->count(written);
                    }
                    return Result<std::string>("");
                  });
}

Result<client::Grant> take_lock(Suspend s, client::Client& client, std::string_view name) {
  return await<Result<client::Grant>>(s, [&](auto done) {
    client::acquire_lock(client, name, {.owner = "owner"}, std::move(done));
  });
}

// The mean time of a lock and its release.
Duration time_of_locks(Stage& stage, OwnClients& clients, Duration pause = {}) {
  constexpr int kRounds = 20;
  const TrueTime began = stage.now();
  const auto locks =
      clients.start(kLockClient, [pause](Suspend s, Host& host, client::Client& client) {
        for (int round = 0; round < kRounds; ++round) {
          const Result<client::Grant> grant = take_lock(s, client, "lock");
          const auto released = await<Result<bool>>(
              s, [&](auto done) { client::unlock(client, "lock", "owner", std::move(done)); });
          if (!grant || !released)
            return Result<std::string>(fail(ErrorCode::kTimeout, "a failure"));
          if (pause > Duration()) s.sleep_until(host.clock->now() + pause);
        }
        return Result<std::string>("");
      });
  stage.must("the other client's requests succeed", clients.succeeds(locks));
  return ((stage.now() - began) / kRounds) - pause;
}

template <size_t kCallers, size_t kValueBytes>
void writes_leave_room_for_locks(Stage& s) {
  const size_t leader = s.settle();
  OwnClients clients(s, {leader, leader});
  time_of_locks(s, clients);
  const Duration alone = time_of_locks(s, clients);
  const auto flood = std::make_shared<Flood>(
      Flood{.callers = kCallers, .value_bytes = kValueBytes, .timeout = Duration::seconds(10)});
  begin_flood(clients, flood);
  s.until("the flood is under way", [&] { return flood->done >= flood->callers; });
  s.run(Duration::seconds(2));  // the node forgets the client of the locks, and its window grows
  const uint64_t before = flood->done;
  const Duration beside = time_of_locks(s, clients);
  flood->is_over = true;
  s.measured(fmt::format("a lock takes {} us alone, and {} us beside {} writes", alone.micros(),
                         beside.micros(), flood->done - before));
  s.must("a lock takes at most 10 times as long", beside <= alone * 10);
  s.must("the flood goes on meanwhile", flood->done > before);
}

// The client of the locks shares the pool's host, and differs only by its pauses.
void a_pool_leaves_room_for_locks(Stage& s) {
  constexpr size_t kPool = 250;
  constexpr Duration kPause = Duration::millis(300);
  OwnClients clients(s, std::vector(1 + kPool, s.settle()));
  time_of_locks(s, clients);
  const Duration alone = time_of_locks(s, clients, kPause);
  const auto flood = std::make_shared<Flood>(Flood{
      .callers = kPool, .value_bytes = 10'000, .timeout = Duration::seconds(10), .clients = kPool});
  begin_flood(clients, flood);
  s.until("the flood is under way", [&] { return flood->done >= 3 * kPool; });
  const Duration beside = time_of_locks(s, clients, kPause);
  flood->is_over = true;
  s.measured(fmt::format("a lock takes {} us alone, and {} us beside the pool", alone.micros(),
                         beside.micros()));
  s.must("a lock takes at most 5 times as long", beside <= alone * 5);
  s.must("no write of the pool fails", flood->refused + flood->unknown == 0);
}

// The second client is too busy to be sparse, and its timeout is less than two latencies of the
// large window.
void writes_leave_room_for_short_timeouts(Stage& s) {
  const size_t leader = s.settle();
  OwnClients clients(s, {leader, leader});
  const auto flood = std::make_shared<Flood>(
      Flood{.callers = 2'000, .value_bytes = 1'000, .timeout = Duration::seconds(10)});
  const auto hurried = std::make_shared<Flood>(Flood{
      .callers = 32, .value_bytes = 100, .timeout = Duration::millis(150), .first_client = 0});
  begin_flood(clients, flood);
  s.run(Duration::seconds(2));
  begin_flood(clients, hurried);
  s.run(Duration::millis(500));
  const uint64_t flood_before = flood->done;
  hurried->done = hurried->refused = hurried->unknown = 0;
  s.run(Duration::seconds(2));
  flood->is_over = hurried->is_over = true;
  s.measured(fmt::format("with a short timeout {} done, {} refused, {} unknown, beside {} writes",
                         hurried->done, hurried->refused, hurried->unknown,
                         flood->done - flood_before));
  s.must("the writes with a short timeout succeed",
         hurried->done > 0 && hurried->refused + hurried->unknown == 0);
  s.must("the flood goes on meanwhile", flood->done > flood_before);
}

void a_flooding_client_keeps_its_lock(Stage& s) {
  const size_t leader = s.settle();
  OwnClients clients(s, {leader, leader});
  const auto taken = clients.start(kFloodClient, [](Suspend in, Host&, client::Client& client) {
    const Result<client::Grant> grant = take_lock(in, client, "held");
    return grant ? Result<std::string>("") : fail(grant.error());
  });
  s.prove("the lock is taken", clients.succeeds(taken));
  // The backlog lasts longer than the timeouts of the writes and of the renewals.
  const auto flood = std::make_shared<Flood>(
      Flood{.callers = 150, .value_bytes = 100'000, .timeout = Duration::seconds(1)});
  begin_flood(clients, flood);
  s.until("the node refuses a part of the flood", [&] { return flood->refused > 0; });
  const auto renewed = clients.start(kFloodClient, [](Suspend in, Host& host, auto& client) {
    Duration longest;
    for (int round = 0; round < 5; ++round) {
      const Time began = host.clock->now();
      const auto grant = await<Result<client::Grant>>(in, [&](auto done) {
        client::renew_lock(client, "held", "owner", client::kLockTtl, std::move(done));
      });
      if (!grant || !grant->granted) return Result<std::string>(fail(ErrorCode::kTimeout, "lost"));
      longest = std::max(longest, host.clock->now() - began);
    }
    return Result<std::string>(std::to_string(longest.millis()));
  });
  const bool is_held = clients.succeeds(renewed);
  flood->is_over = true;
  s.must("each renewal succeeds", is_held);
  if (!is_held) return;
  s.measured(fmt::format("the longest renewal takes {} ms; writes: {} done, {} refused, {} unknown",
                         ***renewed, flood->done, flood->refused, flood->unknown));
  s.must("no renewal waits behind the backlog", std::stoi(***renewed) < 500);
  s.must("no write ends unknown", flood->unknown == 0);
}

void replies_stay_within_their_share(Stage& s) {
  const size_t leader = s.settle();
  OwnClients clients(s, {leader, leader});
  const auto flood = std::make_shared<Flood>(
      Flood{.callers = 32, .value_bytes = 8, .timeout = Duration::seconds(10)});
  begin_flood(clients, flood);
  s.run(Duration::seconds(25));
  const uint64_t before = flood->done;
  s.run(Duration::seconds(18));
  // The share holds 16,000 replies, and each stays for 16 to 18 s.
  const uint64_t recent = flood->done - before;
  const Duration beside = time_of_locks(s, clients);
  flood->is_over = true;
  s.measured(fmt::format("{} writes in 18 s; a lock takes {} us", recent, beside.micros()));
  s.must("the flood is slowed to the share", recent <= 16'000);
  s.must("old replies make room for it", recent >= 6'000);
  s.must("none of its writes fails", flood->refused + flood->unknown == 0);
}

// Offers `per_second` writes for that time, whether or not the earlier ones have ended.
void offer(Stage& stage, OwnClients& clients, const std::shared_ptr<Flood>& flood,
           int64_t per_second, Duration time) {
  const auto offered = clients.start(kFloodClient, [=](Suspend s, Host& host, auto& client) {
    const std::string value(flood->value_bytes, 'v');
    const Time began = host.clock->now();
    for (int64_t i = 0; i < per_second * time.millis() / 1000; ++i) {
      s.sleep_until(began + (Duration::seconds(i) / per_second));
      client.set(fmt::format("flood/{}", i % 8), value, {.timeout = flood->timeout},
                 [flood](const Result<client::WriteReply>& written) { flood->count(written); });
    }
    return Result<std::string>("");
  });
  stage.prove("all writes are offered", clients.succeeds(offered));
}

template <size_t kCallers, size_t kValueBytes>
void overload_leaves_no_outcome_unknown(Stage& s) {
  constexpr int64_t kSeconds = 2;
  const Flood shape{
      .callers = kCallers, .value_bytes = kValueBytes, .timeout = Duration::seconds(1)};
  const size_t leader = s.settle();
  OwnClients clients(s, {leader, leader});
  const auto peak = std::make_shared<Flood>(shape), overload = std::make_shared<Flood>(shape);
  begin_flood(clients, peak);
  s.run(Duration::seconds(kSeconds));
  peak->is_over = true;
  const uint64_t at_peak = peak->done;
  s.run(shape.timeout);
  offer(s, clients, overload, 3 * static_cast<int64_t>(at_peak) / kSeconds,
        Duration::seconds(kSeconds));
  const uint64_t beyond_peak = overload->done;
  s.run(shape.timeout);
  s.measured(
      fmt::format("{} writes at the peak; at three times its rate {}, {} refused, {} unknown",
                  at_peak, beyond_peak, overload->refused, overload->unknown));
  s.prove("the cluster is overloaded", overload->refused > 0);
  s.must("three quarters of the peak succeed", 4 * beyond_peak >= 3 * at_peak);
  s.must("no outcome is unknown", overload->unknown == 0);
}

// The old disk is the bottleneck, and no lowered limit refuses the flood.
constexpr std::string_view kSharedCluster =
    "nodes=3,groups=1,rate=0,loops=1,loops-vary=off,engine=memory,small-window=off,"
    "sessions-spare=0,requests-max=65536,disk.kind=old,disk.tail_per_million=0,"
    "slow-disk-after-ms=0,value-bytes-max=200000,net.ns_per_kib=800,net.window_bytes=4194304,"
    "append-bytes-max=262144,inflight-bytes-max=4194304,journal-pending-bytes=67108864,"
    "log-bytes-max=1073741824,operation-records-max=65536,request-timeout-ms=10000,"
    "request-memory-bytes=536870912,raft-pace-percent=100,timeouts-vary=off";
// Each new segment costs syncs, so their size sets the disk's bandwidth, and the lock's time with it.
constexpr std::string_view kPoolCluster =
    "nodes=3,groups=1,rate=0,loops=1,loops-vary=off,engine=memory,small-window=off,"
    "sessions-spare=0,requests-max=65536,disk.kind=old,disk.tail_per_million=0,"
    "slow-disk-after-ms=0,net.ns_per_kib=800,net.window_bytes=4194304,value-bytes-max=200000,"
    "append-bytes-max=262144,inflight-bytes-max=4194304,journal-pending-bytes=67108864,"
    "log-bytes-max=1073741824,operation-records-max=65536,request-timeout-ms=10000,"
    "request-memory-bytes=536870912,raft-pace-percent=100,timeouts-vary=off,segment-bytes=2097152";
constexpr std::string_view kSlowDiskCluster =
    "nodes=3,groups=1,rate=0,loops=1,loops-vary=off,engine=memory,small-window=off,"
    "sessions-spare=0,requests-max=65536,in-flight-max=65536,disk.kind=ordinary,"
    "disk.ns_per_kib=128000,disk.tail_per_million=0,flushes-take-time=off,"
    "slow-disk-after-ms=0,net.ns_per_kib=800,net.window_bytes=4194304,value-bytes-max=500000,"
    "append-bytes-max=262144,inflight-bytes-max=4194304,journal-pending-bytes=67108864,"
    "log-bytes-max=1073741824,operation-records-max=65536,request-timeout-ms=10000,"
    "request-memory-bytes=536870912,raft-pace-percent=100,timeouts-vary=off,segment-bytes=2097152";

constexpr std::array kSharingScenarios{
    Scenario{"share-large-writes", "a lock stays quick beside a flood of large values",
             kSharedCluster, "", writes_leave_room_for_locks<64, 100'000>},
    Scenario{"share-slow-disk-large", "the same on a disk of 8 MB/s", kSlowDiskCluster, "",
             writes_leave_room_for_locks<16, 500'000>},
    Scenario{"share-slow-disk-small", "the same with small values", kSlowDiskCluster, "",
             writes_leave_room_for_locks<2'000, 1'000>},
    Scenario{"share-pool", "a lock stays quick beside many connections with one write each",
             kPoolCluster, "", a_pool_leaves_room_for_locks},
    Scenario{"share-short-timeout", "a busy client with a short timeout is served beside a flood",
             kSlowDiskCluster, "", writes_leave_room_for_short_timeouts},
    Scenario{"share-own-flood", "renewals overtake the backlog of their own connection",
             kSharedCluster, "", a_flooding_client_keeps_its_lock},
    Scenario{"share-overload", "three times the peak rate leaves no outcome unknown",
             kSlowDiskCluster, "", overload_leaves_no_outcome_unknown<1'000, 1'000>},
    Scenario{"share-overload-large", "the same with large values", kSlowDiskCluster, "",
             overload_leaves_no_outcome_unknown<8, 200'000>},
    Scenario{"share-replies", "a flood of small writes is slowed to the memory for replies",
             "nodes=3,groups=1,rate=0,loops=1,loops-vary=off,engine=memory,small-window=off,"
             "sessions-spare=0,requests-max=65536,disk.kind=fast,disk.tail_per_million=0,"
             "journal-pending-bytes=67108864,log-bytes-max=1073741824,operation-records-max=65536,"
             "request-timeout-ms=10000,reply-bytes=1152000",
             "", replies_stay_within_their_share}};

}  // namespace

std::span<const Scenario> sharing_scenarios() {
  return kSharingScenarios;
}

}  // namespace kahuna::sim
