// Transactions in the situations that are the most likely to break them.
#include "kahuna/partition/indexes/transactions.h"

#include <fmt/core.h>

#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "sim/frontends/http/connection.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kTransactionGroups = 3;

void run_a_while(Stage& s) {
  s.run(Duration::millis(static_cast<int64_t>(s.random().between(20, 600))));
}

// Some partition gets another leader, in one way or the other.
void depose_somebody(Stage& s, uint64_t group) {
  const auto lead = s.leader(group);
  if (!lead) return run_a_while(s);
  const size_t old = *lead;
  const uint64_t how = s.random().below(3);
  if (how == 0) s.crash(old, s.random().chance(1, 2) ? CrashKind::kPower : CrashKind::kProcess);
  if (how == 1) s.isolate(old, s.random().chance(1, 2));
  if (how == 2) s.pause(old);
  s.must("another leads", [&] { return s.leader_but(old, group).has_value(); });
  run_a_while(s);
  s.resume(old);
  s.heal();
  if (how == 0) s.start(old);
}

void until_hit(Stage& s, std::string_view probe, uint64_t times = 2) {
  s.repeat_until_hit(
      probe, 60,
      [&] {
        run_a_while(s);
        if (s.random().chance(1, 2)) depose_somebody(s, s.random().between(1, kTransactionGroups));
      },
      times);
}

// The leader of a partition that was read dies between the check of the reads and the decision.
void leaders_die_after_the_check(Stage& s) {
  for (int round = 0; round < 6 && s.going(); ++round) {
    s.settle();
    const uint64_t before = s.probe("reads_hold_at_the_commit_time");
    s.until("a transaction is checked",
            [&] { return s.probe("reads_hold_at_the_commit_time") > before; });
    const auto lead = s.leader(s.random().between(1, kTransactionGroups));
    if (!lead) continue;
    s.crash(*lead, CrashKind::kProcess);
    run_a_while(s);
    s.start(*lead);
  }
  s.writes_go_on("transactions go on");
}

// The former issuer of timestamps does not know yet that it has a successor.
void oracles_are_deposed(Stage& s) {
  const uint64_t before = s.probe("timeline_has_another_leader");
  for (int round = 0; round < 5 && s.going(); ++round) {
    s.settle(0);
    run_a_while(s);
    depose_somebody(s, 0);
  }
  s.prove("others have issued timestamps", s.probe("timeline_has_another_leader") >= before + 3);
  s.writes_go_on("transactions go on");
}

// A script writes a persistent key of partition 1 and an ephemeral key of partition 2.
class BothKinds {
 public:
  static constexpr size_t kCoordinator = 0, kStore = 1, kThird = 2;

  // Returns when the script has succeeded. Its resolution does not reach the ephemeral store.
  explicit BothKinds(Stage& s) : s_(s), clients_(s, {kCoordinator, kStore, kThird}) {
    s.lead(kStore, kMeta);
    s.lead(kCoordinator, 1);
    s.lead(kStore, 2);
    if (!s.going()) return;
    persistent_ = key_in(1);
    ephemeral_ = key_in(2);
    s.prove("the key is set", clients_.succeeds(run(kStore, "eset '" + ephemeral_ + "' 'old'")));
    const uint64_t before = s.probe("reads_hold_at_the_commit_time");
    const auto written =
        run(kCoordinator, fmt::format("set '{}' 'new' eset '{}' 'new'", persistent_, ephemeral_));
    s.until("the transaction is checked",
            [&] { return s.probe("reads_hold_at_the_commit_time") > before; });
    s.cut(kCoordinator, kStore);
    s.prove("the script succeeds", clients_.succeeds(written));
  }

  void expect_both_writes(size_t node) {
    for (const std::string& get : {"eget '" + ephemeral_ + "'", "get '" + persistent_ + "'"}) {
      const auto found = run(node, get);
      s_.must("the write is there: " + get, clients_.succeeds(found) && ***found == "new");
    }
    s_.prove("the reader has met the intent", s_.probe("ephemeral_read_meets_an_intent") > 0);
    s_.must("the anchor deletes the record", [&] {
      const auto leader = s_.leader_but(kCoordinator);
      return leader && s_.state(*leader, 1)->transactions().empty();
    });
  }

