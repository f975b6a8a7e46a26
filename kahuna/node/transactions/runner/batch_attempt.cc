// One attempt of a batch: its age, its claims and its commit.
#include <algorithm>

#include "kahuna/node/routing/service.h"
#include "kahuna/node/transactions/runner/batch.h"
#include "kahuna/node/transactions/runner/note_room.h"
#include "kahuna/partition/format/position.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "runtime/sync.h"

namespace kahuna::node {

std::string_view most_contended(const ContendedKeys& contended,
                                const std::vector<std::string>& keys, Time now) {
  std::string_view most;
  int highest = 0;
  for (const std::string& key : keys) {
    const int score = contended.score(key, now);
    if (score < highest || (score == highest && key >= most)) continue;
    most = key;
    highest = score;
  }
  return most;
}

// An age names the owner of automatic locks. So a batch gives up the age of a unit that has left.
Timestamp Batch::age_of_next_attempt() {
  const Timestamp age = attempt_ ? attempt_->age() : Timestamp();
  if (!age || age != unit_age_ || age == units_.front()->age) return age;
  attempt_->give_up();
  return {};
}

void Batch::add_known_claims(txn::ClaimSet& claims) const {
  constexpr size_t kKnownClaimsMax = 1024;
  for (const auto& unit : units_)
    for (const std::string& key : unit->written)
      if (claims.size() < kKnownClaimsMax && world_.contended.score(key, now()) > 0)
        claims[{partition::position_of(key), {}}].exclusive = true;
}

Result<txn::Attempt*> Batch::begin(txn::TransactionOptions options) {
  CHECK(!units_.empty());
  TxnUnit& first = *units_.front();
  Timestamp age = age_of_next_attempt();
  txn::Restart restart = attempt_ ? attempt_->restart() : txn::Restart();
  restart.conflict.clear();
  if (conflicts_ == 0)
    std::erase_if(restart.claims, [](const auto& each) { return !each.second.held; });
  const bool is_optimistic = first.is_optimistic && !is_shared() && !attempt_;
  options.restarts = !is_optimistic;
  // Another claim would release these locks first.
  const bool holds_claims = !first.held.empty();
  if (holds_claims) {
    CHECK(!is_shared());
    restart.claims = std::exchange(first.held, {});
  } else if (options.restarts) {
    add_known_claims(restart.claims);
  }
  if (!age && (conflicts_ > 0 || !restart.claims.empty() || first.has_waited))
    age = unit_age_ = first.age;
  Timestamp observed = world_.service.view().marks().version;
  for (const auto& unit : units_) observed = std::max(observed, unit->observed);

  const auto new_id = [&ids = world_.ids, &service = world_.service] {
    return ids.next(service.view().watermark());
  };
  const OperationId id = new_id();
  attempt_.reset();
  sender_ =
      std::make_unique<RouterSender>(world_.router, world_.host.random("attempt", id.sequence), id,
                                     new_id, observed, first_deadline(), first.is_ephemeral);
  sender_->charge = std::make_shared<MemoryCharge>(
      make_counted<MemoryAccount>(world_.service.budget(), MemoryAccount::Kind::kSignedIn));
  if (avoids_outages()) sender_->limits.refusals_for = kOutageMax;
  if (is_shared() || first.no_wait) sender_->refuse_to_wait();
  const bool claims = !restart.claims.empty() && !holds_claims;
  attempt_ = std::make_unique<txn::Attempt>(*sender_, std::move(options), age, std::move(restart));
  if (claims) RETURN_IF_ERROR(claim());
  return attempt_.get();
}

Result<> Batch::claim() {
  const auto met = await<Result<txn::Attempt::ContendedKeys>>(
      s, [&](auto done) { attempt_->claim(std::move(done)); });
  // After a final refusal the attempt runs without its claims.
  if (!met && (attempt_->is_overtaken() || may_retry(met.error().code) != Retry::kNever))
    return fail(met.error());
  if (met) met_.insert(met->begin(), met->end());
  if (now() < first_deadline()) return {};
  return fail(ErrorCode::kOverloaded, Reason::kQueueTimeout, waited_behind(anchor_));
}

void Batch::extend_deadline(Time until) {
  CHECK(!is_shared());
  units_.front()->deadline = std::max(units_.front()->deadline, until);
  sender_->extend_deadline(until);
}

void Batch::begin_execution() {
  executes_until_ = now() + kExecutionMax;
  charge_max_ = sender_->charge->bytes() + kExecutionBytesMax;
}

bool Batch::is_spent() const {
  return now() >= executes_until_ || sender_->charge->bytes() >= charge_max_;
}

Result<std::optional<txn::Committed>> Batch::commit(txn::CommitAs how) {
  // A unit's request lasts about so much longer than its deadline.
  constexpr Duration kCommitTimeMin = Duration::millis(200);
  CHECK_LE(how.receipts.size(), units_.size());
  if (now() >= first_deadline()) return std::nullopt;  // RUN5
  sender_->extend_deadline(now() + kCommitTimeMin);
  if (is_shared()) sender_->limits.outcome_until = deadline();
  how.anchor = anchor_;
  // Without receipts any written key will do, and one that this node leads saves a round trip.
  Service& service = world_.service;
  for (const std::string& key : units_.front()->written)
    if (how.anchor.empty() &&
        service.leader_of(service.view().partition_of(key)) == service.view().self() &&
        attempt_->writes(key))
      how.anchor = key;
  how.records_outcome = !how.receipts.empty();
  auto committed =
      attempt_->commit(s, fit_notes(std::move(how), *attempt_, noted_commit_bytes_max(service)));
  has_committed_ = committed && *committed;
  if (has_committed_) (*committed)->replayed = false;
  if (has_committed_) note_commit();
  return committed;
}

void Batch::note_commit() {
  if (is_shared()) {
    SOMETIMES(units_share_a_commit);
    world_.service.activity().contention.shared += units_.size();
    met_.insert(anchor_);
  }
  // A key that it has only read would become a queue of readers.
  std::erase_if(met_, [&](const std::string& key) { return !attempt_->writes(key); });
  for (const std::string& key : met_) world_.contended.raise(key, 1, now());
  if (!is_shared()) return;
  // A busy queue thus never asks its partitions whether they serve.
  const Time soon = now() + PartitionHealth::kAnswerLasts / 2;
  for (const auto& unit : units_)
    for (const std::string& key : unit->written)
      if (const PartitionId id = world_.service.view().partition_of(key);
          !world_.health.serves(id, soon).value_or(false) && attempt_->writes(key))
        world_.health.note(id, /*serves=*/true, now());
}

std::string_view Batch::contended_key_of(const TxnUnit& unit) const {
  const auto is_met = [&](const std::string& key) { return met_.contains(key); };
  return std::ranges::any_of(unit.written, is_met)
             ? most_contended(world_.contended, unit.written, now())
             : "";
}

}  // namespace kahuna::node
