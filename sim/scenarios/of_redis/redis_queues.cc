// Scenarios in which Redis clients write the same keys, and meet in the queues of leaders.
#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <set>
#include <string>

#include "kahuna/client/transactions.h"
#include "runtime/sync.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

using Replies = RedisConnection::Replies;

constexpr Duration kLeaderTimeout = Duration::millis(2500);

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
  const auto longest = std::make_shared<Duration>();
  for (size_t i = 0; i < writers.size(); ++i) {
    const auto on_reply = [&s, replies, longest, sent = s.now()](Replies all) {
      replies->push_back(all.empty() ? "-closed" : all[0]);
      *longest = std::max(*longest, s.now() - sent);
    };
    s.as_client([&](Host&) {
      writers[i].send({i % 2 == 0 ? "ZADD big/a 1 1" : "ZADD big/z 1 1"}, on_reply);
    });
    s.run(Duration::millis(73));
  }
  s.must("the writers are answered", [&] { return replies->size() == writers.size(); });
  s.hold("prepared_piece_is_short", 0, false);
  for (const std::string& reply : *replies)
    s.must("each writer succeeds: " + reply, !reply.starts_with('-'));
  s.prove("a writer has waited for several rounds", *longest > kLeaderTimeout);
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
  const TrueTime began = s.now();
  for (size_t client = 0; client < kClients; ++client) workers.start(client, 1);
  workers.must_all_commit();
  s.must("the transactions share commits", s.now() - began < kLeaderTimeout);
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

// The replies to pipelines of several connections.
class Collected {
 public:
  explicit Collected(Stage& s) : s_(s) {}

  void send(size_t node, const std::vector<std::string>& commands) {
    RedisConnection& client = clients_.emplace_back(s_, node);
    pipelines_.emplace_back(&client, commands);
  }
  // All begin at once.
  void start() {
    began_ = s_.now();
    s_.as_client([this](Host&) {
      for (const auto& [client, commands] : pipelines_)
        client->send(commands, [this](const Replies& all) {
          ++answered_;
          longest = s_.now() - began_;
          replies.insert(all.begin(), all.end());
          if (all.empty()) replies.insert("-closed");
        });
    });
  }
  void must_all_succeed() {
    s_.must("the commands are answered", [this] { return answered_ == pipelines_.size(); });
    for (const std::string& reply : replies)
      s_.must("no command fails: " + reply, !reply.starts_with('-'));
  }

  std::multiset<std::string> replies;
  Duration longest;

 private:
  Stage& s_;
  std::deque<RedisConnection> clients_;
  std::vector<std::pair<RedisConnection*, std::vector<std::string>>> pipelines_;
  TrueTime began_;
  size_t answered_ = 0;
};

// Each script takes a job, and follows a list of 24 keys from it, which no run can guess.
void busy_workers(Stage& s) {
  constexpr size_t kPipelines = 4, kDepth = 50, kSingles = 60;
  const std::string take =
      R"(EVAL "local id = redis.call('incr', KEYS[1]) local key = id .. ':1' while key do )"
      R"(key = redis.call('get', key) end redis.call('set', 'job' .. id, 1) return id" 1 next)";
  s.settle();
  for (uint64_t group = 1; group <= 4; ++group) s.lead(group % 3, group);
  RedisConnection writer(s, 0);
  for (size_t id = 1; id <= (kPipelines * kDepth) + kSingles; ++id) {
    std::string list = "MSET";
    for (int i = 1; i < 24; ++i) list += fmt::format(" {0}:{1} {0}:{2}", id, i, i + 1);
    must_answer(s, writer, {list}, "OK");
  }
  Collected workers(s);
  for (size_t i = 0; i < kPipelines + kSingles; ++i)
    workers.send(i % 3, std::vector(i < kPipelines ? kDepth : 1, take));
  s.set_latency(Duration::millis(2), 0);
  workers.start();
  workers.must_all_succeed();
  for (size_t id = 1; id <= (kPipelines * kDepth) + kSingles; ++id)
    s.must("each job is taken once", workers.replies.count(std::to_string(id)) == 1);
  s.prove("the queue was long", workers.longest > kLeaderTimeout);
}