 private:
  std::string key_in(uint64_t group) const {
    for (int i = 0;; ++i)
      if (std::string key = fmt::format("both{}", i); s_.owner(key) == group) return key;
  }

  OwnClients::Outcome run(size_t node, std::string text) {
    return clients_.start(
        node, [text](Suspend s, Host& host, client::Client& client) -> Result<std::string> {
          ASSIGN_OR_RETURN(const auto outcome,
                           await<Result<client::ScriptOutcome>>(s, [&](auto done) {
                             client::run_script(host, client, {.text = text}, std::move(done));
                           }));
          if (!outcome.ok()) return fail(ErrorCode::kTimeout, outcome.reason);
          return outcome.items.empty() ? "" : outcome.items[0].value.value_or("");
        });
  }

  Stage& s_;
  OwnClients clients_;
  std::string persistent_, ephemeral_;
};

void coordinator_dies_before_the_resolution(Stage& s) {
  BothKinds script(s);
  s.crash(BothKinds::kCoordinator);
  script.expect_both_writes(BothKinds::kStore);
}

void ephemeral_intent_is_handed_over(Stage& s) {
  BothKinds script(s);
  s.pause(BothKinds::kCoordinator);
  s.hand_over(2, BothKinds::kThird);
  s.until("the store has another leader", [&] { return s.leader(2) == BothKinds::kThird; });
  script.expect_both_writes(BothKinds::kThird);
  s.resume(BothKinds::kCoordinator);
}

// The body pauses between two reads for longer than a reader's lock lasts. Returns its runs.
Result<std::string> read_slowly(Suspend s, Host& host, client::Client& client, bool is_read_only) {
  int runs = 0;
  const auto body = [&](Suspend, client::Transaction& txn) -> Result<> {
    ++runs;
    RETURN_IF_ERROR(txn.get(s, "stock/a"));
    s.sleep_until(host.clock->now() + Duration::millis(400));
    RETURN_IF_ERROR(txn.get(s, "stock/b"));
    if (!is_read_only) txn.put("stock/b", "1");
    return {};
  };
  RETURN_IF_ERROR(
      client::run(s, host, client, {.bucket = "stock", .read_only = is_read_only}, body));
  return std::to_string(runs);
}

// A transaction that names its bucket has no snapshot, so each write ends its next read.
void slow_reads_in_a_bucket(Stage& s) {
  s.settle();
  for (const bool is_ephemeral : {false, true}) {
    OwnClients clients(s, {0, 1}, is_ephemeral);
    clients.start(0, [](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
      for (;;) {
        RETURN_IF_ERROR(await<Result<client::WriteReply>>(
            fiber, [&](auto done) { client.set("stock/a", "1", {}, std::move(done)); }));
        fiber.sleep_until(host.clock->now() + Duration::millis(20));
      }
    });
    for (const bool is_read_only : {false, true}) {
      const auto runs = clients.start(1, [=](Suspend fiber, Host& host, client::Client& client) {
        return read_slowly(fiber, host, client, is_read_only);
      });
      s.must("the transaction ends at its fourth run at the latest",
             clients.succeeds(runs) && std::stoi(***runs) <= 4);
    }
  }
}

// The first two runs write the transaction's key outside of it. The second has claimed that key.
void body_waits_for_its_own_claim(Stage& s) {
  s.settle();
  OwnClients clients(s, {0});
  const auto ended = clients.start(
      0, [](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
        int runs = 0;
        const auto body = [&](Suspend, client::Transaction& txn) -> Result<> {
          RETURN_IF_ERROR(txn.get(fiber, "own"));
          txn.put("own", "inside");
          if (++runs > 2) return {};
          RETURN_IF_ERROR(await<Result<client::WriteReply>>(
              fiber, [&](auto done) { client.set("own", "outside", {}, std::move(done)); }));
          return {};
        };
        RETURN_IF_ERROR(client::run(fiber, host, client, {}, body));
        return "";
      });
  s.must("the transaction commits", clients.succeeds(ended));
}

