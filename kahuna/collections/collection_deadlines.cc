// The part of a Collection for hashes whose fields expire (COL4). Such a hash is never flat.
#include <algorithm>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/encoding.h"
#include "kahuna/collections/format.h"
#include "runtime/probe.h"

namespace kahuna::collections {

Result<> Collection::count_expired(std::string_view tail) {
  const DeadlineSummary summary = DeadlineSummary::read(tail);
  recorded_ms_ = summary.expired_ms;
  now_ms_ = std::max(pages_.storage().now_ms(), recorded_ms_);
  if (!is_over(summary.first_ms)) return {};
  SOMETIMES(hash_has_expired_fields);
  ASSIGN_OR_RETURN(expired_, deadlines().count_through(now_ms_));
  if (expired_ > size_) return damaged();
  return {};
}

Result<int64_t> Collection::last_expired_ms() {
  if (expired_ == 0) return 0;
  ASSIGN_OR_RETURN(const auto last, deadlines().at(expired_ - 1));
  return last.at_ms;
}

Result<bool> Collection::has_unrecorded_expiry() {
  ASSIGN_OR_RETURN(const int64_t last_ms, last_expired_ms());
  return last_ms > recorded_ms_;
}

Result<bool> Collection::add_deadline(Element& element) {
  if (!has_deadlines()) return true;
  ASSIGN_OR_RETURN(element.expires_ms, deadlines().find(element.name));
  return !is_over(element.expires_ms);
}

Result<> Collection::set_deadline(std::string_view name, int64_t expires_ms) {
  if (expires_ms == 0 && !has_deadlines()) return {};
  if (is_flat_) RETURN_IF_ERROR(make_tree());
  ASSIGN_OR_RETURN(const int64_t before, deadlines().find(name));
  expires_ms = std::clamp<int64_t>(expires_ms, 0, kFieldDeadlineMsMax);
  // A faster clock may have recorded a later expiry. The field must not end early because of that.
  if (is_over(expires_ms) && expires_ms > pages_.storage().now_ms()) expires_ms = now_ms_ + 1;
  expired_ += is_over(expires_ms) ? 1 : 0;
  return deadlines().change(name, before, expires_ms);
}

Result<> Collection::erase_field(std::string_view name, int64_t expires_ms) {
  if (size_-- == 0 || (is_over(expires_ms) && expired_-- == 0)) return damaged();
  RETURN_IF_ERROR(by_name().erase(name_key(name)));
  return deadlines().change(name, expires_ms, 0);
}

Result<> Collection::erase_if_expired(std::string_view name) {
  if (expired_ == 0) return {};
  ASSIGN_OR_RETURN(const int64_t expires_ms, deadlines().find(name));
  return is_over(expires_ms) ? erase_field(name, expires_ms) : Result<>();
}

// The bound keeps a small write small. It grows with the fields that the command has added, so that
// the expired ones cannot pile up.
Result<> Collection::erase_some_expired() {
  constexpr uint64_t kErasedMin = 32;
  for (uint64_t left = kErasedMin + (2 * added_); left > 0 && expired_ > 0; --left) {
    ASSIGN_OR_RETURN(const auto first, deadlines().at(0));
    if (!is_over(first.at_ms)) return damaged();
    RETURN_IF_ERROR(erase_field(first.name, first.at_ms));
  }
  return {};
}

}  // namespace kahuna::collections
