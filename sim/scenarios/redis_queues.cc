// Scenarios in which Redis clients write the same keys, and meet in the queues of leaders.
#include <algorithm>
#include <deque>
#include <memory>
#include <set>
#include <string>

#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

using Replies = RedisConnection::Replies;

// Each pipeline adds 1 to the same counters, so its replies are equal, and no other one has them.
void conflicting_pipelines(Stage& s) {
  constexpr size_t kRounds = 30, kCounters = 12, kNodes = 3;
  s.settle();
  std::deque<RedisConnection> clients;
  for (size_t node = 0; node < kNodes; ++node) clients.emplace_back(s, node);
  for (size_t round = 0; round < kRounds && s.going(); ++round) {
    std::vector<std::string> commands;
    for (size_t i = 0; i < kCounters; ++i)
      commands.push_back("INCR shared" + std::to_string(round * kCounters + i));
    const auto all = std::make_shared<std::vector<RedisConnection::Replies>>();
    s.as_client([&](Host&) {
      for (RedisConnection& client : clients)
        client.send(commands,
                    [all](RedisConnection::Replies its) { all->push_back(std::move(its)); });
    });
    s.must("the pipelines are answered", [&] { return all->size() == kNodes; });
    s.prove("no pipeline has failed", std::ranges::none_of(*all, [](const auto& its) {
              return its.empty() || its.back().starts_with('-');
            }));
    std::ranges::sort(*all);
    for (size_t i = 0; i < all->size(); ++i)
      s.must("each pipeline takes effect once",
             (*all)[i] == RedisConnection::Replies(kCounters, std::to_string(i + 1)));
  }
  s.prove("pipelines have joined the common queue",
          s.probe("redis_pipeline_joins_the_common_queue") > 0);
}

// The replies of each pipeline are too long for a receipt.
void leader_of_the_common_queue_dies(Stage& s) {
  constexpr size_t kKeys = 8;
  s.settle();
  s.lead_all(0);
  RedisConnection client(s, 1);
  const std::string old(100, 'o');
  std::vector<std::string> commands;
  for (size_t i = 0; i < kKeys; ++i) {
    must_answer(s, client, {"SET swapped" + std::to_string(i) + " " + old}, "OK");
    commands.push_back("GETSET swapped" + std::to_string(i) + " new");
  }
  s.hold("redis_pipelines_seem_to_conflict", 1);
  const uint64_t before = s.last(0);
  const auto replies = std::make_shared<Replies>();
  s.as_client(
      [&](Host&) { client.send(commands, [replies](Replies all) { *replies = std::move(all); }); });
  s.until("the followers have the commit", [&] { return std::min(s.last(1), s.last(2)) > before; });
  s.crash(0, CrashKind::kProcess);
  s.must("the pipeline is answered", [&] { return !replies->empty(); });
  s.hold("redis_pipelines_seem_to_conflict", 1, false);
  s.start(0);
  s.must("it gets the replies of its first run", *replies == Replies(kKeys, old));
}

// The script begins in the queue of its key's leader.
void script_outgrows_its_queue(Stage& s) {
  s.settle();
  RedisConnection writer(s, 0), reader(s, 1);
  must_answer(s, writer,
              {R"(EVAL "local s = ('x'):rep(1100000) redis.call('set', 'text', s) )"
               R"(return redis.call('rpush', KEYS[1], s) " 1 jobs)"},
              "1");
  s.must("the leader has returned it", s.probe("redis_unit_returns_to_its_node") > 0);
  must_answer(s, reader, {"SETRANGE text 16383 ab"}, "1100000");
  must_answer(s, writer, {"GETRANGE text 16382 16385", "RPUSH jobs last"}, "xabx | 2");
  s.must("the element is whole",
         reader.call({"LPOP jobs"}) == Replies{std::string(1'100'000, 'x')});
}

