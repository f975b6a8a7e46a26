// Scenarios of one request whose way is slow, or whose answer is lost.
#include <fmt/core.h>

#include <array>
#include <string>

#include "kahuna/client/counters.h"
#include "kahuna/client/sequences.h"
#include "runtime/reason.h"
#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// Each transfer takes 4 s, which is longer than any ping may stay unanswered.
void a_large_value_crosses_a_slow_link(Stage& s) {
  OwnClients clients(s, {s.settle()});
  const TrueTime began = s.now();
  const auto both = clients.start(0, [](Suspend in, Host&, client::Client& client) {
    const std::string value(1'000'000, 'v');
    const auto written = await<Result<client::WriteReply>>(
        in, [&](auto done) { client.set("large", value, {}, std::move(done)); });
    if (!written) return Result<std::string>(fail(written.error()));
    const auto read = await<Result<std::optional<client::Value>>>(
        in, [&](auto done) { client.get("large", std::nullopt, std::move(done)); });
    if (!read) return Result<std::string>(fail(read.error()));
    if (*read && (*read)->value == value) return Result<std::string>("");
    return Result<std::string>(fail(ErrorCode::kDamaged, "another value"));
  });
  s.must("the put and the get succeed", clients.succeeds(both));
  s.measured(fmt::format("they take {} ms", (s.now() - began).millis()));
  s.prove("the link is slow", s.now() - began > Duration::seconds(7));
  s.must("the value crosses the link once each way", s.now() - began < Duration::seconds(11));
}

template <class T, class Call>
Result<std::string> outcome_of(Suspend s, Call call) {
  const auto result = await<Result<T>>(s, call);
  return result ? Result<std::string>("") : fail(result.error());
}

// The client loses its node once the leader has logged the request, and sends it again elsewhere.
template <class Task>
Error refusal_after_a_lost_answer(Stage& s, OwnClients& clients, Task task) {
  const size_t leader = s.settle();
  const uint64_t last = s.last(leader);
  const auto outcome = clients.start(0, task);
  s.until("the leader logs the request", [&] { return s.last(leader) > last; });
  s.prove("its answer is still to come", !outcome->has_value());
  s.cut_clients(leader);
  s.must("the request ends", [&] { return outcome->has_value(); });
  s.heal();
  return outcome->has_value() && !**outcome ? (*outcome)->error() : Error(ErrorCode::kOk);
}

void an_addition_to_a_text_stays_refused(Stage& s) {
  OwnClients clients(s, {s.settle()});
  const auto written = clients.start(0, [](Suspend in, Host&, client::Client& client) {
    return outcome_of<client::WriteReply>(
        in, [&](auto done) { client.set("text", "no number", {}, std::move(done)); });
  });
  s.prove("the text is written", clients.succeeds(written));
  const Error refusal =
      refusal_after_a_lost_answer(s, clients, [](Suspend in, Host&, auto& client) {
        return outcome_of<client::AddReply>(
            in, [&](auto done) { client::add(client, "text", 1, std::nullopt, std::move(done)); });
      });
  s.must("the addition is invalid, and not unknown", refusal.code == ErrorCode::kInvalid);
}

void an_exhausted_sequence_stays_refused(Stage& s) {
  OwnClients clients(s, {s.settle()});
  const auto created = clients.start(0, [](Suspend in, Host&, client::Client& client) {
    client::SequenceOptions options;
    options.max = 3;
    return outcome_of<bool>(
        in, [&](auto done) { client::create_sequence(client, "short", options, std::move(done)); });
  });
  s.prove("the sequence exists", clients.succeeds(created));
  const Error refusal =
      refusal_after_a_lost_answer(s, clients, [](Suspend in, Host&, auto& client) {
        return outcome_of<std::optional<client::Numbers>>(
            in, [&](auto done) { client::next_numbers(client, "short", 4, "", std::move(done)); });
      });
  s.must("the sequence is exhausted", refusal.reason == Reason::kSequenceExhausted);
  s.must("the outcome is known", did_it_happen(refusal.code) == Happened::kNo);
}

constexpr std::string_view kQuietCluster =
    "nodes=3,groups=1,rate=0,sessions-spare=0,operation-records-max=65536,timeouts-vary=off";

constexpr std::array kRequestScenarios{
    Scenario{"slow-link", "a value of 1 MB crosses a link of 2 Mbit/s",
             "nodes=1,groups=1,rate=0,loops=1,loops-vary=off,engine=memory,sessions-spare=0,"
             "disk.kind=fast,disk.tail_per_million=0,net.ns_per_kib=4096000,"
             "net.window_bytes=4194304,value-bytes-max=1048576,segment-bytes=16777216,"
             "journal-pending-bytes=67108864,log-bytes-max=1073741824,"
             "request-memory-bytes=536870912,timeouts-vary=off",
             "", a_large_value_crosses_a_slow_link},
    Scenario{"refused-addition", "a stored refusal ends the doubt after a lost answer",
             kQuietCluster, "", an_addition_to_a_text_stays_refused},
    Scenario{"refused-numbers", "an exhausted sequence says so after a lost answer", kQuietCluster,
             "", an_exhausted_sequence_stays_refused}};

}  // namespace

std::span<const Scenario> request_scenarios() {
  return kRequestScenarios;
}

}  // namespace kahuna::sim
