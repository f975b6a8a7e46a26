// How our databases are set up: RocksDB's options, and the filter that drops superseded records.
#pragma once

#include <rocksdb/options.h>
#include <rocksdb/slice_transform.h>

#include <atomic>
#include <memory>
#include <mutex>

#include "kahuna/engine/rocks_engine.h"
#include "runtime/error.h"

namespace kahuna::engine {

// Of flushes and compactions together. They hurry only when they fall behind, since the journal's
// syncs wait for their writes.
inline constexpr int64_t kCalmBytesPerSecond = int64_t{32} << 20;
inline constexpr int64_t kHurriedBytesPerSecondAndJob = int64_t{64} << 20;

// Our own bound on full memtables. RocksDB's is higher, since beyond it a flush is not begun any
// more unless somebody waits for it.
inline constexpr int kMemtablesWaitingMax = 3;

// Has rows looked for beside the row of the same kind that was inserted before, which helps batches
// in order of rows. RocksDB keeps one place per prefix for rows and removed ranges, which lie in
// different lists: while a batch removes ranges no hint may be used. Each writing thread sets it.
class InsertionHints final : public rocksdb::SliceTransform {
 public:
  static void use(bool on) { on_ = on; }
  const char* Name() const override { return "kahuna-insertion-hints"; }
  rocksdb::Slice Transform(const rocksdb::Slice& row) const override { return {row.data(), 1}; }
  bool InDomain(const rocksdb::Slice& row) const override { return on_ && !row.empty(); }

 private:
  static inline thread_local bool on_ = false;
};

// Decides which record rows a flush or compaction may drop. Set on the loop, read by RocksDB's
// threads when a job begins.
struct RowsNeeded {
  std::atomic<int> views{0};
  std::atomic<uint64_t> horizon{kTimelineBegins.value()};
  std::atomic<uint32_t> revisions{UINT32_MAX};
  std::atomic<uint64_t> reclaimed_bytes{0};  // of deleted keys, that jobs have dropped
  std::atomic<uint64_t> name_bytes{0};       // of the live names, about
  // Superseded::IsNewest; set before the database opens.
  std::function<bool(std::string_view row)> is_newest;

  std::mutex mutex;  // of `shorter`
  std::shared_ptr<const ShorterRetention> shorter;

  Retention kept() const { return {Timestamp(horizon.load()), revisions.load()}; }
  std::shared_ptr<const ShorterRetention> kept_less() {
    const std::scoped_lock lock(mutex);
    return shorter;
  }
};

// `env` null: production. Everything that decides what bytes are written is the same in both modes.
// A job that begins while there are views drops no record rows: RocksDB asks a filter even about rows
// that a snapshot still needs. One that began earlier drops only what a view taken since may do
// without, too.
rocksdb::Options rocks_settings(const RocksOptions& options, rocksdb::Env* env,
                                std::shared_ptr<RowsNeeded> needed,
                                std::shared_ptr<rocksdb::Cache> cache);

// With so many tables in level 0, the engine refuses writes. Flushes go on for a while.
int level0_tables_that_refuse(const RocksOptions& options);

// To read a file beside the open database. `direct`: from the disk, not from what the system keeps
// of it.
rocksdb::Options rocks_scrub_settings(rocksdb::Env* env, bool direct);

// kOverloaded: try again later; kNoSpace; kDamaged; kInUse; kIo.
Error error_of(const rocksdb::Status& status);

}  // namespace kahuna::engine
