// Transactions that go in pieces: beside failures, writers and expiries of their keys, and for long.
#include <fmt/core.h>

#include <array>

#include "kahuna/client/keys.h"
#include "kahuna/client/transactions.h"
#include "kahuna/partition/indexes/transactions.h"
#include "sim/scenarios/own_clients.h"

namespace kahuna::sim {
namespace {

constexpr size_t kLargeKeys = 4200, kLargeBuckets = 12, kLargeGroups = 3;

std::string large_key(size_t number) {
  return fmt::format("large{}/{}", number % kLargeBuckets, number);
}

// One attempt. Returns the value if it has committed.
OwnClients::Outcome write_large(OwnClients& clients, const std::string& value) {
  return clients.start(0, [value](Suspend s, Host&, client::Client& client) -> Result<std::string> {
    client::Transaction attempt(client, {.timeout = Duration::seconds(30)});
    for (size_t i = 0; i < kLargeKeys; ++i) attempt.put(large_key(i), value);
    ASSIGN_OR_RETURN(const auto committed, attempt.commit(s));
    return committed ? value : "";
  });
}

// The value of all keys; empty if none exists.
Result<std::string> read_large(Suspend s, Host& /*host*/, client::Client& client) {
  client::Transaction attempt(client, {.timeout = Duration::seconds(30)});
  std::map<std::string, size_t> counts;
  for (size_t bucket = 0; bucket < kLargeBuckets; ++bucket) {
    ASSIGN_OR_RETURN(const auto items, attempt.scan(s, fmt::format("large{}", bucket)));
    for (const txn::Item& item : items) ++counts[item.value.value];
  }
  if (counts.empty()) return "";
  return counts.begin()->second == kLargeKeys ? counts.begin()->first : "(torn)";
}

// Of the leaders; a partition without one counts as a record.
std::pair<size_t, size_t> intents_and_records(const Stage& s) {
  size_t intents = 0, records = 0;
  for (uint64_t group = 1; group <= kLargeGroups; ++group) {
    const auto leader = s.leader(group);
    const partition::StateMachine* state = leader ? s.state(*leader, group) : nullptr;
    intents += state ? state->transactions().intents().size() : 0;
    records += state ? state->transactions().records().size() : 1;
  }
  return {intents, records};
}

void crash_beside_pieces(Stage& s) {
  OwnClients clients(s, {0, 1});
  std::string before;
  for (const std::string step :
       {"piece_is_uploaded", "piece_is_prepared", "large_transaction_is_decided"}) {
    for (uint64_t group = 0; group <= kLargeGroups; ++group) s.settle(group);
    const bool is_decided = step.ends_with("decided");
    const uint64_t hits =
        s.probe(step) +
        (is_decided ? 1 : s.random().between(2, step.ends_with("prepared") ? 33 : 4));
    const auto written = write_large(clients, step);
    if (!s.until(step, [&] { return s.probe(step) >= hits; })) return;
    const size_t node = s.random().chance(3, 4) ? s.leader(s.owner(large_key(0))).value_or(0)
                                                : s.random().below(s.nodes());
    s.crash(node);
    s.run(Duration::seconds(2));
    s.start(node);
    const bool is_known = clients.succeeds(written, Duration::seconds(60));
    s.must("the record is deleted", [&] { return intents_and_records(s).second == 0; });
    s.must("no intent outlasts the record of its commit",
           !is_decided || intents_and_records(s).first == 0);
    const auto read = clients.start(1, read_large);
    s.must("the keys can be read", clients.succeeds(read));
    if (!s.going()) return;
    s.must("the transaction is whole or absent", ***read == before || ***read == step);
    s.must("its outcome is true", !is_known || (***read == step) == (***written == step));
    before = ***read;
  }
}

void write_beside_pieces(Stage& s) {
  s.settle();
  OwnClients clients(s, {0, 1});
  const auto add_one = [](Suspend fiber, client::Transaction& attempt, size_t number) -> Result<> {
    ASSIGN_OR_RETURN(const auto found, attempt.get(fiber, large_key(number)));
    attempt.put(large_key(number), std::to_string((found ? std::stoi(found->value) : 0) + 1));
    return {};
  };
  size_t attempts = 0;
  const auto large = clients.start(0, [&](Suspend fiber, Host& host, client::Client& client) {
    const auto body = [&](Suspend its, client::Transaction& attempt) -> Result<> {
      RETURN_IF_ERROR(add_one(its, attempt, 0));
      // A retry locks the keys that it has read before. Only the reservation protects this one.
      RETURN_IF_ERROR(attempt.get(its, large_key(++attempts)));
      for (size_t i = 1; i < kLargeKeys; ++i) attempt.put(large_key(i), "v");
      return {};
    };
    const auto committed = client::run(fiber, host, client, {}, body);
    return committed ? Result<std::string>() : fail(committed.error());
  });
  const auto small = clients.start(
      1, [&](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
        const auto body = [&](Suspend its, client::Transaction& attempt) {
          return add_one(its, attempt, 0);
        };
        int count = 1;
        for (; !*large; ++count) RETURN_IF_ERROR(client::run(fiber, host, client, {}, body));
        ASSIGN_OR_RETURN(const auto found,
                         client::Transaction(client, {}).get(fiber, large_key(0)));
        return found && found->value == std::to_string(count) ? "exact" : "wrong";
      });
  clients.start(1, [&](Suspend fiber, Host&, client::Client& client) -> Result<std::string> {
    while (!*large)
      RETURN_IF_ERROR(await<Result<client::WriteReply>>(fiber, [&](auto done) {
        client.set(large_key(std::max<size_t>(attempts, 1)), "w", {}, std::move(done));
      }));
    return "";
  });
  s.happens([&] { return large->has_value() || attempts > 3; }, Duration::seconds(30));
  s.must("it needs few attempts", attempts <= 3);
  s.must("the large transaction commits", large->has_value() && clients.succeeds(large));
  s.must("all small ones commit, and none is lost", clients.succeeds(small) && ***small == "exact");
  s.prove("a writer has waited", s.probe("write_waits_for_a_reservation") > 0);
}

// The body lasts twice as long as a reservation without renewals.
void write_beside_a_slow_body(Stage& s) {
  for (uint64_t group = 0; group <= kLargeGroups; ++group) s.settle(group);
  OwnClients clients(s, {0, 1});
  const std::string hot = large_key(s.random().below(kLargeKeys));
  const bool writes = s.random().chance(1, 2);
  std::vector<std::string> names;
  names.reserve(kLargeKeys);
  for (size_t i = 0; i < kLargeKeys; ++i) names.push_back(large_key(i));
  size_t attempts = 0;
  OwnClients::Outcome large;
  const auto writer = clients.start(
      1, [&](Suspend fiber, Host& host, client::Client& client) -> Result<std::string> {
        while (!large || !*large) {
          RETURN_IF_ERROR(await<Result<client::WriteReply>>(fiber, [&](auto done) {
            client.set(hot, "w", {.timeout = Duration::seconds(30)}, std::move(done));
          }));
          fiber.sleep_until(host.clock->now() + Duration::millis(20));
        }
        return "";
      });
  s.run(Duration::millis(200));
  large = clients.start(0, [&](Suspend fiber, Host& host, client::Client& client) {
    const auto body = [&](Suspend its, client::Transaction& attempt) -> Result<> {
      ++attempts;
      RETURN_IF_ERROR(attempt.look_all(its, {names.begin(), names.end()}));
      its.sleep_until(host.clock->now() + Duration::seconds(5));
      for (size_t i = 0; writes && i < kLargeKeys; ++i) attempt.put(names[i], "v");
      return {};
    };
    const auto committed =
        client::run(fiber, host, client, {.timeout = Duration::seconds(60)}, body);
    return committed ? Result<std::string>() : fail(committed.error());
  });
  s.happens([&] { return large->has_value() || attempts > 2; }, Duration::seconds(30));
  s.must("the transaction commits at its second attempt",
         attempts <= 2 && large->has_value() && clients.succeeds(large));
  s.prove("its first attempt has failed", attempts > 1);
  s.must("the writer goes on afterwards", clients.succeeds(writer, Duration::seconds(1)));
}

void read_beside_slow_pieces(Stage& s) {
  s.settle();
  s.set_latency(Duration::millis(1), 0);
  for (size_t node = 0; node < s.nodes(); ++node) s.hold("prepared_piece_is_short", node);
  OwnClients clients(s, {0, 1});
  const auto written =
      clients.start(0, [&](Suspend fiber, Host& host, client::Client&) -> Result<std::string> {
        client::Options options{.endpoints = {s.address(0)}, .entity = s.random().next()};
        options.attempt_timeout = Duration::seconds(30);
        const auto client = client::Client::create(host, options);
        client::Transaction attempt(*client, {.timeout = options.attempt_timeout});
        for (size_t i = 0; i < kLargeKeys; ++i) attempt.put(large_key(i), "v");
        ASSIGN_OR_RETURN(const auto committed, attempt.commit(fiber));
        return committed ? "v" : "";
      });
  s.until("it has intents", [&] { return intents_and_records(s).first > 0; });
  s.run(Duration::millis(100));
  const auto read = clients.start(1, read_large);
  s.run(Duration::millis(6500));
  s.prove("it still prepares", !*written);
  for (size_t node = 0; node < s.nodes(); ++node) s.hold("prepared_piece_is_short", node, false);
  s.must("the transaction commits", clients.succeeds(written) && ***written == "v");
  s.must("the reader sees none of it", clients.succeeds(read) && (**read)->empty());
}

// One of the keys falls due every few milliseconds.
Result<std::string> write_expiring(Suspend s, client::Client& client, size_t keys) {
  const Duration interval = Duration::seconds(20) / static_cast<int64_t>(keys);
  client::Transaction attempt(client, {.timeout = Duration::seconds(30)});
  for (size_t i = 0; i < keys; ++i)
    attempt.put(large_key(i), "v", interval * static_cast<int64_t>(i + 1));
  RETURN_IF_ERROR(attempt.commit(s));
  return "";
}

// A listing of the present would expire the keys.
Result<std::string> count_unexpired(Suspend s, Host& /*host*/, client::Client& client) {
  const auto now = [&](auto done) { client::now(client, {}, std::move(done)); };
  ASSIGN_OR_RETURN(const Timestamp at, await<Result<Timestamp>>(s, now));
  const auto list = [&](auto done) { client::list(client, "large", {.at = at}, std::move(done)); };
  ASSIGN_OR_RETURN(const client::Listing all, await<Result<client::Listing>>(s, list));
  return std::to_string(all.items.size());
}

void commit_beside_expiries(Stage& s) {
  for (uint64_t group = 0; group <= kLargeGroups; ++group) s.settle(group);
  OwnClients clients(s, {0, 1});
  // The retry of a large transaction has a reservation, and that of a small one has claims.
  const size_t keys = s.random().chance(1, 3) ? kLargeKeys : 600;
  const bool scans = s.random().chance(1, 3);
  s.must("the keys are written",
         clients.succeeds(clients.start(0, [keys](Suspend fiber, Host&, client::Client& client) {
           return write_expiring(fiber, client, keys);
         })));
  std::vector<std::string> names;
  for (size_t i = 0; i < keys; ++i) names.push_back(large_key(i));
  size_t attempts = 0;
  const auto removed = clients.start(0, [&](Suspend fiber, Host& host, client::Client& client) {
    const auto body = [&](Suspend its, client::Transaction& attempt) -> Result<> {
      ++attempts;
      for (size_t bucket = 0; scans && bucket < kLargeBuckets; ++bucket)
        RETURN_IF_ERROR(attempt.scan(its, fmt::format("large{}", bucket)));
      if (!scans) RETURN_IF_ERROR(attempt.look_all(its, {names.begin(), names.end()}));
      its.sleep_until(host.clock->now() + Duration::millis(50));
      // The earlier half stays for the leader's expiry.
      for (size_t i = keys / 2; i < keys; ++i) attempt.remove(names[i]);
      return {};
    };
    const auto committed = client::run(fiber, host, client, {}, body);
    return committed ? Result<std::string>() : fail(committed.error());
  });
  constexpr size_t kAttemptsMax = 4;
  s.happens([&] { return removed->has_value() || attempts > kAttemptsMax; }, Duration::seconds(8));
  s.must("it needs few attempts", attempts <= kAttemptsMax);
  s.must("the transaction commits", removed->has_value() && clients.succeeds(removed));
  s.prove("an expiry has waited", s.probe("expiry_waits_for_a_holder") > 0);
  s.run(Duration::seconds(11));
  const auto left = clients.start(1, count_unexpired);
  s.must("the leaders expire the keys that were held", clients.succeeds(left) && ***left == "0");
}

constexpr std::string_view kLargeSpec =
    "groups=3,rate=0,disk.kind=fast,disk.tail_per_million=0,timeouts-vary=off,"
    "value-bytes-max=200000,net.ns_per_kib=800,net.window_bytes=4194304,append-bytes-max=262144,"
    "retention=100s,inflight-bytes-max=4194304,loop-frame-bytes=33554432,flush-bytes=4194304,"
    "journal-pending-bytes=67108864,log-bytes-max=1073741824,operation-records-max=65536";

constexpr std::array kLargeScenarios{
    Scenario{"txn-large-crash", "a node dies at each step of a large transaction", kLargeSpec, "",
             crash_beside_pieces},
    Scenario{"txn-large-hot-key", "a large transaction shares a key with many small ones",
             kLargeSpec, "", write_beside_pieces},
    Scenario{"txn-large-slow-body", "a large transaction with a slow body commits beside a writer",
             kLargeSpec, "", write_beside_a_slow_body},
    Scenario{"txn-large-expiring", "a transaction commits over keys that expire one by one",
             kLargeSpec, "", commit_beside_expiries},
    Scenario{"txn-large-slow", "a reader waits for a transaction that prepares for seconds",
             kLargeSpec, "", read_beside_slow_pieces},
};

}  // namespace

std::span<const Scenario> large_transaction_scenarios() {
  return kLargeScenarios;
}

}  // namespace kahuna::sim
