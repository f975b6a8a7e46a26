#include "sim/records/actor.h"

#include <algorithm>

#include "kahuna/partition/format/hidden_keys.h"
#include "sim/records/workload.h"

namespace kahuna::sim::records {

Call& Actor::begin(Call call) {
  History& history = issuer.state().history;
  const size_t key = call.steps.empty() ? 0 : call.steps[0].key;
  call.operation = issuer.begin({.family = family(),
                                 .writes = call.writes(),
                                 .function = Function::kWrite,
                                 .arrival = arrival,
                                 .key = history.name(round.name(key))});
  call.began = history.events();
  call.began_ms = now_ms();
  return round.calls.emplace_back(std::move(call));
}

void Actor::end(Call& call, const Result<>& outcome) {
  History& history = issuer.state().history;
  if (!outcome) {
    const bool is_unknown = did_it_happen(outcome.error().code) == Happened::kUnknown;
    call.outcome = is_unknown ? Call::Outcome::kUnknown : Call::Outcome::kRefused;
    history.set_note(call.operation, describe(call) + ": " + outcome.error().text);
    const bool is_of_a_frontend = call.protocol.starts_with("redis") ||
                                  call.protocol.starts_with("compat") ||
                                  call.protocol.starts_with("v1");
    return is_of_a_frontend ? issuer.give_up(call.operation, outcome.error())
                            : issuer.fail(call.operation, outcome.error());
  }
  issuer.end(call.operation, Reply{.done = true});
  call.outcome = Call::Outcome::kDone;
  call.ended = history.events();
  call.ended_ms = now_ms();
  // Below that level only the version of a read names one write.
  if (issuer.state().workload.may_lack(kUniqueVersionsLevel))
    for (std::vector<Step>* steps : {&call.steps, &call.otherwise})
      for (Step& step : *steps) step.version.reset();
  history.set_note(call.operation, describe(call));
  if (call.writes()) {
    round.latency_ms = call.ended_ms - call.began_ms + 1;
    for (const Step& step : call.steps)
      if (step.verb == Verb::kPut && step.version) round.shown[step.key].version = step.version;
    return;
  }
  for (const Step& step : call.steps)
    if (step.before.version) round.shown[step.key] = step.before;
}

int64_t Actor::now_ms() const {
  return issuer.state().fastest_clock(issuer.state().true_time_context).millis();
}

std::unexpected<Error> Actor::reject(const std::string& text) {
  http.report_violation(text);
  return fail(ErrorCode::kUnknown, "the reply is wrong");
}

http::Arrival Actor::over_http(const Call& call) {
  constexpr uint64_t kAboveArrivals = 60'000'000;
  return {s, http, kAboveArrivals + call.operation, random.split("http", random.next()),
          http.draw_route(random)};
}

size_t Actor::lease_number(uint64_t id) const {
  return std::ranges::find(round.leases, id, &Lease::id) - round.leases.begin();
}

void Actor::note_item(Call& call, const std::string& key, Seen seen) {
  const auto read =
      std::ranges::find(call.steps, key, [&](const Step& step) { return name(step); });
  if (read != call.steps.end() && read->before.exists == false)
    read->before = std::move(seen);
  else
    reject(call.protocol + " shows " + key + " twice, or outside its range");
}

void abandon_calls(Issuer& issuer, Round& round) {
  for (Call& call : round.calls) {
    if (call.outcome != Call::Outcome::kOpen) continue;
    call.outcome = Call::Outcome::kUnknown;
    issuer.state().history.set_note(call.operation, describe(call));
    issuer.give_up(call.operation, {ErrorCode::kUnknown, "the client has gone"});
  }
}

Seen seen_of(std::string_view value, std::optional<int64_t> revision,
             std::optional<int64_t> version, std::optional<int64_t> ttl_ms) {
  const bool is_list = value.starts_with(partition::kCollectionBegin);
  return {.exists = true,
          .type = is_list ? Type::kList : Type::kString,
          .value = is_list ? std::nullopt : std::optional<std::string>(value),
          .ttl_ms = ttl_ms,
          .revision = revision,
          .version = version};
}

Seen seen_of(const client::Value& value, std::optional<Duration> ttl) {
  return seen_of(value.value, value.revision.value(), value.version.value(),
                 ttl.transform([](Duration left) { return left.millis(); }));
}

void prepend_scan(Call& call, size_t keys) {
  while (keys-- > 0) call.steps.insert(call.steps.begin(), {.key = keys, .before = kAbsent});
}

}  // namespace kahuna::sim::records