// Two loops increment a key, and one of them computes for 50 ms. The leader cannot tell their reads apart.
void fast_and_slow_loops(Stage& s) {
  constexpr int kSlowAttempts = 40;
  s.stop_clients();
  s.settle(kMeta);
  s.settle();
  OwnClients clients(s, {0});
  struct Counts {
    int slow_attempts = 0, slow_wins = 0, fast_wins = 0;
  };
  const auto counts = std::make_shared<Counts>();
  const auto loop = [&](bool is_slow) {
    return clients.start(
        0, [=](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
          while (counts->slow_attempts < kSlowAttempts) {
            ASSIGN_OR_RETURN(const auto found,
                             await<Result<std::optional<client::Value>>>(fiber, [&](auto done) {
                               client.get("swapped", std::nullopt, std::move(done));
                             }));
            fiber.sleep_until(host.clock->now() + Duration::millis(is_slow ? 50 : 0));
            const Revision revision = found ? found->revision : Revision(-1);
            ASSIGN_OR_RETURN(
                const auto reply, await<Result<client::WriteReply>>(fiber, [&](auto done) {
                  client.set("swapped", "v", {.if_revision = revision}, std::move(done));
                }));
            (is_slow ? counts->slow_wins : counts->fast_wins) += reply.done ? 1 : 0;
            counts->slow_attempts += is_slow ? 1 : 0;
          }
          return "";
        });
  };
  const auto fast = loop(false), slow = loop(true);
  s.must("both loops end", clients.succeeds(slow) && clients.succeeds(fast));
  s.must(fmt::format("neither loop starves: {} slow and {} fast successes", counts->slow_wins,
                     counts->fast_wins),
         std::min(counts->slow_wins, counts->fast_wins) >= kSlowAttempts / 4);
}

std::vector<std::string> keys_of_two_partitions(Stage& s, std::string_view prefix) {
  std::vector<std::string> keys;
  for (size_t i = 0; keys.size() < 2; ++i)
    if (std::string key = fmt::format("{}{}", prefix, i); s.owner(key) == keys.size() + 1)
      keys.push_back(std::move(key));
  return keys;
}

// The example of kahuna/node/transactions/README.md. The second attempt has claimed the first key. It then reads the
// second one, where a younger commit has an intent and waits for that claim.
void claim_closes_a_cycle(Stage& s) {
  s.stop_clients();
  s.settle();
  s.settle(2);
  const std::vector<std::string> keys = keys_of_two_partitions(s, "cycle");
  OwnClients clients(s, {0});
  const auto ended = clients.start(
      0, [keys](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
        int runs = 0;
        Duration waited;
        const auto body = [&](Suspend, client::Transaction& txn) -> Result<> {
          RETURN_IF_ERROR(txn.get(fiber, keys[0]));
          txn.put(keys[0], "older");
          if (++runs == 1) {
            RETURN_IF_ERROR(await<Result<client::WriteReply>>(
                fiber, [&](auto done) { client.set(keys[0], "outside", {}, std::move(done)); }));
            return {};
          }
          client::Transaction younger(client, {});
          for (const std::string& key : keys) younger.put(key, "younger");
          younger.commit([](const auto&) {});
          fiber.sleep_until(host.clock->now() + Duration::millis(200));
          const Time began = host.clock->now();
          RETURN_IF_ERROR(txn.get(fiber, keys[1]));
          waited += host.clock->now() - began;
          return {};
        };
        RETURN_IF_ERROR(client::run(fiber, host, client, {}, body));
        return fmt::format("{} runs, {}", runs,
                           waited < Duration::seconds(1) ? "no timer" : "a timer");
      });
  s.must("the older transaction commits", clients.succeeds(ended));
  const std::string outcome = *ended ? (*ended)->value_or("") : "";
  s.must("it passes the younger one: " + outcome, outcome == "2 runs, no timer");
  s.prove("the younger one was aborted", s.probe("undecided_transaction_is_aborted") > 0);
}

