#include "kahuna/txn/attempt_locks.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/prefix_ranges.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {
namespace {

constexpr auto kLockKind = static_cast<uint8_t>(wire::RequestKind::TxnLock);
constexpr auto kUnlockKind = static_cast<uint8_t>(wire::RequestKind::TxnUnlock);
constexpr auto kClaimKind = static_cast<uint8_t>(wire::RequestKind::TxnClaim);

void send_and_forget(RequestSender& sender, Request request) {
  sender.ask(std::move(request), [](const Result<Reply>&) {});
}

}  // namespace

// --- explicit locks ---

Request ExplicitLocks::make(uint8_t kind, Timestamp age, const std::string& key, const Range& range,
                            LockMode how) const {
  Request request{.kind = kind, .writes = true, .key = key, .timeout = timeout_};
  request.body = make_body([&](auto& builder) {
    const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
    return CreateLock(builder, session_, age.value(), from, to, how == LockMode::kExclusive);
  });
  return request;
}

Request ExplicitLocks::request(Timestamp age, const std::string& key, const Range& range,
                               LockMode how) {
  if (session_ == 0) session_ = sender_.draw() | 1U;
  // Some partitions of a range may grant the lock although the request fails.
  if (!range.second.empty()) ranges_.try_emplace(range, key);
  return make(kLockKind, age, key, range, how);
}

ClaimSet ExplicitLocks::ranges() const {
  ClaimSet all;
  for (const std::string& key : keys_) all[{partition::position_of(key), {}}].held = true;
  for (const auto& [range, key] : ranges_) all[range].held = true;
  return all;
}

void ExplicitLocks::on_committed(const AttemptWrites& writes) {
  std::erase_if(keys_, [&](const std::string& key) { return writes.contains(key); });
}

void ExplicitLocks::release(Timestamp age) {
  for (const std::string& key : std::exchange(keys_, {}))
    send_and_forget(sender_, make(kUnlockKind, age, key, {partition::position_of(key), {}}, {}));
  for (const auto& [range, key] : std::exchange(ranges_, {}))
    send_and_forget(sender_, make(kUnlockKind, age, key, range, {}));
}

// --- automatic locks ---

size_t AttemptClaims::held() const {
  return std::ranges::count_if(claims_, [](const auto& each) { return each.second.held; });
}

bool AttemptClaims::holds(const Range& range) const {
  const auto found = claims_.find(range);
  return found != claims_.end() && found->second.held;
}

ClaimSet AttemptClaims::next(const AttemptWrites& writes, const AttemptReads* reads) const {
  constexpr size_t kClaimBytesMax = size_t{1} << 20;
  ClaimSet all;
  size_t size = 0;
  const auto add = [&](const Range& range, ClaimState claim) {
    // A collection's root stands for its pages.
    const std::string key = partition::key_of(range.first);
    if (key.starts_with(partition::kLockPrefix) || !partition::owner_of_page(key).empty()) return;
    if (!all.contains(range)) {
      size += range.first.size() + range.second.size();
      if (size > kClaimBytesMax || all.size() + kQueuedReadsMax + 1 >= kClaimsMax) return;
    }
    all[range].exclusive |= claim.exclusive;
    all[range].held |= claim.held;
  };
  for (const auto& [range, claim] : claims_) add(range, claim);
  // Prefixes come before the limit is reached, since each stands for many keys.
  if (reads != nullptr)
    for (const auto& read : reads->all())
      if (partition::is_prefix_range(read.first.first)) add(read.first, {});
  for (const auto& write : writes.last())
    add({partition::position_of(write.first), {}}, {.exclusive = true});
  if (reads != nullptr)
    for (const auto& read : reads->all()) add(read.first, {});
  return all;
}

void AttemptClaims::adopt(const ReadSet& reads) {
  claims_ = reads.claims;
  has_claimed_ = reads.has_claimed;
}

Request AttemptClaims::make(Verb verb, Timestamp age, const ClaimSet& claims) const {
  const bool is_of_held = verb == Verb::kRenew || verb == Verb::kRelease;
  const bool has_snapshot = options_.bucket.empty() && !options_.one_partition;
  // The key only chooses the node that sends the claims to their partitions.
  Request request{.kind = kClaimKind, .timeout = is_of_held ? kCommitTimeoutMin : options_.timeout};
  request.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<Claim>> list;
    for (const auto& [range, claim] : claims) {
      if ((is_of_held && !claim.held) || list.size() == kClaimsMax) continue;
      if (request.key.empty() && range.second.empty()) request.key = partition::key_of(range.first);
      const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
      list.push_back(CreateClaim(builder, from, to, claim.exclusive, claim.held));
    }
    const auto vector = builder.CreateVector(list);
    ClaimsBuilder body(builder);
    body.add_age(age.value());
    body.add_claims(vector);
    body.add_snapshot(has_snapshot && !is_of_held);
    body.add_releases(verb == Verb::kRelease);
    body.add_renews(verb == Verb::kRenew);
    body.add_has_no_writes(verb == Verb::kClaimToRead);
    return body.Finish();
  });
  if (request.key.empty()) request.key = options_.bucket + "/";
  return request;
}

Request AttemptClaims::request(Timestamp age, bool has_no_writes) const {
  return make(has_no_writes ? Verb::kClaimToRead : Verb::kClaim, age, claims_);
}

void AttemptClaims::on_reply(bool is_granted) {
  for (auto& [range, claim] : claims_) claim.held = is_granted;
  has_claimed_ |= is_granted;
}

void AttemptClaims::on_queued(std::string position) {
  claims_[{std::move(position), std::string()}] = {.exclusive = true, .held = true};
}

void AttemptClaims::on_committed(const AttemptWrites& writes) {
  std::erase_if(claims_, [&](const auto& claim) {
    return writes.contains(partition::key_of(claim.first.first));
  });
}

void AttemptClaims::renew(Timestamp age, const ClaimSet& locks) const {
  if (std::ranges::any_of(locks, [](const auto& each) { return each.second.held; }))
    send_and_forget(sender_, make(Verb::kRenew, age, locks));
}

void AttemptClaims::release(Timestamp age) {
  if (held() == 0) return;
  send_and_forget(sender_, make(Verb::kRelease, age, claims_));
  for (auto& [range, claim] : claims_) claim.held = false;
}

// A request without claims is about the reservation.
void AttemptClaims::send_to_reservation(Verb verb, Timestamp age) const {
  std::string body = make_body([&](auto& builder) {
    ClaimsBuilder claims(builder);
    claims.add_age(age.value());
    claims.add_releases(verb == Verb::kRelease);
    claims.add_renews(verb == Verb::kRenew);
    return claims.Finish();
  });
  send_and_forget(
      sender_,
      {.kind = kClaimKind, .key = "/", .body = std::move(body), .timeout = kCommitTimeoutMin});
}

}  // namespace kahuna::txn