// A native transaction holds its locks for several rounds.
void commands_behind_a_lock(Stage& s) {
  constexpr Duration kHold = Duration::seconds(8);
  s.settle();
  RedisConnection reader(s, 0);
  must_answer(s, reader, {"RPUSH list a b"}, "2");
  Collected waiting(s);
  const std::vector<std::string> pipelines[] = {
      {"INCR count"},
      {"INCR count", "INCR count"},
      {"MULTI", "INCR count", "SET other 1", "EXEC"},
      {"INCR a", "INCR b", "INCR c", "INCR d", "INCR e", "INCR count"},
      {R"(EVAL "return redis.call('incr', KEYS[1]) " 1 count)"},
      {"BLPOP list 0"},
      {"LPOP list"}};
  for (const auto& commands : pipelines) waiting.send(s.random().below(3), commands);
  s.set_latency(Duration::millis(2), 0);
  OwnClients native(s, {0});
  const auto held = native.start(
      0, [kHold](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
        txn::Attempt attempt(client, {.locks = true});
        for (const char* key : {"count", "list"}) RETURN_IF_ERROR(attempt.lock(fiber, key));
        fiber.sleep_until(host.clock->now() + kHold);
        attempt.give_up();
        return "";
      });
  s.run(Duration::millis(300));
  waiting.start();
  for (const char* command : {"INCRBY count 100", "RPUSH list gone", "MSET count 100 other 2"}) {
    RedisConnection gone(s, s.random().below(3));
    send_command(s, gone, command);
  }
  waiting.must_all_succeed();
  s.prove("the locks were held", native.succeeds(held) && waiting.longest > kHold / 2);
  s.run(Duration::seconds(1));
  must_answer(s, reader, {"GET count", "LLEN list"}, "6 | 0");
}

// Scripts queue at a key, and another client increments it in a loop of WATCH.
class WatchLoop {
 public:
  static constexpr size_t kScriptClients = 4;

  explicit WatchLoop(Stage& s) {
    s.settle();
    for (uint64_t group = 1; group <= 4; ++group) s.lead(group % 3, group);
    for (size_t i = 0; i < kScriptClients; ++i) scripts_.emplace_back(s, i % 3);
    for (size_t i = 0; i < 2; ++i) pool_.emplace_back(s, 1);
    s.set_latency(Duration::millis(2), 0);
    s.as_client([this](Host&) {
      for (RedisConnection& client : scripts_) run_script(client);
    });
  }

  // Each round takes another connection. An idle watcher stays silent once it has lost.
  void watch(size_t round = 0) {
    RedisConnection& client = pool_[round % 2];
    client.send({"WATCH stock", "GET stock"}, [this, &client, round](const Replies& read) {
      if (read.size() != 2 || is_stopped) return;
      if (is_idle && round % 2 == 1) return watch(round + 1);
      const std::string next = std::to_string(std::atoi(read[1].c_str()) + 1);
      client.send({"MULTI", "SET stock " + next, "EXEC"}, [this, round](const Replies& replies) {
        if (replies.empty()) return;
        if (replies.back() == "OK") ++by_watch;
        watch(round + 1);
      });
    });
  }

  size_t by_scripts = 0, by_watch = 0, errors = 0;
  bool is_idle = false, is_stopped = false;

 private:
  void run_script(RedisConnection& client) {
    client.send({R"(EVAL "redis.call('incr', KEYS[2]) return redis.call('incr', KEYS[1]) " )"
                 "2 stock orders"},
                [this, &client](const Replies& replies) {
                  ++(replies.empty() || replies[0].starts_with('-') ? errors : by_scripts);
                  if (!replies.empty() && !is_stopped) run_script(client);
                });
  }

  std::deque<RedisConnection> scripts_, pool_;
};

void watch_beside_scripts(Stage& s) {
  constexpr Duration kPhase = Duration::seconds(3);
  WatchLoop loop(s);
  s.run(kPhase);
  const size_t alone = loop.by_scripts;
  s.as_client([&](Host&) { loop.watch(); });
  s.run(kPhase);
  const size_t beside = loop.by_scripts - alone, won = loop.by_watch;
  s.must("the loop gets a tenth of a script client's share",
         won > 0 && won * WatchLoop::kScriptClients * 10 >= beside);
  loop.is_idle = true;
  s.run(kPhase);
  const size_t beside_idle = loop.by_scripts - alone - beside;
  s.measured("scripts: " + std::to_string(alone) + " alone, " + std::to_string(beside) +
             " beside " + std::to_string(won) + " of WATCH, " + std::to_string(beside_idle) +
             " beside an idle watcher");
  s.must("a watcher that does not write costs the scripts little", beside_idle * 3 >= alone * 2);
  loop.is_stopped = true;
  s.run(Duration::seconds(2));
  s.must("no script fails", loop.errors == 0);
  RedisConnection reader(s, 0);
  must_answer(s, reader, {"GET stock"}, std::to_string(loop.by_scripts + loop.by_watch));
}

