// How many round trips between nodes an operation takes, and that the saved ones were not needed.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "kahuna/client/transactions.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/redis_connection.h"

namespace kahuna::sim {
namespace {

// Disks and timers take a small part of it.
constexpr Duration kCountedTrip = Duration::millis(40);
constexpr uint64_t kTripGroups = 6;

enum class TripColumn : uint8_t {
  kLeader,  // the client's node leads every partition, and meta
  kNear,    // it leads the first key; a second node leads the second key, and a third one meta
  // The same leaders, and the client at a fourth node. Each request costs one more. So does each timestamp, since one follower's confirmation is no majority of meta's four voters.
  kNoReplica,
};

// Reads each key and appends to it. Returns the last value read.
auto transaction_over(std::vector<std::string> keys, bool writes) {
  return [=](Suspend s, Host& host, client::Client& client) -> Result<std::string> {
    std::string value;
    const auto body = [&](Suspend in, client::Transaction& txn) -> Result<> {
      for (const std::string& key : keys) {
        ASSIGN_OR_RETURN(const auto found, txn.get(in, key));
        value = found ? found->value : "";
        if (writes) txn.put(key, value + "+");
      }
      return {};
    };
    RETURN_IF_ERROR(client::run(s, host, client, {}, body));
    return value;
  };
}

auto plan_of_puts(const std::vector<std::string>& keys) {
  client::Plan plan;
  for (const std::string& key : keys)
    plan.then.push_back({.what = client::Step::What::kPut, .key = key, .value = "put"});
  return [plan](Suspend s, Host& host, client::Client& client) -> Result<std::string> {
    RETURN_IF_ERROR(await<Result<client::PlanReply>>(
        s, [&](auto done) { client::carry_out(host, client, plan, {}, std::move(done)); }));
    return "";
  };
}

// One column of the table. A native client sends to the leaders itself, a Redis client to its node.
class TripTable {
 public:
  TripTable(Stage& s, TripColumn column, size_t node)
      : s_(s), column_(column), node_(node), redis_(s, node), native_(s, {node}) {}

  void check() {
    for (uint64_t group = 0; group <= kTripGroups; ++group)
      s_.lead_among_replicas(leader_for(group), group);
    for (const std::string& bucket : {a_, b_}) {
      std::string add = "SADD " + bucket + "set";
      for (int i = 0; i < 500; ++i) add += fmt::format(" member-{:032}", i);
      s_.prove("a set is filled", s_.going() && redis({add})());
      for (int i = 0; i < 3; ++i)
        s_.prove("the native client finds the leader",
                 s_.going() && native(plan_of_puts({bucket + "1"}))());
    }
    s_.set_latency(kCountedTrip / 2, node_);
    check_rows();
    s_.set_latency(Duration::micros(100), node_);
  }

 private:
  using Operation = std::function<bool()>;  // true: it has succeeded

  void check_rows() {
    const Operation put = redis({"SET " + a_ + "n 1"});
    row("put after 0.3 s", {1, 1, 2}, put);
    row("put after 4 s", {1, 1, 2}, put, Duration::seconds(4));
    row("get of the second key", {1, 1, 2}, redis({"GET " + b_ + "n"}));
    row("txn: put 2, two partitions", {2, 3, 5}, native(plan_of_puts({a_ + "1", b_ + "1"})));
    row("txn: get 2, put 2, two partitions", {3, 6, 10},
        native(transaction_over({a_ + "1", b_ + "1"}, /*writes=*/true)));
    row("txn: get 2, put 2, one partition", {2, 2, 6},
        native(transaction_over({a_ + "1", a_ + "2"}, /*writes=*/true)));
    row("MULTI: 2 INCR, two partitions", {2, 4, 6},
        redis({"MULTI", "INCR " + a_ + "n", "INCR " + b_ + "n", "EXEC"}));
    row("SINTER, two sets of 500", {2, 6, 8}, redis({"SINTER " + a_ + "set " + b_ + "set"}));
    std::vector<std::string> scripts;
    for (int i = 0; i < 20; ++i)
      scripts.push_back(fmt::format("EVAL \"redis.call('incr',KEYS[1])\" 1 key{}", i));
    row("pipeline: 20 EVAL, 20 keys", {2, 4, 6}, redis(scripts));
    check_pipelines();
    s_.must("no row exceeds its limit:" + exceeded_, exceeded_.empty());
  }

