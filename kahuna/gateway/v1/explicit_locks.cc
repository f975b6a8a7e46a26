#include "kahuna/gateway/v1/explicit_locks.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "runtime/timer.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::gateway::v1 {
namespace {

using LockItem = txn::ClaimSet::value_type;

// Without a renewal, so a client that has died delays others no longer.
constexpr Duration kLockLasts = Duration::seconds(2);
// The client cannot renew the locks that a call has taken until that call ends.
constexpr Duration kRenewInterval = Duration::millis(100);

Result<> want_key(txn::ClaimSet& wanted, std::string_view key, bool exclusive) {
  RETURN_IF_ERROR(partition::validate_key(key));
  wanted[{partition::position_of(key), {}}].exclusive |= exclusive;
  return {};
}

Result<> want_range(txn::ClaimSet& wanted, const Input& range, bool exclusive) {
  std::string bucket = range.text("bucket");
  if (bucket.ends_with('/')) bucket.pop_back();
  const std::string from = range.text("from"), to = range.text("to");
  if (std::max({bucket.size(), from.size(), to.size()}) > partition::kKeyBytesMax)
    return fail(ErrorCode::kTooLarge, "the bucket or a bound is longer than a key may be");
  std::string first = partition::position_in(bucket, from.empty() ? bucket + "/" : from);
  std::string behind = partition::position_in(bucket, to.empty() ? bucket + "0" : to);
  if (first < behind) wanted[{std::move(first), std::move(behind)}].exclusive |= exclusive;
  return {};
}

Result<txn::ClaimSet> wanted_locks(const Input& in, const txn::ClaimSet& held) {
  txn::ClaimSet wanted;
  for (const std::string_view item : in.all("take_locks")) {
    if (wanted.size() == txn::kClaimsMax) break;
    const Input lock = in.item("take_locks", item);
    if (lock.has("key") == lock.has("range"))
      return fail(ErrorCode::kInvalid, "a lock needs exactly one of these fields: key range");
    const bool exclusive = !lock.flag("shared");
    RETURN_IF_ERROR(lock.has("key") ? want_key(wanted, lock.bytes("key"), exclusive)
                                    : want_range(wanted, lock.message("range"), exclusive));
  }
  if (in.flag("locks")) {
    if (in.has("range")) RETURN_IF_ERROR(want_range(wanted, in.message("range"), true));
    for (const std::string_view key : in.all("keys"))
      if (wanted.size() < txn::kClaimsMax && !held.contains({partition::position_of(key), {}}))
        RETURN_IF_ERROR(want_key(wanted, key, true));
  }
  std::erase_if(wanted, [&](const LockItem& lock) {
    const auto found = held.find(lock.first);
    return found != held.end() && (found->second.exclusive || !lock.second.exclusive);
  });
  return wanted;
}

client::Request lock_request(partition::CommandKind kind, uint64_t session, Timestamp age,
                             const LockItem& lock) {
  const auto& [from, to] = lock.first;
  client::Request request{
      .kind = static_cast<uint8_t>(kind), .writes = true, .key = partition::first_key_at(from)};
  request.body = make_body([&](auto& builder) {
    const auto first = bytes_in(builder, from), behind = bytes_in(builder, to);
    return txn::CreateLock(builder, session, age.value(), first, behind, lock.second.exclusive,
                           /*firm=*/false, static_cast<uint64_t>(kLockLasts.millis()));
  });
  return request;
}

void keep_renewing(Timer& timer, Call& call, const TransactionState& state) {
  timer.start_at(call.now() + kRenewInterval, [&] {
    renew_locks(call, state);
    keep_renewing(timer, call, state);
  });
}

Result<> acquire(Call& call, TransactionState& state, const txn::ClaimSet& wanted) {
  constexpr size_t kLocksAtOnce = 16;
  const uint64_t session = act_as_lock_owner(call, state.age);
  Timer renewal(*call.backend.host.clock);
  keep_renewing(renewal, call, state);
  for (auto next = wanted.begin(); next != wanted.end();) {
    std::vector<const LockItem*> some;
    for (; next != wanted.end() && some.size() < kLocksAtOnce; ++next) {
      some.push_back(&*next);
      state.locks[next->first] = {.exclusive = next->second.exclusive, .held = true};
      ++state.locks_taken;
    }
    const auto ask = [&](const LockItem* lock, auto done) {
      call.client.ask(lock_request(partition::kTxnLock, session, state.age, *lock),
                      std::move(done));
    };
    for (Result<client::Reply>& reply : call.ask_each<client::Reply>(some, ask)) {
      if (reply) continue;
      // Whatever became of the lock, the transaction has changed nothing.
      if (did_it_happen(reply.error().code) == Happened::kUnknown)
        reply.error().code = ErrorCode::kUnavailable;
      call.client.settings.age = state.age;
      return fail(std::move(reply.error()));
    }
  }
  return {};
}

}  // namespace