// The client's node cannot know whether the first leader has run the script.
void leader_of_a_large_script_dies(Stage& s) {
  s.settle();
  s.lead_all(0);
  s.set_latency(Duration::millis(2), 0);
  RedisConnection client(s, 1);
  must_answer(s, client, {"RPUSH jobs first"}, "1");
  const uint64_t returned = s.probe("redis_unit_returns_to_its_node");
  s.crash(0, CrashKind::kPower);
  must_answer(s, client,
              {R"(EVAL "local s = ('x'):rep(1100000) redis.call('set', 'text', s) )"
               R"(return redis.call('rpush', KEYS[1], s) " 1 jobs)"},
              "2");
  s.must("the next leader has returned it", s.probe("redis_unit_returns_to_its_node") > returned);
  s.prove("it has run with its receipt", s.probe("redis_unit_returns_with_its_receipt") > 0);
  s.start(0);
  must_answer(s, client, {"LLEN jobs"}, "2");
}

// The script's first key has an intent, and its last one only a reservation.
void writers_wait_for_a_large_commit(Stage& s) {
  constexpr Duration kUnitTimeout = Duration::millis(2250);  // at the leader
  s.settle();
  s.lead_all(0);
  s.set_latency(Duration::millis(2), 0);
  RedisConnection large(s, 0);
  std::deque<RedisConnection> writers;
  while (writers.size() < 12) writers.emplace_back(s, 1);
  s.hold("prepared_piece_is_short", 0);
  const uint64_t pieces = s.probe("piece_is_prepared");
  const auto ended =
      send_command(s, large,
                   R"(EVAL "for i = 1, 4200 do redis.call('set', 'big/k' .. i, 1) end )"
                   R"(redis.call('zadd', 'big/a', 0, 0) redis.call('zadd', 'big/z', 0, 0) " 0)");
  s.until("it has intents", [&] { return s.probe("piece_is_prepared") > pieces + 10; });
  const auto replies = std::make_shared<Replies>();
  const auto timeouts = std::make_shared<std::set<Duration>>();
  for (size_t i = 0; i < writers.size(); ++i) {
    const auto on_reply = [&s, i, replies, timeouts, sent = s.now()](Replies all) {
      replies->push_back(all.empty() ? "" : all[0]);
      if (i % 2 == 0 && replies->back().starts_with('-')) timeouts->insert(s.now() - sent);
    };
    s.as_client([&](Host&) {
      writers[i].send({i % 2 == 0 ? "ZADD big/a 1 1" : "ZADD big/z 1 1"}, on_reply);
    });
    s.run(Duration::millis(73));
  }
  s.must("the writers are answered", [&] { return replies->size() == writers.size(); });
  s.hold("prepared_piece_is_short", 0, false);
  for (const std::string& reply : *replies)
    s.must("a writer succeeds or may try again: " + reply,
           !reply.starts_with('-') || reply.starts_with("-TRYAGAIN"));
  s.prove("a writer has waited in vain", !timeouts->empty());
  s.must("no writer waits at an intent until the deadline of a later one",
         timeouts->empty() || *timeouts->rbegin() < kUnitTimeout + Duration::millis(50));
  s.must("the script ends", [&] { return !ended->empty(); });
}

// Each client writes a key of its own, and then a common counter, as the workers of a job queue do.
class Workers {
 public:
  Workers(Stage& s, size_t count) : s_(s) {
    s.settle();
    for (uint64_t group = 1; group <= 4; ++group) s.lead(group % 3, group);
    while (clients_.size() < count) clients_.emplace_back(s, 0);
  }

  void start(size_t client, size_t rounds) {
    expected_ += rounds;
    s_.as_client([&](Host&) { send(client, rounds); });
  }
  void must_all_commit() {
    s_.must("the transactions are answered", [&] { return counts_.size() == expected_; });
    for (const std::string& count : counts_)
      s_.must("no transaction times out: " + count, !count.starts_with('-'));
    for (size_t count = 1; count <= expected_; ++count)
      s_.must("each one takes effect once", counts_.contains("1 " + std::to_string(count)));
  }

