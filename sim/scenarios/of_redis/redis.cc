// Scenarios that check the guarantees of the Redis frontend.
#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "kahuna/client/leases.h"
#include "kahuna/client/scripts.h"
#include "sim/scenarios/redis_connection.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// One client sets the keys in turn, sets them again, gives them an expiry, and deletes them. So the state of all keys
// is a function of the number of its writes, and a pipeline's replies must fit rising numbers.
class OrderCheck {
 public:
  static constexpr uint64_t kKeys = 6;

  explicit OrderCheck(Stage& s) : s_(s), writer_(s, 0) {
    s.as_client([this](Host&) { write(); });
  }

  // Also with a write at both ends, since reads between writes take another path.
  void read_pipeline(RedisConnection& reader) {
    std::vector<Read> reads(s_.random().between(2, 12));
    std::vector<std::string> commands;
    for (Read& read : reads) {
      read = {.key = s_.random().below(kKeys), .is_of_ttl = s_.random().chance(1, 3)};
      commands.push_back((read.is_of_ttl ? "TTL " : "GET ") + name_of(read.key));
    }
    const bool has_writes = s_.random().chance(1, 3);
    if (has_writes) {
      commands.insert(commands.begin(), "SET order 1");
      commands.emplace_back("SET order 2");
    }
    uint64_t writes = acknowledged_;
    const RedisConnection::Replies replies = reader.call(commands);
    if (has_failed_ || replies.size() != commands.size()) return;
    for (size_t i = 0; i < reads.size(); ++i) {
      std::string reply = replies[i + (has_writes ? 1 : 0)];
      if (reply.starts_with('-') && reply.size() > 2) continue;  // an error
      if (reads[i].is_of_ttl && !reply.starts_with('-')) reply = "expires";
      while (writes <= acknowledged_ + 1 && reply_after(writes, reads[i]) != reply) ++writes;
      if (writes > acknowledged_ + 1)
        return s_.must("read " + std::to_string(i) + " of a pipeline, which finds " + reply +
                           ", takes effect after the reads ahead of it",
                       false);
    }
    ++checked_;
  }
  size_t checked() const { return checked_; }

 private:
  struct Read {
    uint64_t key = 0;
    bool is_of_ttl = false;
  };
  static constexpr uint64_t kExpireLap = 2, kDeleteLap = 3, kLaps = 4;

  static std::string name_of(uint64_t key) { return "order" + std::to_string(key); }
  static uint64_t lap_of(uint64_t write) { return write / kKeys % kLaps; }
  static std::string reply_after(uint64_t writes, const Read& read) {
    const uint64_t last = read.key + (writes - 1 - read.key) / kKeys * kKeys;
    if (writes <= read.key || lap_of(last) == kDeleteLap) return read.is_of_ttl ? "-2" : "nil";
    const bool expires = lap_of(last) == kExpireLap;
    if (read.is_of_ttl) return expires ? "expires" : "-1";
    return std::to_string(expires ? last - kKeys : last);
  }

  void write() {
    const std::string key = name_of(acknowledged_ % kKeys);
    std::string command = "SET " + key + " " + std::to_string(acknowledged_);
    if (lap_of(acknowledged_) == kExpireLap) command = "EXPIRE " + key + " 1000";
    if (lap_of(acknowledged_) == kDeleteLap) command = "DEL " + key;
    writer_.send({command}, [this](const RedisConnection::Replies& replies) {
      has_failed_ = replies.empty() || replies[0].starts_with('-');
      if (has_failed_) return;
      ++acknowledged_;
      write();
    });
  }

  Stage& s_;
  RedisConnection writer_;
  uint64_t acknowledged_ = 0;
  bool has_failed_ = false;  // a write of unknown outcome ends the check
  size_t checked_ = 0;
};

// Writes to other keys of the same partitions must not make a pipeline's reads go one by one.
void reads_of_quiet_keys_share_rounds(Stage& s, RedisConnection& reader) {
  std::vector<std::string> writes, reads;
  for (int i = 0; i < 200; ++i) {
    writes.push_back("SET quiet" + std::to_string(i) + " 1");
    reads.push_back("GET quiet" + std::to_string(i));
  }
  s.prove("the quiet keys are set", std::ranges::count(reader.call(writes), "OK") == 200);
  const uint64_t before = s.probe("redis_reads_take_another_round");
  s.prove("the quiet keys are read", std::ranges::count(reader.call(reads), "1") == 200);
  s.must("200 reads take few rounds", s.probe("redis_reads_take_another_round") < before + 20);
}

