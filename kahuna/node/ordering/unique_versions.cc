#include "kahuna/node/ordering/unique_versions.h"

#include <algorithm>

#include "kahuna/partition/format/versions.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/timeline.h"
#include "runtime/check.h"

namespace kahuna::node {

static_assert(txn::kSpacing == partition::kVersionBlock);

UniqueVersions::Keys UniqueVersions::keys_of(const partition::Command& command) {
  Keys keys;
  const auto add = [&keys](std::string_view key) {
    if (!key.starts_with(partition::kReservedPrefix)) keys.set(LastWrites::slot_of(key));
  };
  const partition::Kind& kind = partition::properties_of(command.kind);
  if (kind.is_inner)
    keys.set();
  else if (!kind.checks_itself)
    add(command.key);
  else if (kind.keys == partition::KeyPlace::kInWrites && !kind.writes_intents)
    partition::each_key_written(command, add);
  return keys;
}

Timestamp UniqueVersions::next(const Keys& keys, Timestamp last, Timestamp known) const {
  const Timestamp least(std::max(last, known).value() | 1U);
  // Any key may have a version that this object has not drawn.
  const bool is_taken = least == last && (last == version_ ? keys & written_ : keys).any();
  const uint64_t block = partition::block_start(least).value();
  const uint64_t offset = least.value() - block + (is_taken ? 2 : 0);
  if (offset <= partition::kLastUniqueOffset) return Timestamp(block + offset);
  if (const Timestamp first = partition::next_block(least).next();
      first < txn::last_version_after(least))
    return first;
  return std::max(least, Timestamp(block + partition::kSharedOffset));
}

void UniqueVersions::add(const Keys& keys, Timestamp last, Timestamp version) {
  CHECK_GE(version, last);
  if (version == version_)
    written_ |= keys;
  else
    written_ = version > last ? keys : ~Keys();
  version_ = version;
}

}  // namespace kahuna::node