 private:
  // A unit with a hash begins at that key's leader, and one of strings on the client's node.
  void send(size_t client, size_t rounds) {
    const std::string own = "worker" + std::to_string(++sent_);
    clients_[client].send(
        {"MULTI", client % 2 == 0 ? "HSET " + own + " a 1" : "INCR " + own, "INCR all", "EXEC"},
        [this, client, rounds](const Replies& replies) {
          counts_.insert(replies.empty() ? "-closed" : replies.back());
          if (rounds > 1) send(client, rounds - 1);
        });
  }

  Stage& s_;
  std::deque<RedisConnection> clients_;
  std::multiset<std::string> counts_;
  size_t expected_ = 0, sent_ = 0;
};

void burst_on_one_key(Stage& s) {
  constexpr size_t kClients = 60;
  Workers workers(s, kClients);
  s.set_latency(Duration::millis(10), 0);
  for (size_t client = 0; client < kClients; ++client) workers.start(client, 1);
  workers.must_all_commit();
}

// A batch takes longer than Runner::kStallMin.
void slow_batches(Stage& s) {
  constexpr size_t kClients = 30, kRounds = 15;
  Workers workers(s, kClients);
  for (size_t client = 0; client < kClients; ++client) workers.start(client, 1);
  workers.must_all_commit();
  s.set_latency(Duration::millis(45), 0);
  const TrueTime began = s.now();
  for (size_t client = 0; client < kClients; ++client) {
    workers.start(client, kRounds);
    s.run(Duration::millis(70));
  }
  workers.must_all_commit();
  const Duration round = (s.now() - began) / kRounds;
  s.prove("the batches are slow", round > Duration::millis(600));
  s.must("a transaction waits for about one other batch", round < Duration::millis(1700));
}

constexpr std::string_view kDistant =
    "groups=4,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"
    "slow-disk-after-ms=0,timeouts-vary=off,net.ns_per_kib=800,net.window_bytes=4194304,"
    "append-bytes-max=262144,retention=100s,operation-records-max=65536,value-bytes-max=200000";

constexpr Scenario kScenarios[] = {
    {"redis-common-queue", "R-1-writes", "the pipelines of three nodes write the same keys",
     "groups=4,protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,slow-disk-after-ms=0", "",
     conflicting_pipelines},
    {"redis-queue-failover", "R-10-queue",
     "the leader of the pipelines' common queue dies during a commit",
     "groups=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast", "",
     leader_of_the_common_queue_dies},
    {"redis-large-values", "R-10-large", "a script writes a string and an element above 1 MiB",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,value-bytes-max=1048576", "",
     script_outgrows_its_queue},
    {"redis-large-failover", "R-10-returned",
     "the leader changes under a script that is too large for a queue",
     "groups=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"
     "slow-disk-after-ms=0,timeouts-vary=off,value-bytes-max=1048576,net.ns_per_kib=800,"
     "net.window_bytes=4194304,retention=100s,operation-records-max=65536",
     "", leader_of_a_large_script_dies},
    {"redis-large-waiters", "R-10-waiters", "writers of one key time out behind a large commit",
     "groups=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"
     "slow-disk-after-ms=0,timeouts-vary=off,value-bytes-max=200000,net.ns_per_kib=800,"
     "net.window_bytes=4194304,append-bytes-max=262144,retention=100s,loop-frame-bytes=33554432,"
     "operation-records-max=65536",
     "", writers_wait_for_a_large_commit},
    {"redis-burst", "R-10-burst", "60 transactions meet at a key that was idle", kDistant, "",
     burst_on_one_key},
    {"redis-slow-batches", "R-10-slow", "transactions keep sharing commits over slow links",
     kDistant, "", slow_batches},
};

}  // namespace

std::span<const Scenario> redis_queue_scenarios() {
  return kScenarios;
}

}  // namespace kahuna::sim
