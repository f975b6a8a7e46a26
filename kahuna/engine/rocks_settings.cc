#include "kahuna/engine/rocks_settings.h"

#include <rocksdb/compaction_filter.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/table.h>
#include <rocksdb/table_properties.h>

#include "kahuna/engine/ordered_rows.h"
#include "kahuna/engine/rocks_rate_limiter.h"
#include "kahuna/engine/rocks_tombstones.h"
#include "runtime/probe.h"

namespace kahuna::engine {

namespace {

// K3. A flush or compaction shows the filter its rows in ascending order, each once, newest value
// only, deletions not at all.
class SupersededFilter final : public rocksdb::CompactionFilter {
 public:
  explicit SupersededFilter(RowsNeeded& needed)
      : needed_(needed),
        kept_(needed.kept()),
        shorter_(needed.kept_less()),
        superseded_(kept_, needed.is_newest, shorter_.get()) {}
  Decision FilterV2(int, const rocksdb::Slice& row, ValueType type, const rocksdb::Slice& value,
                    std::string* new_value, std::string*) const override {
    if (type != ValueType::kValue || row.empty()) return Decision::kKeep;
    if (uint64_t version = 0; row[0] == char(RowKind::kDeadNames) && value.size() == sizeof version) {
      std::memcpy(&version, value.data(), sizeof version);
      return Timestamp(version) <= kept_.horizon ? Decision::kRemove : Decision::kKeep;
    }
    const bool drops = superseded_.may_drop(row.ToStringView(), value.ToStringView());
    if ((drops && superseded_.is_gone()) || superseded_.is_shortened())
      needed_.reclaimed_bytes += row.size() + value.size();
    if (!superseded_.replacement()) return drops ? Decision::kRemove : Decision::kKeep;
    *new_value = *superseded_.replacement();
    return Decision::kChangeValue;
  }
  const char* Name() const override { return "kahuna-superseded"; }

 private:
  RowsNeeded& needed_;
  const Retention kept_;
  const std::shared_ptr<const ShorterRetention> shorter_;
  mutable Superseded superseded_;  // one filter serves one job, on one thread
};

class SupersededFilterFactory final : public rocksdb::CompactionFilterFactory {
 public:
  explicit SupersededFilterFactory(std::shared_ptr<RowsNeeded> needed)
      : needed_(std::move(needed)) {}
  bool ShouldFilterTableFileCreation(rocksdb::TableFileCreationReason reason) const override {
    return reason == rocksdb::TableFileCreationReason::kFlush ||
           reason == rocksdb::TableFileCreationReason::kCompaction;
  }
  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context&) override {
    rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);  // of the job's thread
    if (needed_->views.load() > 0) {
      SOMETIMES(rocks_engine_keeps_rows_for_a_view);
      return nullptr;
    }
    return std::make_unique<SupersededFilter>(*needed_);
  }
  const char* Name() const override { return "kahuna-superseded"; }

 private:
  std::shared_ptr<RowsNeeded> needed_;
};

// Asks for the compaction of every table that removes a range of records. So the removal sinks level
// by level, and the room of a replica that has left comes back without further writes.
class RemovalSpotter final : public rocksdb::TablePropertiesCollector {
 public:
  rocksdb::Status AddUserKey(const rocksdb::Slice& row, const rocksdb::Slice&,
                             rocksdb::EntryType type, rocksdb::SequenceNumber, uint64_t) override {
    removes_ |=
        type == rocksdb::kEntryRangeDeletion && !row.empty() && row[0] == char(RowKind::kRecord);
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  bool NeedCompact() const override { return removes_; }
  const char* Name() const override { return "kahuna-removals"; }

 private:
  bool removes_ = false;
};

class RemovalSpotterFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new RemovalSpotter();
  }
  const char* Name() const override { return "kahuna-removals"; }
};

// The prefix of a record row, for Bloom filters. Tables name it, so the name never changes.
class PositionPrefix final : public rocksdb::SliceTransform {
 public:
  const char* Name() const override { return "kahuna-position"; }
  rocksdb::Slice Transform(const rocksdb::Slice& row) const override {
    return {row.data(), row.size() - kVersionSuffixBytes};
  }
  bool InDomain(const rocksdb::Slice& row) const override {
    return !record_position(row.ToStringView()).empty();
  }
};

constexpr uint64_t kBytesPerSync = uint64_t{512} << 10;

class NoLog final : public rocksdb::Logger {
 public:
  using Logger::Logger;
  void Logv(const char*, va_list) override {}
};

}  // namespace

// A scan or a compaction holds one block of each table of level 0, and a block may be a value of 1 MiB.
static int level0_tables_that_stop(const RocksOptions& options) {
  const int blocks_cached = static_cast<int>(options.block_cache_bytes >> 20);
  return std::min(options.level0_tables_max, std::max(blocks_cached, 24));
}

int level0_tables_that_refuse(const RocksOptions& options) {
  return std::min(48, level0_tables_that_stop(options));
}

