// The automatic locks of an optimistic session that follows an aborted one (failed_sessions.h).
#include <algorithm>
#include <utility>

#include "kahuna/gateway/compat/session.h"
#include "kahuna/partition/format/position.h"
#include "runtime/probe.h"

namespace kahuna::gateway::compat {

void Session::remember_claims(bool has_lost) {
  if (!options_.is_optimistic || options_.yields) return;
  const txn::ReadSet reads = durable_->read_set();
  if (reads.ranges.size() > txn::kClaimsMax) return;
  // A session reads each key that it writes.
  txn::Restart restart;
  bool has_written = false;
  for (const auto& range : reads.ranges) {
    const bool is_written =
        range.second.empty() && durable_->writes(partition::key_of(range.first));
    restart.claims[range].exclusive = is_written;
    has_written |= is_written;
  }
  if (!has_written) return;
  const Time now = cluster_.host.clock->now();
  const Time lost_at = has_lost ? now : queued_after_.value_or(Time());
  // A lone client may meet the locks of its own last session, and would claim for ever.
  if (now - lost_at > FailedSessions::kRemembered) return;
  const Timestamp age = has_lost ? durable_->age() : Timestamp();
  failed_sessions_.add(user(), first_read_, {std::move(restart), age, now - began_, lost_at}, now);
}

void Session::claim_for_retry(Suspend s, const std::string& first_key) {
  if (!first_read_.empty() || !options_.is_optimistic || options_.yields) return;
  const Clock& clock = *cluster_.host.clock;
  const auto failed = failed_sessions_.take_writer(user(), first_key, clock.now());
  if (!failed) return;
  // One claim waits for a second. Without its locks the session runs all the same.
  constexpr int kClaimRoundsMax = 5;
  Timestamp age = failed->age;
  for (int round = 0; round < kClaimRoundsMax && clock.now() < locks_until_; ++round) {
    txn::Attempt attempt(durable_client_, {.runs_once = true, .restarts = true}, age,
                         failed->restart);
    const auto claimed = await<Result<txn::Attempt::ContendedKeys>>(
        s, [&](auto done) { attempt.claim(std::move(done)); });
    age = attempt.age();
    if (!claimed && attempt.is_overtaken()) continue;
    if (!claimed) return;
    SOMETIMES(session_claims_its_keys);
    if (!claimed->empty()) queued_after_ = failed->lost_at;
    durable_.emplace(std::move(attempt));
    first_read_ = first_key;
    began_ = clock.now();
    // Nothing shows whether the client lives, so the aborted session sets the time.
    return renew_claims_until(std::min(locks_until_, began_ + (failed->lasted * 2)));
  }
}

void Session::renew_claims_until(Time last) {
  constexpr Duration kRenewInterval = Duration::millis(100);
  const Time next = cluster_.host.clock->now() + kRenewInterval;
  if (next > last) return;
  renewal_.start_at(next, [this, last] {
    durable_->renew_claims();
    renew_claims_until(last);
  });
}

}  // namespace kahuna::gateway::compat
