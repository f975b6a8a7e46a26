// Read-only transactions beside plain writes: they show one order, and writers cannot starve them.
#include <fmt/core.h>

#include <array>
#include <memory>

#include "kahuna/client/keys.h"
#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "sim/scenarios/own_clients.h"

namespace kahuna::sim {
namespace {

constexpr std::string_view kEarlierKey = "order/x", kLaterKey = "order/y";

Result<std::string> set_plainly(Suspend s, client::Client& client, std::string_view key,
                                const std::string& value) {
  RETURN_IF_ERROR(await<Result<client::WriteReply>>(
      s, [&](auto done) { client.set(key, value, {}, std::move(done)); }));
  return value;
}

// An empty value deletes the key.
auto plain_write(std::string_view key, const std::string& value) {
  return [key, value](Suspend s, Host&, client::Client& client) -> Result<std::string> {
    if (!value.empty()) return set_plainly(s, client, key, value);
    RETURN_IF_ERROR(await<Result<client::WriteReply>>(
        s, [&](auto done) { client.remove(key, std::nullopt, std::move(done)); }));
    return value;
  };
}

Result<std::string> write_by_script(Suspend s, Host& host, client::Client& client) {
  const client::Script script{.text = "let y = get 'order/y' set 'order/y' 'Y'"};
  ASSIGN_OR_RETURN(const auto outcome, await<Result<client::ScriptOutcome>>(s, [&](auto done) {
                     client::run_script(host, client, script, std::move(done));
                   }));
  if (!outcome.ok()) return fail(ErrorCode::kTimeout, outcome.reason);
  return "Y";
}

// --- readers: each returns the values of both keys, joined ---

Result<std::string> read_by_transaction(Suspend s, Host& host, client::Client& client) {
  std::string both;
  RETURN_IF_ERROR(client::run(s, host, client, {}, [&](Suspend in, auto& txn) -> Result<> {
    both.clear();
    for (const std::string_view key : {kEarlierKey, kLaterKey}) {
      ASSIGN_OR_RETURN(const auto found, txn.get(in, key));
      both += found ? found->value : "";
    }
    return {};
  }));
  return both;
}

Result<std::string> read_by_plan(Suspend s, Host& host, client::Client& client) {
  client::Plan plan;
  plan.then = {{.key = std::string(kEarlierKey)}, {.key = std::string(kLaterKey)}};
  const auto reply = await<Result<client::PlanReply>>(
      s, [&](auto done) { client::carry_out(host, client, plan, std::nullopt, std::move(done)); });
  if (!reply) return fail(reply.error());
  return reply->results.at(0).value.value + reply->results.at(1).value.value;
}

Result<std::string> read_by_script(Suspend s, Host& host, client::Client& client) {
  const client::Script script{
      .text = "let x = get 'order/x' let y = get 'order/y' return to_string(x) + to_string(y)",
      .again = false};
  const auto outcome = await<Result<client::ScriptOutcome>>(
      s, [&](auto done) { client::run_script(host, client, script, std::move(done)); });
  if (!outcome) return fail(outcome.error());
  if (!outcome->ok()) return fail(ErrorCode::kTimeout, outcome->reason);
  return outcome->items.at(0).value.value_or("");
}

Result<std::string> read_by_scan(Suspend s, Host&, client::Client& client) {
  const auto page = await<Result<client::Page>>(
      s, [&](auto done) { client.scan("order", "", 0, std::nullopt, std::move(done)); });
  if (!page) return fail(page.error());
  std::string both;
  for (const client::Item& item : page->items) both += item.value.value;
  return both;
}

Result<std::string> read_by_snapshot(Suspend s, Host&, client::Client& client) {
  ASSIGN_OR_RETURN(const Timestamp at, await<Result<Timestamp>>(s, [&](auto done) {
                     client::timestamp(client, std::nullopt, std::move(done));
                   }));
  std::string both;
  for (const std::string_view key : {kEarlierKey, kLaterKey}) {
    ASSIGN_OR_RETURN(const auto found,
                     await<Result<std::optional<client::Found>>>(s, [&](auto done) {
                       client::read(client, key, {.at = at}, std::move(done));
                     }));
    both += found ? found->value.value : "";
  }
  return both;
}

constexpr std::array kOrderReaders{read_by_transaction, read_by_plan, read_by_script, read_by_scan};

// While n3 is cut off, a reader takes its snapshot and reads x. Then x is written, and afterwards y at n3, which has not
// observed the snapshot. Returns whether the reader shows the later write alone.
bool shows_later_write_alone(Stage& s, OwnClients& clients, auto reader, auto later_write,
                             const std::string& later) {
  constexpr size_t kReader = 0, kFirst = 1, kSecond = 2;
  const Duration step = Duration::millis(15);
  s.lead(0, kMeta);
  s.lead(0, s.owner(kEarlierKey));
  s.lead(2, s.owner(kLaterKey));
  s.prove("both keys are written and read",
          clients.succeeds(clients.start(kFirst, plain_write(kEarlierKey, "x"))) &&
              clients.succeeds(clients.start(kSecond, plain_write(kLaterKey, "y"))) &&
              clients.succeeds(clients.start(kReader, reader)));
  s.run(step);
  s.isolate(2);
  const auto read = clients.start(kReader, reader);
  s.run(step);
  const bool is_first = clients.succeeds(clients.start(kFirst, plain_write(kEarlierKey, "X")));
  const auto second = clients.start(kSecond, later_write);
  s.run(step);
  s.heal();
  s.prove("both writes succeed", is_first && clients.succeeds(second));
  s.must("the reader succeeds", clients.succeeds(read));
  return s.going() && ***read == "x" + later;
}

void later_write_gets_an_earlier_version(Stage& s) {
  constexpr size_t kRounds = 16;
  s.split(std::string(kLaterKey));
  const uint64_t before = s.probe("uncertain_reader_begins_again");
  OwnClients clients(s, {0, 0, 2});
  for (size_t round = 0; round < kRounds && s.going(); ++round) {
    const auto reader = kOrderReaders[round % kOrderReaders.size()];
    const std::string later = round / kOrderReaders.size() % 2 == 0 ? "Y" : "";
    s.must("the later write comes with the earlier one",
           !shows_later_write_alone(s, clients, reader, plain_write(kLaterKey, later), later));
  }
  s.prove("readers began again", s.probe("uncertain_reader_begins_again") > before);
}

// Strict readers confirm their reads, so only a snapshot depends on the script's timestamp.
void script_takes_a_timestamp(Stage& s) {
  constexpr size_t kRounds = 4;
  s.split(std::string(kLaterKey));
  OwnClients clients(s, {0, 0, 2});
  for (const auto reader : kOrderReaders)
    s.must("a strict reader shows the script with the earlier write",
           !s.going() || !shows_later_write_alone(s, clients, reader, write_by_script, "Y"));
  for (size_t round = 0; round < kRounds && s.going(); ++round)
    s.must("a snapshot shows the script with the earlier write",
           !shows_later_write_alone(s, clients, read_by_snapshot, write_by_script, "Y"));
}

// The head names the newest item. Both change all the time.
Result<std::string> append_items(Suspend s, Host& host, client::Client& client) {
  const Time end = host.clock->now() + Duration::seconds(3);
  for (uint64_t number = 0; host.clock->now() < end; ++number) {
    const std::string item = fmt::format("order-item-{}", number);
    RETURN_IF_ERROR(set_plainly(s, client, item, "item"));
    RETURN_IF_ERROR(set_plainly(s, client, kEarlierKey, item));
  }
  return "";
}

// Reads the head, pauses, and reads `other`, or the item that the head names.
auto slow_reader(std::string_view other, Duration pause) {
  return [other, pause](Suspend s, Host& host, client::Client& client) -> Result<std::string> {
    const auto body = [&](Suspend in, client::Transaction& txn) -> Result<> {
      ASSIGN_OR_RETURN(const auto head, txn.get(in, kEarlierKey));
      in.sleep_until(host.clock->now() + pause);
      RETURN_IF_ERROR(txn.get(in, other.empty() && head ? head->value : other));
      return {};
    };
    RETURN_IF_ERROR(client::run(s, host, client, {.timeout = Duration::seconds(2)}, body));
    return "";
  };
}

void readers_of_hot_keys_end(Stage& s) {
  for (uint64_t group = 0; group <= 3; ++group) s.settle(group);
  OwnClients clients(s, {0, 1, 2});
  s.prove("the head is written", clients.succeeds(clients.start(0, plain_write(kEarlierKey, "x"))));
  s.repeat_until_hit("write_waits_for_a_reader", 5, [&] {
    const auto writer = clients.start(0, append_items);
    s.run(Duration::millis(300));
    const auto slow = clients.start(1, slow_reader(kLaterKey, Duration::millis(600)));
    const auto following = clients.start(2, slow_reader("", Duration::millis(30)));
    s.must("a slow reader of a hot key ends", clients.succeeds(slow));
    s.must("a reader that follows a hot key ends", clients.succeeds(following));
    s.must("no write is refused", clients.succeeds(writer));
  });
}

constexpr std::array kOrderScenarios{
    Scenario{"order-plain-writes",
             "a later plain write gets a version below a snapshot, and an earlier one above",
             "repartitions=on,rate=5,slow-disk-after-ms=0", "",
             later_write_gets_an_earlier_version},
    Scenario{"order-slow-readers", "slow readers read keys that are written all the time",
             "groups=3,rate=5", "", readers_of_hot_keys_end},
    Scenario{"order-script", "a script writes at a leader that has not observed a snapshot",
             "repartitions=on,rate=5,slow-disk-after-ms=0", "", script_takes_a_timestamp}};

}  // namespace

std::span<const Scenario> order_scenarios() {
  return kOrderScenarios;
}

}  // namespace kahuna::sim
