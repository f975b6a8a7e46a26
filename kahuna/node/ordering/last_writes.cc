#include "kahuna/node/ordering/last_writes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/hash.h"

namespace kahuna::node {

size_t LastWrites::slot_of(std::string_view key) {
  return hash64(as_bytes(key)) % kSlots;
}

void LastWrites::proposed(const partition::Command& command, Index at) {
  const auto note = [&](std::string_view key) { (*slots_)[slot_of(key)] = at; };
  const partition::Kind* kind = partition::find_kind(command.kind);
  if (kind->is_inner) {
    anywhere_ = at;
    return;
  }
  if (!slots_) slots_ = std::make_unique<Slots>();
  if (!kind->checks_itself) return note(command.key);
  // Resolve and Decide turn intents into versions, and a reader sees one or the other.
  if (kind->keys != partition::KeyPlace::kInWrites) return;
  partition::each_key_written(command, note);
  if (partition::takes_time(command)) timed_prepare_ = at;
}

Index LastWrites::of(std::string_view key) const {
  return std::max(anywhere_, slots_ ? (*slots_)[slot_of(key)] : Index());
}

Index LastWrites::before(const partition::Query& query, Index last) const {
  if (partition::properties_of(query.kind).reads_one_key) return std::min(of(query.key), last);
  if (query.kind != partition::kTxnCheck) return last;
  const std::optional<std::vector<std::string>> keys = partition::keys_checked(query);
  if (!keys) return last;
  Index latest = anywhere_;
  for (const std::string& key : *keys) latest = std::max(latest, of(key));
  return std::min(latest, last);
}

}  // namespace kahuna::node