  // Repeats the commands 20 times. Each # becomes the number of the repetition.
  Operation repeated(const std::vector<std::string>& commands) {
    std::vector<std::string> all;
    for (int i = 0; i < 20; ++i)
      for (std::string command : commands) {
        for (size_t at = command.find('#'); at != std::string::npos; at = command.find('#'))
          command.replace(at, 1, std::to_string(i));
        all.push_back(std::move(command));
      }
    return redis(all);
  }

  void check_pipelines() {
    row("pipeline: 20 MULTI, each with a SELECT behind it", {2, 4, 6},
        repeated({"MULTI", "INCR count#", "HSET user# seen 1", "EXEC", "SELECT 0"}));
    // A message leaves before the next write, so each pair is a batch of its own.
    row("pipeline: 20 SET, 20 PUBLISH", {40, 60, 60}, repeated({"SET key# 1", "PUBLISH news #"}));
    row("pipeline: 40 GET in two databases", {2, 2, 3},
        repeated({"SELECT 1", "GET key#", "SELECT 0", "GET key#"}));
    row("pipeline: 20 MGET", {2, 3, 6}, repeated({"MGET key# count#"}));
    s_.prove("hashes are filled", repeated({"HSET large# body " + std::string(3000, 'x')})());
    row("pipeline: 20 HGET of hashes with pages", {4, 7, 11}, repeated({"HGET large# body"}));
    row("pipeline: 20 EVAL, each finds three keys", {2, 4, 6},
        repeated({"EVAL \"local id = redis.call('incr', KEYS[1]) for i = 1, 3 do "
                  "redis.call('incr', id .. ':' .. i) end\" 1 " +
                  a_ + "next"}));
  }

  // Counts the median of three runs, since the first snapshot after an election takes a round.
  void row(std::string_view name, std::array<int64_t, 3> limits, const Operation& operation,
           Duration pause = Duration::millis(300)) {
    constexpr std::array kColumns{"leader", "near", "no replica"};
    std::array<int64_t, 3> trips{};
    for (int64_t& each : trips) {
      s_.run(pause);
      if (!s_.going()) return;
      const TrueTime began = s_.now();
      s_.must(fmt::format("{} succeeds", name), operation());
      each = (s_.now() - began + kCountedTrip / 2).nanos() / kCountedTrip.nanos();
    }
    std::ranges::sort(trips);
    const auto column = static_cast<size_t>(column_);
    const std::string line = fmt::format("{}; {}: {} round trips, at most {}", name,
                                         kColumns[column], trips[1], limits[column]);
    s_.measured(line);
    if (trips[1] > limits[column]) exceeded_ += "\n  " + line;
  }

  Operation redis(const std::vector<std::string>& commands) {
    return [this, commands] {
      const RedisConnection::Replies replies = redis_.call(commands);
      return !replies.empty() &&
             std::ranges::none_of(replies, [](const auto& each) { return each.starts_with('-'); });
    };
  }
  Operation native(auto task) {
    return [this, task] { return native_.succeeds(native_.start(0, task)); };
  }

  size_t leader_for(uint64_t group) const {
    if (column_ == TripColumn::kLeader) return 0;
    if (group == kMeta) return 2;
    return group == s_.owner(b_) ? 1 : 0;
  }
  std::string bucket_in(uint64_t group) const {
    for (int i = 0;; ++i)
      if (std::string bucket = fmt::format("trips{}-{}/", group, i); s_.owner(bucket) == group)
        return bucket;
  }