// The reader's node loses its link to one leader for moments, while the writer goes on.
void pipelined_reads(Stage& s) {
  for (uint64_t group = 1; group <= 4; ++group) s.lead(group % 2 == 0 ? 0 : 2, group);
  OrderCheck check(s);
  RedisConnection reader(s, 1);
  reads_of_quiet_keys_share_rounds(s, reader);
  for (int i = 0; i < 150 && s.going(); ++i) {
    if (i % 2 == 0) {
      const size_t leader = s.random().chance(1, 2) ? 0 : 2;
      const auto length = Duration::millis(static_cast<int64_t>(s.random().between(5, 80)));
      s.cut(1, leader);
      s.as_client([&](Host& host) {
        host.clock->call_at(host.clock->now() + length, [&s] { s.soon([&s] { s.heal(); }); });
      });
    }
    check.read_pipeline(reader);
  }
  s.run(Duration::millis(100));
  s.prove("pipelines were checked", check.checked() >= 50);
  s.prove("reads were repeated", s.probe("redis_reads_take_another_round") > 0);
}

// Two founders wait for the third.
void commands_before_the_founding(Stage& s) {
  s.crash(2);
  s.run(Duration::seconds(20));
  RedisConnection client(s, 0);
  const std::vector<std::string> commands{"MULTI",   "SET a 1", "EXEC",  "WATCH a",  "SCAN 0",
                                          "SET a 1", "SET b 2", "GET a", "MGET a b", "PING"};
  const RedisConnection::Replies early = client.call(commands);
  const auto is_loading = [](const std::string& reply) { return reply.starts_with("-LOADING"); };
  s.must("the commands that use keys are refused with LOADING",
         std::ranges::count_if(early, is_loading) == 7 && early.back() == "PONG");
  s.must("counts of keys and settings of the cluster are refused too",
         std::ranges::count_if(client.call({"INFO keyspace", "CONFIG GET maxmemory",
                                            "CONFIG GET notify-keyspace-events", "INFO server",
                                            "CONFIG GET databases"}),
                               is_loading) == 3);
  RedisConnection third(s, 0), subscriber(s, 0);
  s.must("SELECT is served", third.call({"SELECT 3"}) == RedisConnection::Replies{"OK"});
  s.must("no command runs behind a refused SUBSCRIBE",
         subscriber.call({"SUBSCRIBE news", "PING"}).size() < 2 && !subscriber.is_connected());
  s.start(2);
  s.settle(kMeta);
  s.settle();
  const RedisConnection::Replies unguarded = client.call({"MULTI", "SET a 2", "EXEC"});
  s.must("the refused WATCH aborts its transaction",
         !unguarded.empty() && unguarded.back().starts_with("-EXECABORT"));
  third.call({"SET a 4"});
  s.must("database 0 has none of these writes",
         client.call({"GET a", "MULTI", "SET a 3", "EXEC"}) ==
             RedisConnection::Replies{"nil", "OK", "QUEUED", "OK"});
}

// The pipeline may be longer than the node reads ahead.
void commands_before_a_half_close(Stage& s) {
  s.settle();
  RedisConnection client(s, s.random().below(3));
  const std::vector<std::string> commands(s.random().between(1, 3000), "INCR half");
  const RedisConnection::Replies replies = client.call_and_half_close(commands);
  s.must("each command has its reply", replies.size() == commands.size());
  s.prove("no command has failed", std::ranges::none_of(replies, [](const std::string& reply) {
            return reply.starts_with('-');
          }));
  s.must("each command is executed once",
         !replies.empty() && replies.back() == std::to_string(commands.size()));
  s.must("the node then closes the connection",
         s.happens([&] { return !client.is_connected(); }, Duration::seconds(4)));
}

