#include "kahuna/collections/key_expiry.h"

#include <algorithm>

#include "kahuna/collections/field_deadlines.h"

namespace kahuna::collections {
namespace {

// None: the value is no hash with deadlines.
std::optional<DeadlineSummary> deadlines_in(std::string_view value) {
  if (!has_field_deadlines(value) ||
      value.size() <= partition::kTreeTypeAt + DeadlineSummary::kBytes)
    return std::nullopt;
  return DeadlineSummary::read(value.substr(value.size() - DeadlineSummary::kBytes));
}

}  // namespace

OwnExpiry own_expiry(std::string_view value, TtlMs stored_ms, int64_t now_ms) {
  OwnExpiry own{.ttl_ms = stored_ms, .is_held = partition::is_held_ttl(stored_ms.value_or(0))};
  const std::optional<DeadlineSummary> fields = deadlines_in(value);
  if (own.is_held)
    own.ttl_ms = partition::own_ttl_ms(stored_ms.value_or(0));
  else if (fields && fields->last_ms != 0)
    own.ttl_ms = fields->key_ms == 0 || !stored_ms
                     ? std::nullopt
                     : TtlMs(*stored_ms + std::max<int64_t>(fields->key_ms - fields->last_ms, 0));
  own.has_expired_fields = fields && fields->first_ms <= std::max(now_ms, fields->expired_ms);
  own.is_emptied = fields && fields->last_ms != 0 && fields->last_ms <= now_ms;
  own.is_due = own.ttl_ms && *own.ttl_ms <= 0;
  if (own.is_due) own.ttl_ms = 1;
  return own;
}

TtlMs stored_ttl(std::string& value, TtlMs own_ms, int64_t now_ms) {
  std::optional<DeadlineSummary> fields = deadlines_in(value);
  if (!fields) return own_ms;
  fields->key_ms = own_ms ? now_ms + *own_ms : 0;
  value.replace(value.size() - DeadlineSummary::kBytes, DeadlineSummary::kBytes, fields->bytes());
  if (fields->last_ms == 0) return own_ms;
  return std::clamp<int64_t>(std::min(fields->last_ms - now_ms, own_ms.value_or(INT64_MAX)), 1,
                             partition::kOwnTtlMsMax);
}

}  // namespace kahuna::collections