Result<> begin_now(Call& call, TransactionState& state) {
  // Many transactions begin at one moment, but their ages must differ.
  constexpr uint64_t kTie = 0xffff;
  ASSIGN_OR_RETURN(const client::Reply now, await<Result<client::Reply>>(call.s, [&](auto done) {
                     call.client.ask({.kind = static_cast<uint8_t>(node::kTimestampRequest)},
                                     std::move(done));
                   }));
  state.reads.at = now.version;
  state.reads.certain.clear();
  if (!state.age)
    state.age = Timestamp((now.version.value() & ~kTie) | (call.client.draw() & kTie));
  return {};
}

uint64_t act_as_lock_owner(Call& call, Timestamp age) {
  Hash128 hash;
  hash.add(age.value());
  return call.client.settings.lock_owner = hash.high() | 1U;
}

Result<> take_explicit_locks(Call& call, TransactionState& state) {
  ASSIGN_OR_RETURN(txn::ClaimSet wanted, wanted_locks(call.in, state.locks));
  while (!wanted.empty() && state.locks_taken + wanted.size() > txn::kClaimsMax)
    wanted.erase(std::prev(wanted.end()));
  if (wanted.empty()) return {};
  if (!state.age) state.age = call.client.settings.age;
  if (!state.age) RETURN_IF_ERROR(begin_now(call, state));
  RETURN_IF_ERROR(acquire(call, state, wanted));
  SOMETIMES(v1_transaction_takes_locks);
  // XLK1
  if (!state.reads.ranges.empty()) state.earlier[state.reads.at].merge(state.reads.ranges);
  state.reads.ranges.clear();
  state.reads.certain.clear();
  state.reads.at = {};
  return {};
}

void renew_locks(Call& call, const TransactionState& state) {
  txn::ReadSet held{.claims = state.locks, .has_claimed = true};
  if (state.reads.has_claimed)
    held.claims.insert(state.reads.claims.begin(), state.reads.claims.end());
  // Before its first read, a retry has only a state of the aborted attempt, without locks.
  txn::Attempt attempt(call.client, {}, state.age,
                       {.is_reserved = state.is_reserved || held.claims.empty()});
  attempt.adopt(held);
  attempt.renew_claims();
}

void release_explicit_locks(Call& call, Timestamp age, const txn::ClaimSet& locks) {
  if (locks.empty()) return;
  const uint64_t session = act_as_lock_owner(call, age);
  // One request releases all locks of the session in its partitions.
  std::set<PartitionId> partitions;
  for (const LockItem& lock : locks) {
    const auto& [from, to] = lock.first;
    if (!to.empty() ||
        partitions.insert(call.backend.service.view().map()->owner_of(from).id).second)
      call.client.ask(lock_request(partition::kTxnUnlock, session, age, lock),
                      [](const Result<client::Reply>&) {});
  }
}

}  // namespace kahuna::gateway::v1
