#include "kahuna/node/lock_table/lock_rules.h"

#include <optional>

#include "kahuna/partition/format/prefix_ranges.h"

namespace kahuna::node {
namespace {

using enum LockVerdict;

// LR3
bool has_grace(const LockTerms& request, const LockTerms& held) {
  if (held.kind == LockKind::kWrite) return !held.is_prepare || held.restarts || held.rank;
  return held.kind == LockKind::kAutomatic && request.kind == LockKind::kAutomatic;
}

// LR4
LockVerdict wait_unless_deeper(const LockTerms& request, const LockTerms& held) {
  const bool is_deeper = held.kind == LockKind::kAutomatic && request.depth > held.depth;
  return is_deeper && request.restarts ? kRestart : kWait;
}

// The pairs that do not go by age. None: they do.
std::optional<LockVerdict> meet_without_age(const LockTerms& request, bool exclusive,
                                            const LockTerms& held) {
  const bool is_write = request.kind == LockKind::kWrite;
  const bool is_automatic = request.kind == LockKind::kAutomatic;
  if (held.yields && !request.yields)  // LR5
    return (is_write ? exclusive : !is_automatic) ? kPreempt : kPass;
  if (is_explicit(held.kind)) {
    if (is_write && !exclusive) return kPass;
    if (held.kind == LockKind::kFirm) return is_automatic ? kPass : kWait;  // LR6
    if (request.kind == LockKind::kFirm || request.yields) return kWait;
    return std::nullopt;
  }
  // The reservation of a piece stands for its locks.
  if (request.is_piece || request.yields) return kPass;
  // The log orders a write behind a commit. The reads under an explicit lock wait for both kinds.
  if (held.kind == LockKind::kWrite && (is_write ? !held.is_prepare : !is_automatic)) return kPass;
  if (is_explicit(request.kind) && request.no_wait) return kPreempt;
  return std::nullopt;
}

}  // namespace

bool is_own_lock(const LockTerms& request, const LockTerms& held) {
  if (held.kind == LockKind::kWrite)
    return request.kind == LockKind::kWrite && held.owner == request.owner;
  if (held.kind == LockKind::kAutomatic || request.kind == LockKind::kAutomatic)
    return held.age == request.age || held.age == request.rank;
  return held.owner == (request.kind == LockKind::kWrite ? request.session : request.owner);
}

bool may_restart(const LockTerms& request) {
  return request.restarts && (request.depth > 0 || (request.is_prepare && !request.is_piece));
}

LockVerdict meet_lock(const LockTerms& request, bool exclusive, const LockTerms& held,
                      bool is_old) {
  if (const auto verdict = meet_without_age(request, exclusive, held)) return *verdict;
  const bool is_automatic = request.kind == LockKind::kAutomatic;
  if (request.seniority() < held.age) {
    if (has_grace(request, held) && !is_old) return wait_unless_deeper(request, held);
    const bool only_compares = request.kind == LockKind::kWrite && !exclusive;
    return is_automatic || only_compares || held.kind == LockKind::kWrite ? kPass : kPreempt;
  }
  // LR5. After a restart a write would only meet that lock again.
  if (is_explicit(held.kind) && is_old) return is_automatic ? kPass : kWait;
  return request.is_prepare && may_restart(request) ? kRestart : wait_unless_deeper(request, held);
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
  const bool passes = request.is_piece || (is_explicit(request.kind) && request.no_wait);
  if (passes) return kPass;
  return may_restart(request) ? kRestart : kWait;
}

}  // namespace kahuna::node
