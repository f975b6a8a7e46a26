// The retry of an aborted session (node/transactions/losses.h).
//
// A client retries under a new id, so a session of the same user with the same first key counts as the retry. After a reader
// it gets a timestamp at which the remembered reads are certain. After an optimistic writer it claims that writer's keys.
// The next session of a winner would take a loser's entry. So a winner leaves one too, if its claim has met other
// transactions and the loss is recent.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/compat/session.h"
#include "kahuna/partition/format/position.h"
#include "runtime/probe.h"

namespace kahuna::gateway::compat {
namespace {

std::string loss_key(bool writes, const std::string& user, const std::string& first_key) {
  return (writes ? 'w' : 'r') + std::to_string(user.size()) + ':' + user + first_key;
}

}  // namespace

void Session::remember_reads(txn::Restart restart) {
  losses_.add({loss_key(/*writes=*/false, user(), first_read_)}, {.restart = std::move(restart)},
              cluster_.host.clock->now());
}

// Certain reads delay no other client, so all sessions may have them.
txn::Restart Session::certain_reads(const std::string& first_key) const {
  const node::Loss* loss =
      losses_.newest(loss_key(/*writes=*/false, user(), first_key), cluster_.host.clock->now());
  return loss ? loss->restart : txn::Restart();
}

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
  if (now - lost_at > node::Losses::kRemembered) return;
  const Timestamp age = has_lost ? durable_->age() : Timestamp();
  losses_.add(
      {loss_key(/*writes=*/true, user(), first_read_)},
      {.age = age, .restart = std::move(restart), .lasted = now - began_, .lost_at = lost_at}, now);
}

void Session::claim_for_retry(Suspend s, const std::string& first_key) {
  if (!first_read_.empty() || !options_.is_optimistic || options_.yields) return;
  const Clock& clock = *cluster_.host.clock;
  const auto failed = losses_.take(loss_key(/*writes=*/true, user(), first_key), 0, clock.now());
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
