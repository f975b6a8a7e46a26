#include "runtime/memory_budget.h"

#include <algorithm>
#include <string>

#include "runtime/memory_refusals.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna {
namespace {

constexpr std::string_view kBudgetOption = "--request-memory-mib";

// MB2: the budget may be so full for a holder of that size.
size_t level_for(size_t held, size_t capacity) {
  if (held <= capacity / 512) return capacity / 16 * 15;
  return held <= capacity / 32 ? capacity / 8 * 7 : capacity / 4 * 3;
}

// MB4, for one account. The bytes that arrive during the check of a password must fit.
size_t share_before_sign_in(size_t capacity) {
  return std::max(capacity / 64, std::min(capacity / 8, size_t{4} << 20));
}

std::unexpected<Error> beyond_any_request(const MemoryBudget& budget) {
  return fail(ErrorCode::kTooLarge, Reason::kNeverFits,
              "the request needs more than " + std::to_string(budget.request_bytes_max() >> 20) +
                  " MiB of this node's memory; send or read less at a time, or raise " +
                  std::string(kBudgetOption));
}

}  // namespace

bool is_beyond_memory_budget(const Error& error) {
  return error.reason == Reason::kNeverFits;
}

Error no_memory() {
  return {ErrorCode::kOverloaded, Reason::kNoMemory,
          "this node has no memory for more requests; try again later"};
}

Error refusal_for_request(Error refusal, const CountedPtr<MemoryAccount>& account, size_t bytes) {
  if (refusal.code != ErrorCode::kOverloaded || refusal.reason != Reason::kNoMemory) return refusal;
  // The request's own bytes count twice here, so one that is too large is refused for certain.
  Result<> whole = MemoryCharge(account).admit(bytes);
  return !whole && is_beyond_memory_budget(whole.error()) ? std::move(whole.error())
                                                          : std::move(refusal);
}

Duration MemoryAccount::output_timeout(Duration usual) const {
  constexpr Duration kShortTimeout = Duration::seconds(5);
  const bool crowds_others =
      budget_->used() > budget_->capacity_ / 16 * 11 && bytes_ > budget_->capacity_ / 1024;
  return crowds_others ? std::min(usual, kShortTimeout) : usual;
}

void MemoryAccount::sign_in() {
  if (is_signed_in()) return;
  kind_ = Kind::kSignedIn;
  budget_->totals_->used_before_sign_in -= bytes_;
}

Result<> MemoryAccount::admit(size_t more, size_t held, size_t margin) const {
  MemoryBudget& budget = *budget_;
  const size_t capacity = budget.capacity_;
  const bool has_share =
      is_signed_in() || (bytes_ + more <= share_before_sign_in(capacity) &&
                         budget.totals_->used_before_sign_in + more <= capacity / 8);
  // MB5 spares a buffer, which has a margin: admitted work must end.
  const bool yields = margin == 0 && held > capacity / 32 && budget.totals_->is_near_limit &&
                      budget.used() > bytes_ + capacity / 3;
  if (yields) SOMETIMES(large_holder_yields_near_the_limit);
  if (has_share && !yields && budget.used() + more <= level_for(held, capacity) + margin) return {};
  SOMETIMES(memory_budget_refuses);
  ++budget.totals_->refusals;
  if (!is_signed_in() && pending_sign_ins == 0 && bytes_ + more > share_before_sign_in(capacity))
    return fail(ErrorCode::kUnauthenticated,
                "this cluster has users: present a password, a token or a certificate");
  // A buffer, which has a margin, passes its own size as `held`.
  if ((margin > 0 ? held : more) > budget.request_bytes_max() + margin)
    return beyond_any_request(budget);
  // One request may have several accounts, so its own bytes may be the cause.
  if (held > capacity / 4)
    return fail(ErrorCode::kOverloaded, Reason::kNoMemory,
                "this node has no memory for so much now; raise " + std::string(kBudgetOption) +
                    ", send less at a time, or try again later");
  return fail(no_memory());
}

Result<> MemoryCharge::admit(size_t more) const {
  if (!account_) return {};
  Result<> admitted = account_->admit(more);
  const MemoryBudget& budget = *account_->budget_;
  // The rest of its connection takes room too, and may last as long as this request.
  if (!admitted && account_->is_signed_in() &&
      bytes_ + more > budget.request_bytes_max() - budget.capacity() / 32)
    return beyond_any_request(budget);
  return admitted;
}

Result<> MemoryCharge::take(size_t more) {
  RETURN_IF_ERROR(admit(more));
  add(more);
  return {};
}

Result<> MemoryCharge::hold(size_t total) {
  if (account_ && total > bytes_ && !account_->is_guaranteed(total - bytes_))
    RETURN_IF_ERROR(account_->admit(total - bytes_, total, account_->budget_->capacity() / 16));
  set(total);
  return {};
}

}  // namespace kahuna
