#include "sim/records/audit.h"

#include <fmt/core.h>

#include "sim/frontends/http/v1_client.h"
#include "sim/records/draws.h"
#include "sim/records/redis_commands.h"
#include "sim/records/service_draws.h"

namespace kahuna::sim::records {
namespace {

// A revision that is still kept has the value that a read has shown with it.
void audit_revision(Actor& actor, const Call& call) {
  static constexpr http::Method kGet = http::v1_method("/kahuna.v1.Keys/Get"),
                                kHistory = http::v1_method("/kahuna.v1.Keys/History");
  const Step& step = call.steps[0];
  const Seen& shown = step.before;
  if (step.writes() || !shown.revision || !shown.version || !shown.value || actor.round.has_pushed)
    return;
  // No version of the round is older.
  const Duration age = Duration::millis(actor.now_ms() - actor.round.calls.front().began_ms);
  const bool by_version = !is_ephemeral(step.key) && actor.random.chance(1, 3) &&
                          actor.now_ms() - call.began_ms < 100 && call.way == "native" &&
                          actor.workload().limits.retention >= age + Duration::seconds(10) &&
                          !is_unusable(*shown.version);
  http::Arrival arrival = actor.over_http(call);
  const char* const key_field = actor.random.chance(1, 4) ? "raw_key" : "key";
  const auto reply = call_v1(arrival, by_version || actor.random.chance(1, 2) ? kGet : kHistory,
                             {{key_field, actor.name(step)},
                              by_version ? http::Message("version", *shown.version)
                                         : http::Message("revision", *shown.revision),
                              {"ephemeral", is_ephemeral(step.key) ? 1 : 0}});
  if (!reply) return;
  constexpr int64_t kPut = 1;
  http::Fields entries = reply->all("entry");
  for (const http::Message& event : reply->all("events"))
    if (event["type"].number == kPut) entries.push_back(event["entry"]);
  for (const http::Message& entry : entries)
    if (entry["revision"].number == shown.revision && entry["value"].text != shown.value)
      actor.reject(fmt::format("key {}: the revision of #{} has the value '{}' now\n  {}",
                               actor.name(step), call.operation, entry["value"].text,
                               describe(call)));
}

// A read at a version shows the value that an earlier read or put has shown with it.
void audit_past(Actor& actor) {
  const Call& call = actor.round.calls[actor.random.below(actor.round.calls.size())];
  if (call.outcome != Call::Outcome::kDone || call.steps.empty() || call.guards_held == false)
    return;
  if (is_ephemeral(call.steps[0].key) || actor.random.chance(1, 4))
    return audit_revision(actor, call);
  const Step& step = call.steps[0];
  const Seen shown = step.verb == Verb::kPut && step.version
                         ? seen_of(step.value, step.revision, step.version, {})
                         : step.before;
  if (!shown.version || !shown.value) return;
  const client::ReadOptions options{.at = Timestamp(*shown.version)};
  const auto found =
      actor.request<std::optional<client::Found>>(client::read, actor.name(step), options);
  if (!found) return;
  const Seen seen = *found ? seen_of((*found)->value) : kAbsent;
  if (is_unusable(*shown.version) || seen.value != shown.value ||
      (shown.revision && seen.revision != shown.revision))
    actor.reject(fmt::format("key {}: a read at the version of #{} finds{}\n  {}", actor.name(step),
                             call.operation, describe(seen), describe(call)));
}

bool must_go(const Round& round, const Seen& seen) {
  const size_t lease = seen.lease.value_or(0);
  return (seen.ttl_ms > 0 && seen.ttl_ms <= kShortTtlMsMax) ||
         (lease <= kLeases && round.leases[lease].must_end);
}

// An error: the cluster has not answered. Otherwise the call that has found something overdue.
Result<const Call*> find_overdue(Actor& actor) {
  const Round& round = actor.round;
  for (const bool in_memory : {false, true}) {
    const std::bitset<kNames> used((round.used >> (in_memory ? kNames : 0)).to_ulong());
    if (used.any()) {
      const Call& listing = perform(actor, "v1 listing", {.is_ephemeral = in_memory});
      if (listing.outcome != Call::Outcome::kDone) return not_committed();
      if (std::ranges::any_of(listing.steps,
                              [&](const Step& step) { return must_go(round, step.before); }))
        return &listing;
    }
    if (!round.used_locks[in_memory ? 1 : 0]) continue;
    const Call& shown =
        perform(actor, "native lock", {.service = LockStep(), .is_ephemeral = in_memory});
    if (shown.outcome != Call::Outcome::kDone) return not_committed();
    for (const SeenHold& hold : std::get<LockStep>(*shown.service).holds)
      if (hold.left_ms <= kShortTtlMsMax) return &shown;
  }
  return nullptr;
}

}  // namespace

void audit(Actor& actor) {
  constexpr std::array kTransactions{"native transaction", "native plan", "v1 transaction",
                                     "script", "redis MULTI"};
  constexpr std::array kListings{"native listing", "v1 listing", "compat listing", "redis KEYS"};
  constexpr int kPastReads = 2;
  Call all;
  for (size_t key = 0; key < kKeys; ++key) {
    if (!actor.round.used[key]) continue;
    all.steps.push_back({.key = key});
    const Call& get = perform_get(actor, key);
    if (get.outcome != Call::Outcome::kDone) return;
    if (get.steps[0].before.type == Type::kList)
      perform(actor, "redis", {.steps = {{.verb = Verb::kRange, .key = key}}});
  }
  if (all.steps.empty()) return;
  if (is_ephemeral(all.steps.back().key))
    perform(actor, "script", all);
  else if (actor.random.chance(2, 3))
    perform(actor, kTransactions[actor.random.below(kTransactions.size())], all);
  else
    perform(actor, kListings[actor.random.below(kListings.size())]);
  for (int i = 0; i < kPastReads; ++i) audit_past(actor);
}

// The time to live may have stood still under the faults.
bool audit_after_healing(Actor& actor) {
  constexpr int64_t kLastPauseMs = 16'000;
  for (int64_t pause_ms = 500;; pause_ms *= 2) {
    const Result<const Call*> overdue = find_overdue(actor);
    if (!overdue) return false;
    if (!*overdue) break;
    if (pause_ms > kLastPauseMs) {
      actor.reject("a key or a hold outlives its time to live or its lease by 30s\n  " +
                   describe(**overdue));
      break;
    }
    actor.sleep(pause_ms);
  }
  audit(actor);
  if (actor.round.has_sequence)
    perform(actor, "native sequence",
            {.service = SequenceStep{.may_skip = has_blocks(actor.round)}});
  return true;
}

// Keys may still expire between two commands, so the listing lies between two counts. A late write
// could still mislead one attempt.
void audit_key_count(Actor& actor) {
  constexpr int kAttempts = 3;
  const std::array commands{redis::command_of("DBSIZE"), redis::command_of("KEYS *"),
                            redis::command_of("DBSIZE")};
  std::vector<redis::Value> replies;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    replies = actor.redis.open(actor.random)->call(actor.s, commands);
    if (!std::ranges::all_of(replies,
                             [](const auto& each) { return redis_outcome(each).has_value(); }))
      return;
    const int64_t listed = std::ssize(replies[1].items);
    if (replies[0].number >= listed && listed >= replies[2].number) return;
    actor.sleep(1'000);
  }
  actor.reject(fmt::format("DBSIZE is {} and then {}, but KEYS lists {} keys in between",
                           replies[0].number, replies[2].number, replies[1].items.size()));
}

}  // namespace kahuna::sim::records
