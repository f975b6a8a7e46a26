#include "sim/records/actor.h"

#include <algorithm>

#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/reason.h"
#include "sim/records/options.h"

namespace kahuna::sim::records {
namespace {

// The waiter may be the call itself. A wait without an outcome may still be in the queue.
bool meets_a_waiter(const Round& round, const Call& call) {
  return std::ranges::any_of(round.calls, [&](const Call& other) {
    const auto* lock = other.service ? std::get_if<LockStep>(&*other.service) : nullptr;
    return lock && lock->wait_ms > 0 && other.is_ephemeral == call.is_ephemeral &&
           (other.ended >= call.began || other.outcome != Call::Outcome::kDone);
  });
}

}  // namespace

Call& Actor::begin(Call call) {
  History& history = issuer.state().history;
  const size_t key = call.steps.empty() ? 0 : call.steps[0].key;
  for (const auto* steps : {&call.steps, &call.otherwise})
    for (const Step& step : *steps) {
      if (step.writes()) round.used.set(step.key);
      if (step.has_target()) round.used.set(step.to);
    }
  call.operation =
      issuer.begin({.family = family,
                    .writes = call.writes(),
                    .function = Function::kWrite,
                    .arrival = arrival,
                    .key = history.name(call.service ? round.service_name() : round.name(key))});
  call.began = history.events();
  call.began_ms = now_ms();
  call.may_be_older = issuer.state().workload.may_lack(kExpiryMarkLevel);
  round.has_pushed |= std::ranges::count(call.steps, Verb::kPush, &Step::verb) > 0;
  return round.calls.emplace_back(std::move(call));
}

void Actor::end(Call& call, Result<> outcome) {
  History& history = issuer.state().history;
  const bool meets_list = !outcome && outcome.error().reason == Reason::kWrongType;
  if (meets_list && !round.has_pushed) reject("a string is refused as a list: " + describe(call));
  // The refusal of one read shows the type of its key.
  if (meets_list && call.guards.empty() && call.steps.size() == 1 && !call.writes()) {
    call.steps[0].before = kUnreadList;
    outcome = {};
  }
  if (!outcome && outcome.error().reason == Reason::kLeaseEnded && call.steps.size() == 1) {
    note_ended_lease(call);
    outcome = {};
  }
  if (auto* lock = call.service ? std::get_if<LockStep>(&*call.service) : nullptr)
    lock->may_be_last = lock->verb == LockStep::Verb::kAcquire && meets_a_waiter(round, call);
  if (!outcome) {
    const bool is_unknown = did_it_happen(outcome.error().code) == Happened::kUnknown;
    if (!is_unknown) call.ended = history.events() + 1;
    call.outcome = is_unknown ? Call::Outcome::kUnknown : Call::Outcome::kRefused;
    history.set_note(call.operation, describe(call) + ": " + outcome.error().text);
    const bool is_of_a_frontend =
        call.protocol.starts_with("redis") || call.protocol.starts_with("compat") ||
        call.protocol.starts_with("v1") || outcome.error().text == kHasHungUp;
    return is_of_a_frontend || meets_list ? issuer.give_up(call.operation, outcome.error())
                                          : issuer.fail(call.operation, outcome.error());
  }
  issuer.end(call.operation, Reply{.done = true});
  call.outcome = Call::Outcome::kDone;
  call.ended = history.events();
  call.ended_ms = now_ms();
  history.set_note(call.operation, describe(call));
  for (const std::string& option : options_of(call)) issuer.state().requests.count(option);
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

int64_t Actor::short_ttl_ms() {
  const int64_t most = std::min(round.latency_ms << random.between(1, 3), kShortTtlMsMax);
  return int64_t(random.between(1, most));
}

std::unexpected<Error> Actor::reject(const std::string& text) {
  http.report_violation(text);
  return fail(ErrorCode::kUnknown, "the reply is wrong");
}

http::Arrival Actor::over_http(const Call& call) {
  constexpr uint64_t kAboveArrivals = 60'000'000;
  http::Arrival over{s, http, kAboveArrivals + call.operation, random.split("http", random.next()),
                     http.draw_route(random)};
  over.route.has_collections = &round.has_pushed;
  return over;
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
  return {.exists = true,
          .type = Type::kString,
          .value = std::string(value),
          .ttl_ms = ttl_ms,
          .revision = revision,
          .version = version};
}

Seen of_stored_form(Seen seen) {
  if (!seen.value || !partition::is_stored_form(*seen.value)) return seen;
  seen.type = Type::kList;
  seen.value.reset();
  return seen;
}

Seen seen_of(const client::Value& value, std::optional<Duration> ttl) {
  return seen_of(value.value, value.revision.value(), value.version.value(),
                 ttl.transform([](Duration left) { return left.millis(); }));
}

void prepend_scan(Call& call, size_t names) {
  const size_t first = call.is_ephemeral ? kNames : 0;
  while (names-- > 0)
    call.steps.insert(call.steps.begin(), {.key = first + names, .before = kAbsent});
}

void note_ended_lease(Call& call) {
  call.service = LeaseStep{.lease = call.steps[0].lease, .is_done = false};
  call.steps.clear();
}

}  // namespace kahuna::sim::records