  Stage& s_;
  const TripColumn column_;
  const size_t node_;
  // With three loops, meta and these two have a loop each. A Redis transaction takes its keys in the order of their names.
  const std::string a_ = bucket_in(1), b_ = bucket_in(2);
  RedisConnection redis_;
  OwnClients native_;
  std::string exceeded_;
};

void trips_at_replicas(Stage& s) {
  s.settle();
  for (const TripColumn column : {TripColumn::kLeader, TripColumn::kNear})
    if (s.going()) TripTable(s, column, 0).check();
}

void trips_without_a_replica(Stage& s) {
  constexpr size_t kEmptyNode = 3;
  s.settle(kMeta);
  for (uint64_t group = 1; group <= kTripGroups; ++group) s.place(group, {0, 1, 2});
  if (s.going()) TripTable(s, TripColumn::kNoReplica, kEmptyNode).check();
  for (uint64_t group = 1; group <= kTripGroups; ++group)
    s.prove("n4 has had no replica", !s.votes(s.member(kEmptyNode), group));
}

// Another node leads all keys, so the first runs of these scripts find some of them absent.
void void_runs_have_no_effect(Stage& s) {
  s.settle();
  for (uint64_t group = 1; group <= kTripGroups; ++group) s.lead(1, group);
  RedisConnection client(s, 0), subscriber(s, 2);
  s.prove("a client subscribes", subscriber.call({"SUBSCRIBE news"}).size() == 1);
  must_answer(s, client, {"MSET a b b c c d d end"}, "OK");
  const auto script = [](const std::string& rest) {
    return "EVAL \"redis.call('get', 'a') " + rest + "\" 0";
  };
  const auto check = [&](const std::string& rest, const std::string& expected) {
    const uint64_t before = s.probe("redis_run_is_void");
    must_answer(s, client, {script(rest)}, expected);
    s.prove("a run is void", s.probe("redis_run_is_void") > before);
  };
  check(
      "if not redis.call('get', 'b') then redis.call('set', 'wrong', 1) "
      "redis.call('publish', 'news', 'wrong') end return redis.call('incr', 'runs')",
      "1");
  check("return string.upper(redis.call('get', 'b'))", "C");
  check("while not redis.call('get', 'b') do end return 1", "1");
  check(
      "local i = 0 while not redis.call('get', 'b') do i = i + 1 redis.call('get', i) end return i",
      "0");
  check("local key = 'b' while key ~= 'end' do key = redis.call('get', key) end return key", "end");
  must_answer(s, client, {"EXISTS wrong", "PUBLISH news last"}, "0 | 1");
  s.run(Duration::millis(100));
  s.must("no void run has published",
         subscriber.unasked() == RedisConnection::Replies{"message news last"});
}

// The script reads its last key only in a void run.
void wrong_guess_in_a_lost_partition(Stage& s) {
  s.settle(kMeta);
  const uint64_t lost = s.split("keys/m"), kept = s.owner("keys/a");
  s.place(kept, {0, 1, 2});
  s.place(lost, {3, 4});
  s.lead_among_replicas(0, kMeta);
  s.lead_among_replicas(1, kept);
  RedisConnection client(s, 0);
  const std::string script =
      "EVAL \"redis.call('get', 'keys/a') if redis.call('get', 'keys/b') then return 1 end "
      "return redis.call('get', 'keys/z')\" 0";
  must_answer(s, client, {"SET keys/b 1", script}, "OK | 1");
  s.crash(4);
  s.run(Duration::seconds(5));
  must_answer(s, client, {script}, "1");
  const RedisConnection::Replies replies =
      client.call({"MGET keys/a keys/b", "MGET keys/b keys/z", "MGET keys/b keys/c"});
  s.must("only the reader of the lost partition fails",
         replies.size() == 3 && replies[0] == "nil 1" && replies[1].starts_with('-') &&
             replies[2] == "1 nil");
  s.start(4);
}

// The state of the connection changes inside one batch.
void batch_keeps_the_order(Stage& s) {
  s.settle();
  RedisConnection client(s, 0);
  must_answer(
      s, client, {"INCR n",    "SELECT 1", "INCR n",         "MULTI",    "INCR n", "PING",
                  "LPUSH n x", "EXEC",     "SELECT 0",       "MULTI",    "INCR n", "DISCARD",
                  "MULTI",     "INCR n",   "PUBLISH news 1", "EXEC",     "MULTI",  "INCR n",
                  "WRONG",     "EXEC",     "MGET n m",       "SELECT 1", "GET n"},
      "1 | OK | 1 | OK | QUEUED | QUEUED | QUEUED | 2 PONG -WRONGTYPE Operation against a key "
      "holding the wrong kind of value | OK | OK | QUEUED | OK | OK | QUEUED | QUEUED | 2 0 | OK "
      "| QUEUED | -ERR unknown command 'WRONG', with args beginning with:  | -EXECABORT "
      "Transaction discarded because of previous errors. | 2 nil | OK | 2");
  s.prove("an EXEC has joined a batch", s.probe("redis_exec_joins_a_batch") > 0);
}

// The old leader still gets timestamps, and only they show that it has a successor.
void snapshot_at_a_deposed_leader(Stage& s, bool moves_meta) {
  s.lead(0, 1);
  s.lead(1, kMeta);
  OwnClients clients(s, {0, 1});
  const auto read = transaction_over({"trips/key"}, /*writes=*/false);
  s.repeat_until_hit("snapshot_is_covered", 10, [&] { clients.succeeds(clients.start(0, read)); });
  s.until("the leader is quiet", [&] { return s.status(0).quiet; });
  s.deafen(0);
  s.until("another node leads", [&] { return s.leader_but(0).has_value(); });
  s.run(Duration::millis(100));
  s.prove("the key is written", clients.succeeds(clients.start(1, plan_of_puts({"trips/key"}))));
  if (moves_meta) s.lead_among_replicas(2, kMeta);
  s.prove("the old leader has not stepped down", s.leads(0));
  const OwnClients::Outcome seen = clients.start(0, read);
  s.run(Duration::seconds(1));
  s.deafen(0, false);
  s.must("a transaction reads that write", clients.succeeds(seen) && ***seen == "put");
}

void meta_falls_silent(Stage& s) {
  s.settle();
  s.write({"trips/key"});
  s.must("meta falls silent", [&] { return s.status(0, kMeta).quiet; });
  const uint64_t last = s.last(0, kMeta);
  s.run(Duration::seconds(10));
  s.must("meta records no further window", s.last(0, kMeta) == last);
}

#define KAHUNA_TRIPS                                                                           \
  "groups=6,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,disk.tail_per_million=0,"    \
  "engine=memory,reads=quorum,keep-fresh-ms=5000,slow-disk-after-ms=0,value-bytes-max=100000," \
  "net.ns_per_kib=800,net.window_bytes=4194304,append-bytes-max=262144,"                       \
  "inflight-bytes-max=4194304,retention=100s,loops-vary=off,loop-frame-bytes=33554432,"        \
  "journal-pending-bytes=67108864,log-bytes-max=1073741824,save-entries=4096,heads-max=65536,"
constexpr std::string_view kDeposedInSilence =
    "rate=0,sessions-spare=0,disk.kind=fast,reads=quorum,quiesce=soon,sign-of-life-timeouts=2,"
    "quiet-probe-timeouts=5";

constexpr std::array kRoundTripScenarios{
    Scenario{"round-trips", "the round trips of writes, transactions and Redis commands",
             KAHUNA_TRIPS "loops=1", "", trips_at_replicas},
    Scenario{"round-trips-loops", "the round trips with three event loops", KAHUNA_TRIPS "loops=3",
             "", trips_at_replicas},
    Scenario{"round-trips-remote", "the round trips at a node without a replica",
             KAHUNA_TRIPS "loops=3,nodes=4,repartitions=on,replicas=3", "",
             trips_without_a_replica},
    Scenario{"redis-void-runs", "scripts go astray on keys that have not been read yet",
             KAHUNA_TRIPS "loops=1", "", void_runs_have_no_effect},
    Scenario{
        "redis-lost-guess", "a void run and a batch of reads name a lost partition",
        "nodes=5,repartitions=on,loops=1,protocol=redis,rate=0,sessions-spare=0,disk.kind=fast,"
        "disk.tail_per_million=0,slow-disk-after-ms=0,timeouts-vary=off,value-bytes-max=200000",
        "", wrong_guess_in_a_lost_partition},
    Scenario{"redis-batch-order", "one batch has databases, transactions, messages and errors",
             KAHUNA_TRIPS "loops=1", "", batch_keeps_the_order},
    Scenario{"clock-idle", "a node stops refreshing its timestamp some time after its last write",
             "rate=0,quiesce=late,keep-fresh-ms=5000,engine=memory", "", meta_falls_silent},
    Scenario{"txn-deposed-leader",
             "a transaction reads at a deposed leader that still gets timestamps",
             kDeposedInSilence, "", [](Stage& s) { snapshot_at_a_deposed_leader(s, false); }},
    Scenario{"txn-deposed-unnoticed",
             "a transaction reads at a deposed leader, and meta has missed the election",
             kDeposedInSilence, "", [](Stage& s) { snapshot_at_a_deposed_leader(s, true); }},
};
#undef KAHUNA_TRIPS

}  // namespace

std::span<const Scenario> round_trip_scenarios() {
  return kRoundTripScenarios;
}

}  // namespace kahuna::sim