// An older transaction has an intent at the first key, and waits for a session's firm lock on the
// second. The session then wants the first key too.
void session_closes_a_cycle(Stage& s) {
  s.stop_clients();
  s.settle();
  s.settle(2);
  const std::vector<std::string> keys = keys_of_two_partitions(s, "cycle");
  OwnClients clients(s, {0});
  const auto runs = std::make_shared<int>();
  const auto ended = clients.start(
      0, [keys, runs](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
        const auto body = [&](Suspend, client::Transaction& txn) -> Result<> {
          RETURN_IF_ERROR(txn.get(fiber, keys[0]));
          if (++*runs == 1) fiber.sleep_until(host.clock->now() + Duration::seconds(1));
          for (const std::string& key : keys) txn.put(key, "transaction");
          return {};
        };
        RETURN_IF_ERROR(client::run(fiber, host, client, {.timeout = Duration::seconds(30)}, body));
        return "";
      });
  s.until("the transaction begins", [&] { return *runs > 0; });

  std::unique_ptr<http::Connection> rest;
  s.as_client([&](Host& host) {
    rest = http::Connection::open(host, {s.address(0).host, kHttpPort}, nullptr, /*is_http2=*/true);
  });
  int operations = 0;
  const auto post = [&](const std::string& route, const std::string& fields) {
    const auto exchange = std::make_shared<http::Exchange>(http::Exchange{
        .path = "/v1/kv/" + route,
        .headers = {{"content-type", "application/json"}},
        .output = fmt::format(R"({{"coordinatorKey":"c","durability":1,"operationIdLow":{},{}}})",
                              ++operations, fields)});
    s.as_client([&](Host&) { rest->send(exchange); });
    s.must(
        route + " waits for no timer", [&] { return exchange->end != http::Exchange::End::kOpen; },
        Duration::seconds(1));
    return exchange->body;
  };
  const std::string begun = post("start-tx-session", R"("timeout":60000,"lockingType":0)");
  const size_t from = std::min(begun.find(R"("transactionId")"), begun.size());
  const std::string id = begun.substr(from, begun.find('}', from) + 1 - from);
  const auto set = [&](const std::string& key) {
    const std::string reply =
        post("try-set", fmt::format(R"({},"key":"{}","value":"MQ==")", id, key));
    s.must("the session writes: " + reply, reply.contains(R"("type":0)"));
  };
  set(keys[1]);
  s.must_hit("the transaction waits for the session", "write_waits_for_a_lock");
  s.run(Duration::millis(300));
  set(keys[0]);
  post("commit-tx-session", id);
  s.must("the transaction commits", clients.succeeds(ended));
  s.prove("the session has aborted an attempt", *runs > 1);
  s.as_client([&](Host&) { rest.reset(); });
}

// While it is stopped, all clients that are created on it get the same ids.
struct StoppableClock final : Clock {
  Clock* real = nullptr;
  bool is_stopped = false;

  Time now() const override { return is_stopped ? Time() : real->now(); }
  WallTime wall() const override { return real->wall(); }
  TimerId call_at(Time deadline, Callback<void()> task) override {
    return is_stopped ? 0 : real->call_at(deadline, std::move(task));
  }
  void cancel(TimerId id) override { real->cancel(id); }
};

// The id of a put names a commit over two partitions too.
void commit_reuses_an_id(Stage& s) {
  s.settle();
  s.settle(2);
  const std::vector<std::string> keys = keys_of_two_partitions(s, "reused");
  StoppableClock clock;
  std::set<uint64_t> draws;
  std::unique_ptr<client::Client> client;
  const auto has_ended = std::make_shared<bool>();
  for (const bool is_commit : {false, true}) {
    *has_ended = false;
    s.as_client([&](Host host) {
      clock.real = std::exchange(host.clock, &clock);
      clock.is_stopped = true;
      client = client::Client::create(host, {.endpoints = {s.address(0)}});
      clock.is_stopped = false;
      draws.insert(client->draw());
      const auto done = [has_ended](const auto&) { *has_ended = true; };
      if (!is_commit) return client->set(keys[0], "put", {}, done);
      client::Transaction txn(*client, {});
      for (const std::string& key : keys) txn.put(key, "commit");
      txn.commit(done);
    });
    s.must("the request is answered", [&] { return *has_ended; });
  }
  s.as_client([&](Host&) { client.reset(); });
  s.prove("both clients have the same ids", draws.size() == 1);
  s.prove("the commit has had a coordinator", s.probe("transaction_is_prepared") > 0);
}

