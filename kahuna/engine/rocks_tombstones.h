// Keeps the tombstones that a listing steps over from growing with the rest of the store.
//
// RocksDB keeps a tombstone until it reaches the last level, which takes longer as the store grows. So the live names get
// tables of their own, and such a table is compacted once its tombstones make up a quarter of all live names.
// Names that fill many tables never reach that share, and rely on the usual compactions.
#pragma once

#include <rocksdb/options.h>

#include <memory>

#include "kahuna/engine/rocks_settings.h"

namespace kahuna::engine {

// Tombstones of less than `bytes_min` in a table start no compaction.
void compact_name_tombstones(rocksdb::Options& settings, std::shared_ptr<const RowsNeeded> needed,
                             uint64_t bytes_min);

}  // namespace kahuna::engine
