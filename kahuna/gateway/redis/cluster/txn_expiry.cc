// The times to live of a TxnDatabase. Commands see a key's own time, and the partition stores that of
// collections/key_expiry.h.
#include "kahuna/collections/collection.h"
#include "kahuna/collections/key_expiry.h"
#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {

// The source of held keys sends the deletions of their fields, too.
int64_t TxnDatabase::now_ms() {
  if (now_ms_ == 0 && !holds_keys_) now_ms_ = cluster_.wall_ms();
  return now_ms_;
}

void TxnDatabase::translate_found(std::string_view key, Found& found) {
  if (key.starts_with(partition::kFrontendStatePrefix)) return;
  Seen& seen = found.seen;
  const collections::OwnExpiry own = collections::own_expiry(seen.value, seen.ttl_ms, now_ms());
  found.loses_ttl = !own.is_held && collections::has_field_deadlines(seen.value);
  seen.ttl_ms = own.ttl_ms;
  seen.is_held = own.is_held;
  found.has_expired_fields = own.has_expired_fields && !own.is_held && !holds_keys_;
  if (holds_keys_ ? own.is_held : !own.is_absent()) return;
  SOMETIMES(redis_stored_key_reads_as_absent);
  seen = {.is_held = own.is_held};
  found.loses_ttl = true;
  found.lacks_value = false;
  found.is_of_clients = holds_keys_;
}

// The nodes' clocks differ a little. So the first command that finds a field expired writes the
// hash, even if it only reads. Otherwise HGET could answer nil, and then find the field on the next
// node.
Result<> TxnDatabase::record_expiry(std::string_view key, const Found& found) {
  using collections::Collection;
  std::string value;
  if (found.seen.exists) {
    ASSIGN_OR_RETURN(Collection hash,
                     Collection::open(*this, key, collections::Type::kHash, found.seen.value));
    ASSIGN_OR_RETURN(const bool is_new, hash.has_unrecorded_expiry());
    if (!is_new) return {};
    ASSIGN_OR_RETURN(value, hash.save());
  }
  SOMETIMES(redis_command_records_expired_fields);
  // The events of the running command do not describe this write.
  TxnEvents events = std::exchange(events_, {});
  value.empty() ? remove(key) : replace(key, value);
  events.on_expired_fields(key, /*is_emptied=*/value.empty());
  events_ = std::move(events);
  return {};
}

std::vector<std::string> TxnDatabase::replaced_keys() const {
  std::vector<std::string> keys;
  for (const auto& [key, slot] : slots_)
    if (slot.value && slot.found && slot.found->is_of_clients) keys.push_back(key);
  return keys;
}

void TxnDatabase::translate_written(std::string_view key, Slot& slot) {
  if (slot.removes || key.starts_with(partition::kFrontendStatePrefix)) return;
  static const Found kUnread;
  const Found& found = slot.found ? *slot.found : kUnread;
  const collections::TtlMs own_ms = slot.sets_expiry ? slot.ttl_ms : found.seen.ttl_ms;
  if (holds_keys_) {
    if (!slot.sets_expiry && found.seen.is_held) return;
    slot.ttl_ms = partition::held_ttl_ms(own_ms);
  } else if (collections::has_field_deadlines(slot.value ? *slot.value : found.seen.value)) {
    if (!slot.value) set_value(slot, found.seen.value);
    slot.ttl_ms = collections::stored_ttl(slot.value.value(), own_ms, now_ms());
  } else if (found.loses_ttl) {
    slot.ttl_ms = own_ms;
  } else {
    return;
  }
  slot.sets_expiry = true;
}

}  // namespace kahuna::gateway::redis