constexpr Scenario kTransactionsScenarios[] = {
    {"txn-own-claim", "a body writes a claimed key outside of its transaction",
     "slow-disk-after-ms=0", "", body_waits_for_its_own_claim},
    {"txn-firm-cycle",
     "a session with a firm lock reads an intent of an older transaction that waits for it",
     "groups=2,all-ports=on,rate=0,disk.kind=fast,disk.tail_per_million=0,slow-disk-after-ms=0,"
     "http-idle-ms=60000,operation-records-max=65536,retention=100s",
     "", session_closes_a_cycle},
    {"txn-claim-cycle",
     "a transaction with a claim reads an intent of a younger one that waits for it",
     "groups=2,rate=0,disk.kind=fast,disk.tail_per_million=0,slow-disk-after-ms=0,operation-"
     "records-max=65536,retention=100s",
     "", claim_closes_a_cycle},
    {"txn-racing-loops", "a fast and a slow loop of compare-and-swap share a client",
     "rate=0,disk.kind=fast,disk.tail_per_million=0,slow-disk-after-ms=0,operation-records-max="
     "65536",
     "", fast_and_slow_loops},
    {"txn-reused-id", "a commit over two partitions has the request id of an earlier put",
     "groups=2,slow-disk-after-ms=0", "", commit_reuses_an_id},
    {"txn-slow-bucket", "a slow transaction that names its bucket reads a busy key",
     "slow-disk-after-ms=0", "", slow_reads_in_a_bucket},
    {"txn-ephemeral-failover",
     "a coordinator dies between its decision and the resolution of an ephemeral write",
     "groups=2,slow-disk-after-ms=0", "", coordinator_dies_before_the_resolution},
    {"txn-ephemeral-hand-over", "a leader hands its ephemeral store over, with an intent",
     "groups=2,slow-disk-after-ms=0", "", ephemeral_intent_is_handed_over},
    {"txn-lagging-clock",
     "a partition that has observed no timestamp is written by a transaction that read elsewhere",
     "groups=3,append=200,skew=100,rate=60", "delay",
     [](Stage& s) { until_hit(s, "client_has_heard_more_than_its_node"); }, false,
     "client_has_heard_more_than_its_node"},
    {"txn-pending-write", "a snapshot is read while an earlier write of the key is on its way",
     "groups=3,counter=300,append=200,rate=400", "delay",
     [](Stage& s) { until_hit(s, "snapshot_waits_for_a_write", 20); }, false,
     "snapshot_waits_for_a_write"},
    {"txn-late-prepare",
     "a transaction is aborted for want of a record, and then its Prepare comes",
     "groups=3,append=300,bank=300,rate=300", "delay,clog",
     [](Stage& s) { until_hit(s, "transaction_aborted_before_it_is_prepared", 1); }, false,
     "transaction_aborted_before_it_is_prepared"},
    {"txn-forgotten", "a transaction is resolved and forgotten during a query about its intent",
     "groups=3,append=300,counter=300,rate=400", "delay",
     [](Stage& s) { until_hit(s, "intent_is_gone_when_resolved"); }, false,
     "intent_is_gone_when_resolved"},
    {"txn-two-coordinators", "a client sends one transaction to two coordinators",
     "groups=3,append=300,bank=300,rate=300,attempt-timeout=100ms,timeout=5s", "delay,clog",
     [](Stage& s) { until_hit(s, "earlier_run_has_ended_the_transaction", 1); }, false,
     "earlier_run_has_ended_the_transaction"},
    {"txn-retry", "a transaction of one entry is sent again after its answer was lost",
     "groups=3,counter=300,append=300,rate=300,attempt-timeout=100ms,timeout=5s", "delay,clog",
     [](Stage& s) { until_hit(s, "transaction_is_sent_again"); }, false,
     "transaction_is_sent_again"},
    {"txn-write-skew", "two transactions each write a key that the other has read",
     "groups=3,skew=600,rate=400", "delay", [](Stage& s) { until_hit(s, "check_meets_an_intent"); },
     false, "check_meets_an_intent"},
    {"txn-failover", "a leader dies after its partition was checked, and before the decision",
     "groups=3,skew=300,append=300,rate=300", "delay", leaders_die_after_the_check, false,
     "reads_hold_at_the_commit_time"},
    {"txn-late-version", "a key gets its version after other keys of the partition have later ones",
     "groups=3,append=300,bank=300,mix.set=100,rate=400", "delay",
     [](Stage& s) { until_hit(s, "resolved_behind_later_versions", 5); }, false,
     "resolved_behind_later_versions"},
    {"txn-stale-oracle", "a deposed leader of meta has some of its window of timestamps left",
     "groups=3,append=300,bank=300,rate=300", "delay", oracles_are_deposed},
};

}  // namespace

std::span<const Scenario> transaction_scenarios() {
  return kTransactionsScenarios;
}

}  // namespace kahuna::sim