// The reader's node has a budget of about 1 MiB, and forwards the reads.
void reads_beyond_the_memory_budget(Stage& s) {
  s.lead(0, 1);
  RedisConnection reader(s, 1), small(s, 1);
  const std::string value(20'000, 'v');
  s.prove("the value is set",
          reader.call({"SET large " + value}) == RedisConnection::Replies{"OK"});
  std::string many = "MGET";
  for (int i = 0; i < 100; ++i) many += " large";
  const RedisConnection::Replies refusal = reader.call({many});
  s.must("a command that needs more than the budget is refused",
         refusal.size() == 1 && refusal[0].find("--request-memory-mib") != std::string::npos);
  const std::vector<std::string> reads(s.random().between(100, 300), "GET large");
  const auto replies = std::make_shared<std::optional<RedisConnection::Replies>>();
  s.as_client([&](Host&) {
    reader.send(reads, [replies](const RedisConnection::Replies& all) { *replies = all; });
  });
  s.must("a small command is served meanwhile",
         small.call({"INCR small"}) == RedisConnection::Replies{"1"});
  s.happens([&] { return replies->has_value(); }, Duration::seconds(60));
  const RedisConnection::Replies all = replies->value_or(RedisConnection::Replies());
  s.must("a pipeline that reads more than the budget keeps its connection",
         all.size() == reads.size());
  for (const std::string& reply : all)
    s.must("each read of it returns the value, and not " + reply.substr(0, 100), reply == value);
}

using Replies = RedisConnection::Replies;

void blocked_clients(Stage& s) {
  s.settle();
  RedisConnection first(s, 2), second(s, 1), third(s, 0), pusher(s, 1);
  {
    RedisConnection gone(s, 0);
    send_command(s, gone, "BLPOP jobs 0");
  }
  const std::array served{send_command(s, first, "BLPOP jobs 0"),
                          send_command(s, second, "BLPOP other jobs 0"),
                          send_command(s, third, "BLPOP jobs 0")};
  s.prove("the elements are pushed", pusher.call({"RPUSH jobs a b c d"}) == Replies{"4"});
  s.must("each client gets an element at once",
         s.happens([&] { return std::ranges::none_of(served, &Replies::empty); },
                   Duration::millis(300)));
  s.must("the clients are served in their order", *served[0] == Replies{"jobs a"} &&
                                                      *served[1] == Replies{"jobs b"} &&
                                                      *served[2] == Replies{"jobs c"});
  s.must("the client that has gone gets nothing",
         pusher.call({"LRANGE jobs 0 -1"}) == Replies{"d"});
  // Among several clients, one always renews its request soon.
  const auto alone = send_command(s, first, "BLPOP later 0");
  s.prove("one more element is pushed", pusher.call({"RPUSH later e"}) == Replies{"1"});
  s.must("the push wakes the only client",
         s.happens([&] { return !alone->empty(); }, Duration::millis(300)));
  send_command(s, first, "BLPOP urgent 0");
  s.prove("two queues are filled",
          pusher.call({"RPUSH top f g", "RPUSH bottom h"}) == Replies{"2", "1"});
  s.must("pops take from the first full key, also with the shortest timeout",
         second.call({"BLPOP urgent top bottom 5", "BLMPOP 0.001 3 urgent top bottom LEFT"}) ==
             Replies{"top f", "top g"});
}

void blocked_stream_readers(Stage& s) {
  s.lead_all(0);
  RedisConnection first(s, 2), second(s, 0), reader(s, 1), producer(s, 1);
  const auto must_get = [&](const char* what, const auto& replies, const std::string& start) {
    s.must(what, s.happens([&] { return !replies->empty(); }, Duration::millis(300)) &&
                     replies->front().starts_with(start));
  };
  s.prove("the group is created",
          producer.call({"XADD log 1 f a", "XGROUP CREATE log g $"}) == Replies{"1-0", "OK"});
  const auto early = send_command(s, first, "XREADGROUP GROUP g a BLOCK 0 STREAMS log >");
  const auto late = send_command(s, second, "XREADGROUP GROUP g b BLOCK 0 STREAMS log >");
  const auto plain = send_command(s, reader, "XREAD BLOCK 0 STREAMS other log $ $");
  s.prove("an entry is added", producer.call({"XADD log 2 f b"}) == Replies{"2-0"});
  must_get("the first consumer gets it", early, "log 2-0 f b");
  must_get("the plain reader gets it", plain, "log 2-0 f b");
  s.run(Duration::millis(300));
  const uint64_t turns = s.probe("redis_stream_reader_gets_its_turn");
  s.run(Duration::seconds(2));
  s.must("the second consumer waits, and does not poll",
         late->empty() && s.probe("redis_stream_reader_gets_its_turn") == turns);
  s.lead_all(1);
  s.run(Duration::seconds(2));
  s.prove("the group is set back", producer.call({"XGROUP SETID log g 1"}) == Replies{"OK"});
  must_get("the new leader wakes the second consumer", late, "log 2-0 f b");
  const auto last = send_command(s, first, "XREADGROUP GROUP g a BLOCK 0 STREAMS log >");
  s.prove("the group is destroyed", producer.call({"XGROUP DESTROY log g"}) == Replies{"1"});
  must_get("its consumer gets an error", last, "-NOGROUP");
}

void subscriber_cut_off(Stage& s) {
  s.lead_all(0);
  RedisConnection subscriber(s, 2), publisher(s, 0);
  s.prove("it subscribes", subscriber.call({"SUBSCRIBE news"}) == Replies{"subscribe news 1"});
  s.must("a message reaches another node", publisher.call({"PUBLISH news a"}) == Replies{"1"});
  s.isolate(2);
  s.prove("the next one does not", publisher.call({"PUBLISH news b"}) == Replies{"0"});
  s.heal();
  s.run(Duration::seconds(5));
  s.must("the subscriber that has missed it is disconnected", !subscriber.is_connected());
  RedisConnection later(s, 2);
  must_answer(s, later, {"SUBSCRIBE news"}, "subscribe news 1");
  must_answer(s, publisher, {"PUBLISH news c"}, "1");
  s.run(Duration::seconds(2));
  s.must("a later subscriber gets the next message, and stays connected",
         later.is_connected() && later.unasked() == Replies{"message news c"});
}

void first_message_is_lost(Stage& s) {
  s.lead_all(0);
  RedisConnection subscriber(s, 2), publisher(s, 0);
  s.prove("it subscribes", subscriber.call({"SUBSCRIBE news"}) == Replies{"subscribe news 1"});
  s.hold("redis_messages_are_lost", 2);
  s.prove("a message is lost", publisher.call({"PUBLISH news a"}) == Replies{"0"});
  s.hold("redis_messages_are_lost", 2, false);
  publisher.call({"PUBLISH news b"});
  s.must("the subscriber is disconnected, or gets a message",
         [&] { return !subscriber.is_connected() || !subscriber.unasked().empty(); });
  s.must("it has skipped no message", subscriber.unasked().empty());
}

// The workload is idle, since FLUSHDB would delete the keys of its Redis clients.
void flush_of_one_database(Stage& s) {
  s.settle();
  s.write({"native"});
  RedisConnection client(s, s.random().below(3));
  std::string push = "RPUSH large";
  for (int i = 0; i < 8; ++i) push += " " + std::string(80, 'e');
  must_answer(s, client, {"SET a 0", push, "SELECT 1", "SET a 1", push, "SELECT 2", "SET a 2"},
              "OK | 8 | OK | OK | 8 | OK | OK");
  must_answer(s, client, {"SELECT 0", "FLUSHDB", "EXISTS a large", "EXISTS native"},
              "OK | OK | 0 | 1");
  must_answer(s, client, {"SELECT 1", "GET a", "MOVE large 2", "FLUSHDB", "DBSIZE"},
              "OK | 1 | 1 | OK | 0");
  must_answer(s, client, {"SELECT 2", "GET a", "LLEN large", "DBSIZE"}, "OK | 2 | 8 | 2");
}

constexpr uint64_t kNativeLease = 77;

// Returns a function that runs one request of `native`, which it creates at first.
auto native_caller(Stage& s, std::unique_ptr<client::Client>& native) {
  return [&](auto start) {
    const auto has_succeeded = std::make_shared<bool>(false);
    s.as_client([&](Host& host) {
      if (!native)
        native = client::Client::create(host, {.endpoints = {s.address(0)}, .entity = 1ULL << 40});
      start(host, [has_succeeded](const auto& reply) { *has_succeeded = reply.has_value(); });
    });
    s.must("the native request succeeds", [&] { return *has_succeeded; });
  };
}

void lease_ends_without_a_partition(Stage& s) {
  s.settle();
  const uint64_t child = s.split("b/m");
  s.settle(child);
  s.lead_all(0);
  s.lead(1, child);
  std::unique_ptr<client::Client> native;
  const auto call = native_caller(s, native);
  call([&](Host&, auto done) {
    client::grant_lease(*native, kNativeLease, Duration::seconds(10), {}, done);
  });
  for (const char* key : {"b/a", "b/z"})
    call([&](Host&, auto done) {
      client::put_under_lease(*native, key, "1", kNativeLease, {}, done);
    });
  s.as_client([&](Host&) { native.reset(); });
  for (const bool is_refused : {true, false}) {
    for (size_t node = 0; node < s.nodes(); ++node)
      s.hold("forwarding_is_refused", node, is_refused);
    s.run(Duration::seconds(30));
  }
  RedisConnection reader(s, s.random().below(3));
  must_answer(s, reader, {"EXISTS b/a b/z"}, "0");
  s.prove("a deletion has timed out", s.probe("keys_of_a_lease_are_listed_again") > 0);
}

void leased_keys_in_transactions(Stage& s) {
  s.settle();
  std::unique_ptr<client::Client> native;
  const auto call = native_caller(s, native);
  call([&](Host&, auto done) {
    client::grant_lease(*native, kNativeLease, Duration::seconds(3600), {}, done);
  });
  for (const char* key : {"put", "kept", "expires", "persists", "scripted"})
    call([&](Host&, auto done) {
      client::put_under_lease(*native, key, "1", kNativeLease, {}, done);
    });
  RedisConnection redis(s, s.random().below(3));
  must_answer(s, redis, {"SET put 2 GET", "SET kept 2 KEEPTTL GET"}, "1 | 1");
  redis.call({"MULTI", "INCR expires", "EXPIRE expires 3600", "EXPIRE persists 3600",
              "INCR persists", "PERSIST persists", "EXEC"});
  call([&](Host& host, auto done) {
    client::run_script(host, *native, {.text = "add scripted 1 extend scripted 3600000"}, done);
  });
  must_answer(s, redis, {"GET expires", "GET persists", "GET scripted"}, "2 | 2 | 2");
  call([&](Host&, auto done) { client::revoke_lease(*native, kNativeLease, {}, done); });
  s.run(Duration::seconds(10));
  RedisConnection reader(s, s.random().below(3));
  must_answer(s, reader, {"GET put", "EXISTS kept expires persists scripted"}, "2 | 0");
  s.as_client([&](Host&) { native.reset(); });
}

void failures_of_state_commands(Stage& s) {
  s.settle();
  RedisConnection client(s, s.random().below(3));
  must_answer(s, client, {"WATCH a", "SET a 0", "MULTI", "SELECT 1", "EXEC", "GET a"},
              "OK | OK | OK | QUEUED | nil | 0");
  // Its arguments need more than the node's memory budget.
  std::string keys;
  for (int i = 0; i < 20'000; ++i) keys += " a";
  const Replies replies = client.call({"WATCH" + keys, "MULTI", "SET a 1", "EXEC", "GET a"});
  s.must("a WATCH without room aborts its transaction",
         replies.size() == 5 && replies[3].starts_with("-EXECABORT") && replies[4] == "0");
  RedisConnection refused(s, s.random().below(3));
  refused.call({"SUBSCRIBE" + keys, "SET a 2"});
  s.must("a SUBSCRIBE without room ends its connection", !refused.is_connected());
  must_answer(s, client, {"GET a"}, "0");
}

void notification_of_an_expiry(Stage& s) {
  s.settle();
  RedisConnection client(s, s.random().below(3)), subscriber(s, s.random().below(3));
  must_answer(s, client, {"CONFIG SET notify-keyspace-events Egx"}, "OK");
  must_answer(s, subscriber, {"SUBSCRIBE __keyevent@0__:expired"},
              "subscribe __keyevent@0__:expired 1");
  s.run(Duration::seconds(3));  // the setting reaches all nodes
  must_answer(s, client, {"SET session 1 PX 500"}, "OK");
  const auto notifications = [&] {
    return std::ranges::count(subscriber.unasked(), "message __keyevent@0__:expired session");
  };
  s.must("a notification arrives", [&] { return notifications() > 0; });
  must_answer(s, client, {"EXISTS session"}, "0");
  s.run(Duration::seconds(2));
  s.must("it arrives once", notifications() == 1);
}

void setting_of_notifications_is_lost(Stage& s) {
  s.lead_all(0);
  RedisConnection client(s, 0), subscriber(s, 2);
  must_answer(s, subscriber, {"SUBSCRIBE news"}, "subscribe news 1");
  s.hold("redis_messages_are_lost", 2);
  must_answer(s, client, {"SET a 1", "CONFIG SET notify-keyspace-events Eg"}, "OK | OK");
  must_answer(s, subscriber, {"SUBSCRIBE __keyevent@0__:del"}, "subscribe __keyevent@0__:del 2");
  must_answer(s, client, {"DEL a"}, "1");
  s.must("the notification arrives", [&] {
    return std::ranges::count(subscriber.unasked(), "message __keyevent@0__:del a") > 0;
  });
  s.hold("redis_messages_are_lost", 2, false);
}

void endless_script(Stage& s) {
  s.settle();
  RedisConnection client(s, s.random().below(3));
  const RedisConnection::Replies replies =
      client.call({"EVAL \"redis.call('set', KEYS[1], 1) while true do end\" 1 endless"});
  s.must("the script ends with an error", replies.size() == 1 && replies[0].starts_with("-ERR") &&
                                              !replies[0].contains("outcome unknown"));
  must_answer(s, client, {"EXISTS endless", "INCR endless"}, "0 | 1");
}

// As a job queue deletes its jobs. Each DEL takes a round trip, and the script begins again with a
// snapshot when it has read many keys.
void script_with_distant_keys(Stage& s) {
  s.lead_all(0);
  RedisConnection client(s, 1);
  must_answer(s, client, {"SET a599 1"}, "OK");
  s.set_latency(Duration::millis(5), 1);
  must_answer(
      s, client,
      {R"(EVAL "local n = 0 for i = 1, 600 do )"
       R"(n = n + redis.call('del', 'a' .. i, 'b' .. i, 'c' .. i, 'd' .. i) end return n" 0)"},
      "1");
}

// Each pipeline has more work than the world allows a turn (world_process.cc).
void heavy_commands(Stage& s) {
  s.settle();
  const size_t node = s.random().below(3);
  RedisConnection heavy(s, node), light(s, node);
  must_answer(s, heavy, {"SETRANGE long 3999 a"}, "4000");
  std::vector<std::string> transaction(100, "LCS long long LEN");
  transaction.front() = "MULTI";
  transaction.back() = "EXEC";
  const std::vector<std::string> pipelines[] = {
      transaction,
      {R"(EVAL "for i = 1, 100 do redis.call('lcs', 'long', 'long') end return 4000" 0)"},
      {R"(EVAL "local s = ('a'):rep(2^20) for i = 1, 60 do s:upper() end return 4000" 0)"}};
  for (const std::vector<std::string>& commands : pipelines) {
    const auto replies = std::make_shared<Replies>();
    s.as_client([&](Host&) {
      heavy.send(commands, [replies](Replies all) { *replies = std::move(all); });
    });
    must_answer(s, light, {"PING"}, "PONG");
    s.must("the heavy command ends with its result",
           [&] { return !replies->empty() && replies->back().ends_with("4000"); });
  }
}

// The replies are too long for a receipt.
void pops_while_leaders_move(Stage& s) {
  constexpr size_t kRounds = 12, kPops = 20;
  s.settle();
  RedisConnection client(s, s.random().below(3));
  const std::string element(250, 'e');
  for (size_t round = 0; round < kRounds; ++round) {
    for (size_t size = 1; size <= kPops; ++size)
      must_answer(s, client, {"RPUSH jobs " + element}, std::to_string(size));
    const auto popped = std::make_shared<Replies>();
    const auto pop = std::make_shared<std::function<void()>>();
    *pop = [&client, popped, again = pop.get()] {
      client.send({"LPOP jobs"}, [popped, again](const Replies& replies) {
        popped->push_back(replies.empty() ? "lost" : replies[0]);
        if (popped->size() < kPops) (*again)();
      });
    };
    s.as_client([&](Host&) { (*pop)(); });
    s.lead_all(round % 3);
    s.must("all pops end", [&] { return popped->size() == kPops; });
    s.must("each pop answers its element", *popped == Replies(kPops, element));
  }
}

// A transaction drops the values that it has only checked for, once they take much memory.
void script_reads_a_dropped_value(Stage& s) {
  s.settle();
  RedisConnection client(s, 0);
  must_answer(s, client, {"SET checked value"}, "OK");
  s.hold("redis_peeked_value_is_dropped", 0);
  must_answer(s, client,
              {R"(EVAL "redis.call('exists', 'checked') return redis.call('get', 'checked') " 0)"},
              "value");
  s.hold("redis_peeked_value_is_dropped", 0, false);
}

// The port has room for one connection.
void clients_retry_at_a_full_port(Stage& s) {
  s.settle();
  std::deque<RedisConnection> clients;  // the refused ones do not close
  const auto is_served = [&] {
    s.run(Duration::millis(200));
    return clients.emplace_back(s, 0).call({"PING"}) == Replies{"PONG"};
  };
  {
    RedisConnection first(s, 0);
    must_answer(s, first, {"PING"}, "PONG");
    for (int i = 0; i < 3; ++i) s.must("a further client is refused", !is_served());
  }
  s.must("a client is served when the first one has gone", is_served());
}

constexpr std::string_view kQuietRedis = "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast";

constexpr Scenario kRedisScenarios[] = {
    {"redis-read-order", "pipelined reads of several leaders take effect in their order",
     "groups=4,protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,slow-disk-after-ms=0", "",
     pipelined_reads},
    {"redis-loading", "a Redis client sends a transaction to a node that does not serve yet",
     "protocol=redis,rate=20,sessions-spare=0", "", commands_before_the_founding, true},
    {"redis-half-close", "a Redis client closes its sending side behind a pipeline",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast", "", commands_before_a_half_close},
    {"redis-memory", "a Redis client reads more than its node's memory budget",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,value-bytes-max=20000,"
     "request-memory-bytes=1048576",
     "", reads_beyond_the_memory_budget},
    {"redis-full-port", "refused clients retry at a full port, and get in when it has room",
     "protocol=redis,rate=0,sessions-spare=1,disk.kind=fast", "", clients_retry_at_a_full_port},
    {"redis-blocking",
     "blocked Redis clients of three nodes are served in their order, and a gone one is not",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,slow-disk-after-ms=0", "",
     blocked_clients},
    {"redis-stream-readers", "an entry wakes all plain readers, and one consumer of a group",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,slow-disk-after-ms=0", "",
     blocked_stream_readers},
    {"redis-pubsub-cut", "a Redis subscriber's node is cut off while a message is published",
     kQuietRedis, "", subscriber_cut_off},
    {"redis-pubsub-gap",
     "a subscriber's node misses a publisher's first message, and gets the second", kQuietRedis, "",
     first_message_is_lost},
    {"redis-flushdb", "FLUSHDB keeps native keys and other databases",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast", "", flush_of_one_database},
    {"ttl-unreachable-key", "a lease ends while the partition of one of its keys is unreachable",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,repartitions=on,loops=1", "",
     lease_ends_without_a_partition},
    {"redis-leased-keys",
     "in a transaction a put frees a key from its lease, and an update does not",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast", "", leased_keys_in_transactions},
    {"redis-expiry-event", "a subscriber is notified of an expired key", kQuietRedis, "",
     notification_of_an_expiry},
    {"redis-config-set", "a node misses the notice of a CONFIG SET, and then gets a subscription",
     kQuietRedis, "", setting_of_notifications_is_lost},
    {"redis-endless-script", "an endless Lua script ends without its writes", kQuietRedis, "",
     endless_script},
    {"redis-distant-script", "a script gets the time for a thousand round trips",
     "protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,slow-disk-after-ms=0,value-bytes-max="
     "200000",
     "", script_with_distant_keys},
    {"redis-heavy-script", "heavy scripts and transactions share their loop",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,value-bytes-max=20000", "",
     heavy_commands},
    {"redis-dropped-value", "a script reads a key after a check for its existence", kQuietRedis, "",
     script_reads_a_dropped_value},
    {"redis-long-pops", "leaders move while a Redis client pops long elements", kQuietRedis, "",
     pops_while_leaders_move},
    {"redis-failed-state",
     "commands that set the state of a Redis connection fail inside pipelines",
     "protocol=redis,rate=20,sessions-spare=0,disk.kind=fast,request-memory-bytes=1048576", "",
     failures_of_state_commands},
};

}  // namespace

std::span<const Scenario> redis_scenarios() {
  return kRedisScenarios;
}

}  // namespace kahuna::sim