rocksdb::Options rocks_settings(const RocksOptions& options, rocksdb::Env* env,
                                std::shared_ptr<RowsNeeded> needed,
                                std::shared_ptr<rocksdb::Cache> cache) {
  rocksdb::Options o;
  if (env) o.env = env;
  o.create_if_missing = true;
  o.stats_dump_period_sec = 0;
  o.stats_persist_period_sec = 0;
  o.db_host_id = "";
  o.paranoid_checks = true;
  // Each change of the set of tables writes a new manifest. An append that a power loss or a write
  // error tears would look like damage to the whole store.
  o.max_manifest_file_size = 1;

  // One writer for each loop. Only the batches of one group are inserted in parallel.
  o.allow_concurrent_memtable_write = true;
  o.max_write_batch_group_size_bytes = uint64_t{256} << 20;
  o.enable_write_thread_adaptive_yield = false;
  o.enable_pipelined_write = false;
  o.memtable_insert_with_hint_prefix_extractor = std::make_shared<InsertionHints>();
  o.prefix_extractor = std::make_shared<PositionPrefix>();
  o.memtable_prefix_bloom_size_ratio = 0.02;
  o.avoid_flush_during_shutdown = true;
  o.write_buffer_size = options.write_buffer_bytes;
  // Flushes that fail may add one each; one is written; and from one below the last on RocksDB
  // delays.
  o.max_write_buffer_number = 2 * kMemtablesWaitingMax + 2;

  // Writes are refused, not slowed, and only when compaction has fallen far behind.
  compact_name_tombstones(o, needed, options.garbage_bytes_min / 8);
  o.compaction_filter_factory = std::make_shared<SupersededFilterFactory>(std::move(needed));
  o.table_properties_collector_factories.push_back(std::make_shared<RemovalSpotterFactory>());
  // One flush at a time: RocksDB does not learn of a full disk (rocks_database.cc), so it would not
  // take back the later flushes of one that has failed.
  o.max_background_flushes = 1;
  o.max_background_compactions = options.jobs - 1;
  // They split the one compaction of level 0. They start their own threads, which a simulation cannot have.
  o.max_subcompactions = env ? 1 : static_cast<uint32_t>(std::clamp(options.jobs / 2, 1, 4));
  o.level0_file_num_compaction_trigger = options.level0_tables;
  o.max_bytes_for_level_base = 16 * options.write_buffer_bytes;
  o.level0_stop_writes_trigger = level0_tables_that_stop(options);
  o.level0_slowdown_writes_trigger = level0_tables_that_refuse(options);
  o.soft_pending_compaction_bytes_limit = 0;
  o.hard_pending_compaction_bytes_limit = 0;
  o.compression = rocksdb::kLZ4Compression;
  // A compaction soon rewrites the tables of level 0. The last entry holds for all further levels.
  o.compression_per_level = {rocksdb::kNoCompression, rocksdb::kLZ4Compression};
  o.level_compaction_dynamic_level_bytes = false;  // the default differs between RocksDB's releases
  o.target_file_size_base = options.table_bytes;

  // No thread and no retry behind our back: a background error stops the replica.
  o.max_bgerror_resume_count = 0;
  o.max_file_opening_threads = 1;
  o.max_open_files = options.open_files_max;
  o.skip_stats_update_on_db_open = true;
  o.use_fsync = false;
  o.allow_fallocate = false;
  // What is written goes to the disk as it comes, and no faster than this: the journal's syncs wait
  // for all that is on its way there.
  o.bytes_per_sync = kBytesPerSync;
  if (!env) {
    if (options.limits_write_rate)
      o.rate_limiter = make_rate_limiter(kHurriedBytesPerSecondAndJob * options.jobs);
    o.avoid_unnecessary_blocking_io = true;  // an iterator that ends on a loop deletes no file
    // A compaction has such a buffer for each table of level 0. A small node leaves it to the kernel.
    constexpr size_t kReadaheadBytes = size_t{1} << 20;
    const bool has_room = kReadaheadBytes * options.level0_tables_max <= 2 * options.write_buffer_bytes;
    o.compaction_readahead_size = has_room ? kReadaheadBytes : 0;
  }

  rocksdb::BlockBasedTableOptions table;
  table.block_cache = std::move(cache);
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.whole_key_filtering = false;
  o.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return o;
}

rocksdb::Options rocks_scrub_settings(rocksdb::Env* env, bool direct) {
  rocksdb::Options o;
  if (env) o.env = env;
  o.info_log = std::make_shared<NoLog>(rocksdb::InfoLogLevel::HEADER_LEVEL);
  o.use_direct_reads = direct;
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  o.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return o;
}

Error error_of(const rocksdb::Status& status) {
  std::string text = "engine: " + status.ToString();
  if (status.IsIncomplete() || status.IsBusy() || status.IsTryAgain())
    return Error(ErrorCode::kOverloaded, std::move(text));
  if (status.IsNoSpace()) return Error(ErrorCode::kNoSpace, std::move(text));
  if (status.IsCorruption()) return Error(ErrorCode::kDamaged, std::move(text));
  // Of the file LOCK; other errors speak of blocks.
  if (text.find("While lock file") != std::string::npos ||
      text.find("lock hold by") != std::string::npos)
    return Error(ErrorCode::kInUse, std::move(text));
  return Error(ErrorCode::kIo, std::move(text));
}

}  // namespace kahuna::engine
