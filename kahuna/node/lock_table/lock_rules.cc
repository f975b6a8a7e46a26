#include "kahuna/node/lock_table/lock_rules.h"

#include "kahuna/partition/format/prefix_ranges.h"

namespace kahuna::node {
namespace {

using enum LockVerdict;

bool is_older(const LockTerms& request, const LockTerms& held) {
  return request.age < held.age;
}

LockVerdict explicit_meets(const LockTerms& request, const LockTerms& held) {
  if (held.kind == LockKind::kWrite) return kPass;  // its read waits for the write
  if (request.yields) return is_automatic(held.kind) ? kPass : kWait;
  const bool is_firm = request.kind == LockKind::kFirm;
  if (is_automatic(held.kind) && (is_firm || request.no_wait)) return kPreempt;
  return !is_firm && held.kind != LockKind::kFirm && is_older(request, held) ? kPreempt : kWait;
}

LockVerdict automatic_meets(const LockTerms& request, bool exclusive, const LockTerms& held,
                            bool is_old) {
  const bool is_read = request.kind == LockKind::kRead;
  if (is_automatic(held.kind)) return is_read && request.depth > held.depth ? kRestart : kWait;
  const bool wounds = request.has_locks && is_older(request, held);
  // Another prepare of that transaction may wait for this one. Its intent then decides by age.
  if (held.kind == LockKind::kWrite)
    return wounds && held.is_prepare && !held.restarts ? kPass : kWait;
  if (held.kind == LockKind::kFirm || is_old) return kPass;
  if (is_read) return request.depth > 0 ? kPass : kWait;
  if (!wounds) return kWait;
  return exclusive ? kPreempt : kPass;
}

LockVerdict write_meets(const LockTerms& write, bool exclusive, const LockTerms& held,
                        bool is_old) {
  const bool wounds = write.may_wound && is_older(write, held);
  const bool has_session = write.session.session != 0;
  // The holders of automatic locks may be waiting for its reservation.
  if (write.is_piece && (held.kind == LockKind::kWrite || is_automatic(held.kind))) return kPass;
  // The log orders it behind a commit. At an intent it aborts the younger transaction.
  if (held.kind == LockKind::kWrite) {
    if (!held.is_prepare || (wounds && (write.is_prepare || has_session))) return kPass;
    // LR3. The holder may wait for a claim, and that claim for another prepare of this transaction.
    return write.is_prepare && write.restarts && !held.restarts ? kRestart : kWait;
  }
  if (!is_automatic(held.kind)) {
    if (!exclusive) return kPass;
    if (wounds && held.kind != LockKind::kFirm) return kPreempt;
    // Automatic locks wait for its other intents, and the holder may wait for those locks.
    return write.restarts && write.is_prepare && !is_old ? kRestart : kWait;
  }
  const bool can_claim = held.kind == LockKind::kRead && !is_optimistic(held);
  if (has_session || (is_optimistic(write) && (wounds || can_claim))) return kPass;
  if (write.restarts && write.is_prepare) return kRestart;
  if (held.kind == LockKind::kClaim && meet_claim(write, is_old) == kRestart) return kRestart;
  // LR3. An older transaction has lost its claim here, but may still have it in a later partition,
  // where the younger one waits. So its commit must not wait, and by LR8 only the log may end it.
  const bool may_be_awaited =
      wounds && write.validates && held.kind == LockKind::kClaim && held.depth < kLastClaimDepth;
  return write.restarts && may_be_awaited ? kPass : kWait;
}

}  // namespace

bool is_own_lock(const LockTerms& request, const LockTerms& held) {
  if (held.kind == LockKind::kTurn) {  // LR6
    if (request.kind == LockKind::kTurn)
      return request.client == held.client && (!request.has_waited || request.age == held.age);
    return request.kind == LockKind::kWrite && is_optimistic(request) &&
           (held.client == 0 || held.client == request.client || request.is_prepare);
  }
  if (request.kind == LockKind::kTurn) return false;
  if (held.kind == LockKind::kWrite)
    return request.kind == LockKind::kWrite && held.owner == request.owner;
  if (is_automatic(held.kind) || is_automatic(request.kind)) return held.age == request.age;
  return held.owner == (request.kind == LockKind::kWrite ? request.session : request.owner);
}

LockVerdict meet_lock(const LockTerms& request, bool exclusive, const LockTerms& held,
                      bool is_old) {
  if (held.yields && !request.yields) {
    const bool takes_it =
        request.kind == LockKind::kWrite ? exclusive : !is_automatic(request.kind);
    return takes_it ? kPreempt : kPass;
  }
  if (request.kind == LockKind::kWrite) return write_meets(request, exclusive, held, is_old);
  return is_automatic(request.kind) ? automatic_meets(request, exclusive, held, is_old)
                                    : explicit_meets(request, held);
}

bool needs_own_lock(const LockTerms& request, const LockTerms& held) {
  return request.kind == LockKind::kWrite && request.session.session != 0 && !request.is_piece &&
         held.kind == LockKind::kClaim && held.age < request.age;
}

LockVerdict meet_claim(const LockTerms& write, bool is_old) {
  // LR3. The holder may read a further key, and wait there for an intent of this transaction.
  return write.is_prepare && write.validates && is_old ? kRestart : kWait;
}

bool waits_for_wide_lock(const LockTerms& request, LockKind kind, Timestamp age) {
  if (request.kind != LockKind::kWrite || request.is_ephemeral) return false;
  // A prepare writes no version of its own.
  if (kind == LockKind::kBarrier) return !request.is_prepare;
  // The large transaction may be waiting for the locks of a session.
  return request.session.session == 0 && age < request.age;
}

bool is_spared(const LockTerms& request, std::string_view to) {
  return request.is_of_other_protocol && partition::is_prefix_range_of_redis(to);
}

LockVerdict meet_waiter(const LockTerms& request) {
  switch (request.kind) {
    case LockKind::kReservation:
    case LockKind::kBarrier:
    case LockKind::kFirm: return kPass;
    case LockKind::kExplicit: return request.no_wait ? kPass : kWait;
    case LockKind::kRead: return request.depth > 0 ? kRestart : kWait;
    case LockKind::kTurn:
    case LockKind::kClaim: return kWait;
    case LockKind::kWrite: break;
  }
  if (is_optimistic(request) || request.session.session != 0 || request.is_piece) return kPass;
  return request.is_prepare ? kRestart : kWait;
}

}  // namespace kahuna::node
