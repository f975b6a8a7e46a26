// Keeps RocksDB's reads from waiting for the disk while a CachedReads lives (cached_reads.h). Such a read gets
// what the system's page cache holds, and fails otherwise.
#pragma once

#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>

namespace kahuna::engine {

// For the files of a real machine.
std::shared_ptr<rocksdb::FileSystem> with_cached_reads(std::shared_ptr<rocksdb::FileSystem> base);

// The status of a file operation that would have to wait.
rocksdb::IOStatus refuse_to_wait();
// Counts those refusals on this thread. RocksDB's iterators may forget their status (rocks_cache.h).
uint64_t refusals_to_wait();

}  // namespace kahuna::engine
