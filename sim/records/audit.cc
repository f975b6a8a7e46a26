#include "sim/records/audit.h"

#include <fmt/core.h>

#include "sim/records/draws.h"
#include "sim/records/redis_commands.h"

namespace kahuna::sim::records {
namespace {

// A read at a version shows the value that an earlier read or put has shown with it.
void audit_past(Actor& actor) {
  const Call& call = actor.round.calls[actor.random.below(actor.round.calls.size())];
  if (call.outcome != Call::Outcome::kDone || call.steps.empty()) return;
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

}  // namespace

void audit(Actor& actor) {
  constexpr std::array kTransactions{"native transaction", "native plan", "v1 transaction",
                                     "script", "redis MULTI"};
  constexpr std::array kListings{"native listing", "v1 listing", "compat listing", "redis KEYS"};
  constexpr int kPastReads = 4;
  Call all;
  for (size_t key = 0; key < kKeys; ++key) {
    all.steps.push_back({.key = key});
    const Call& get = perform(actor, "native", {.steps = {{.key = key}}});
    if (get.outcome != Call::Outcome::kDone) return;
    if (get.steps[0].before.type == Type::kList)
      perform(actor, "redis", {.steps = {{.verb = Verb::kRange, .key = key}}});
  }
  if (actor.random.chance(2, 3))
    perform(actor, kTransactions[actor.random.below(kTransactions.size())], all);
  else
    perform(actor, kListings[actor.random.below(kListings.size())]);
  for (int i = 0; i < kPastReads; ++i) audit_past(actor);
}

// The time to live may have stood still under the faults.
bool audit_after_healing(Actor& actor) {
  constexpr int64_t kLastPauseMs = 16'000;
  for (int64_t pause_ms = 500;; pause_ms *= 2) {
    const Call& listing = perform(actor, "v1 listing");
    if (listing.outcome != Call::Outcome::kDone) return false;
    const auto late = std::ranges::find_if(
        listing.steps, [&](const Step& step) { return must_go(actor.round, step.before); });
    if (late == listing.steps.end()) break;
    if (pause_ms > kLastPauseMs) {
      actor.reject(fmt::format("key {} outlives its time to live or its lease by 30s\n  {}",
                               actor.name(*late), describe(listing)));
      break;
    }
    actor.sleep(pause_ms);
  }
  audit(actor);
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
