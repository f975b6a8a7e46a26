// RocksDB's block cache, and a detector of blocks that could not be read.
//
// RocksDB 7.8 drops some errors of its iterators: that of the first block of a later table file of
// a level, and that of a block behind rows that a removed range covers. The iterator then leaves
// out the rest of that level and ends with status OK. The cache detects this: RocksDB looks for
// every block there first, and puts in each that it could read. A block that was looked for, was
// not there and did not come was unreadable.
#pragma once

#include <rocksdb/cache.h>

#include <atomic>
#include <cstdint>
#include <memory>

namespace kahuna::engine {

struct CacheCounts {
  std::atomic<uint64_t> hits{0}, misses{0};
};
// `counts` outlives the cache.
std::shared_ptr<rocksdb::Cache> make_block_cache(size_t bytes, int shard_bits, CacheCounts& counts);

// Watches the reads that this thread does through caches of make_block_cache(), while it lives.
class ReadWitness {
 public:
  ReadWitness() : before_(blocks_missing()) {}
  // Some block could not be read, whatever RocksDB says. Call it when no read is under way.
  bool saw_failure() const { return blocks_missing() != before_; }

 private:
  static int64_t blocks_missing();
  const int64_t before_;
};

}  // namespace kahuna::engine