// The pipelines of one loop share their transactions, and half of them name a lost partition.
void pipelines_beside_a_lost_partition(Stage& s) {
  s.settle(kMeta);
  const uint64_t lost = s.split("keys/m");
  s.place(s.owner("keys/a"), {0, 1, 2});
  s.place(lost, {3, 4});
  s.lead_among_replicas(0, kMeta);
  const auto pipeline = [](const std::string& name, const std::string& second) {
    std::vector<std::string> commands;
    for (int i = 0; i < 6; ++i)
      commands.push_back("APPEND keys/a" + name + std::to_string(i) + " x");
    commands.insert(commands.begin() + 1, second);
    return commands;
  };
  s.crash(4);
  s.run(Duration::seconds(3));
  for (const char* stranger : {"SET keys/z 1", "INCR keys/z", "GET keys/z"}) {
    Collected others(s), strangers(s);
    for (int i = 0; i < 3; ++i) {
      others.send(0,
                  pipeline("other" + std::to_string(i), "SET keys/b" + std::to_string(i) + " 1"));
      strangers.send(0, pipeline("stranger" + std::to_string(i), stranger));
    }
    strangers.start();
    others.start();
    others.must_all_succeed();
    s.must("the others do not wait for that partition", others.longest < Duration::seconds(1));
    s.run(Duration::seconds(4));
    s.must("the strangers get their errors in time",
           strangers.longest > Duration() && strangers.longest < Duration::seconds(3));
  }
  s.start(4);
}

constexpr std::string_view kDistant =
    "groups=4,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"
    "slow-disk-after-ms=0,timeouts-vary=off,net.ns_per_kib=800,net.window_bytes=4194304,"
    "append-bytes-max=262144,retention=100s,operation-records-max=65536,value-bytes-max=200000";

constexpr Scenario kScenarios[] = {
    {"redis-common-queue", "the pipelines of three nodes write the same keys",
     "groups=4,protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,slow-disk-after-ms=0", "",
     conflicting_pipelines},
    {"redis-queue-failover", "the leader of the pipelines' common queue dies during a commit",
     "groups=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast", "",
     leader_of_the_common_queue_dies},
    {"redis-large-values", "a script writes a string and an element above 1 MiB",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,value-bytes-max=1048576", "",
     script_outgrows_its_queue},
    {"redis-large-failover", "the leader changes under a script that is too large for a queue",
     "groups=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"
     "slow-disk-after-ms=0,timeouts-vary=off,value-bytes-max=1048576,net.ns_per_kib=800,"
     "net.window_bytes=4194304,retention=100s,operation-records-max=65536",
     "", leader_of_a_large_script_dies},
    {"redis-large-waiters", "writers of one key wait behind a large commit",
     "groups=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"
     "slow-disk-after-ms=0,timeouts-vary=off,value-bytes-max=200000,net.ns_per_kib=800,"
     "net.window_bytes=4194304,append-bytes-max=262144,retention=100s,loop-frame-bytes=33554432,"
     "operation-records-max=65536",
     "", writers_wait_for_a_large_commit},
    {"redis-burst", "60 transactions meet at a key that was idle", kDistant, "", burst_on_one_key},
    {"redis-slow-batches", "transactions keep sharing commits over slow links", kDistant, "",
     slow_batches},
    {"redis-busy-workers", "260 scripts with dependent reads queue at one key, across zones",
     kDistant, "", busy_workers},
    {"redis-long-lock", "commands of every kind wait for a lock, and those of gone clients end",
     kDistant, "", commands_behind_a_lock},
    {"redis-watch-turns", "a loop of WATCH gets its turns beside scripts, across zones", kDistant,
     "", watch_beside_scripts},
    {"redis-lost-partition", "pipelines share a loop with others that name a lost partition",
     "nodes=5,repartitions=on,loops=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,"
     "disk.tail_per_million=0,slow-disk-after-ms=0,timeouts-vary=off,value-bytes-max=200000",
     "", pipelines_beside_a_lost_partition},
};

}  // namespace

std::span<const Scenario> redis_queue_scenarios() {
  return kScenarios;
}

}  // namespace kahuna::sim
