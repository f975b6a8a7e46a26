#include "kahuna/engine/rocks_database.h"

#include <rocksdb/convenience.h>
#include <rocksdb/listener.h>
#include <rocksdb/rate_limiter.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/version.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#if ROCKSDB_MAJOR >= 8
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <chrono>
#include <utility>

#include "kahuna/engine/rocks_cached_files.h"
#include "kahuna/engine/rocks_names.h"
#include "kahuna/engine/rocks_reads.h"
#include "kahuna/engine/rocks_writes.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::engine {

namespace {

// Longer than this nobody sleeps on what a listener has said meanwhile.
constexpr auto kListenMax = std::chrono::milliseconds(5);
// Backlogs from which on the jobs hurry.
constexpr uint64_t kBehindMemtables = 2, kBehindBytes = uint64_t{2} << 30;
constexpr int kBehindTables = 16;  // in level 0

}  // namespace

// Hears how jobs end. RocksDB keeps it alive as long as the database.
//
// A full disk is hidden from RocksDB, which then keeps the memtables that it could not flush, and
// what they hold stays readable; flushing again tries again. Left alone it would refuse writes
// until DB::Resume(); in 7.8 a flush may claim success at once ever after, with nothing written.
class RocksDatabase::Listener final : public rocksdb::EventListener {
 public:
  using Reason = rocksdb::BackgroundErrorReason;
  explicit Listener(RocksDatabase& owner) : owner_(owner) {}
  void OnBackgroundError(Reason reason, rocksdb::Status* status) override {
    const bool full = status->IsNoSpace();
    std::lock_guard lock(owner_.mutex_);
    owner_.was_full_ = owner_.was_full_ || full;
    const bool has_failed = owner_.job_error_ && owner_.job_error_->code != ErrorCode::kNoSpace;
    // A compaction is tried again by itself.
    if (!has_failed && !(full && reason == Reason::kCompaction)) {
      owner_.job_error_ = error_of(*status);
      // RocksDB has stopped its jobs for good, even if the status sounds temporary.
      if (owner_.job_error_->code == ErrorCode::kOverloaded) owner_.job_error_->code = ErrorCode::kIo;
    }
    if (full) *status = rocksdb::Status::OK();
    owner_.listened_.notify_all();
  }
  void OnFlushBegin(rocksdb::DB*, const rocksdb::FlushJobInfo&) override { owner_.yield_to_loops(); }
  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    owner_.listened_.notify_all();
    owner_.on_new_tables();
  }
  // Event loops come first on a machine with few cores.
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    constexpr int kNiceness = 5;
    if (!owner_.simulated()) ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNiceness);
    owner_.yield_to_loops();
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    owner_.on_new_tables();
  }
  void OnErrorRecoveryBegin(Reason, rocksdb::Status, bool* by_itself) override {
    *by_itself = false;  // with a thread that polls
  }

 private:
  RocksDatabase& owner_;
};

RocksDatabase::RocksDatabase(RocksOptions options, std::string path, RandomStream random,
                             Callback<void()> on_queued)
    : options_(std::move(options)), path_(std::move(path)) {
  if (!options_.simulated) {
    machine_env_ = rocksdb::NewCompositeEnv(
        with_ordered_names(
            with_quotas_as_full_disks(
                with_persistent_reads(with_cached_reads(rocksdb::FileSystem::Default())))));
    log_ = std::make_shared<RocksLog>(*machine_env_, options_.on_warning);
    return;
  }
  entropy_.emplace(random);
  RocksScope scope(entropy());
  env_ = std::make_unique<RocksSimEnv>(*options_.simulated, std::move(on_queued));
  log_ = std::make_shared<RocksLog>(*env_, options_.on_warning);
}

RocksDatabase::~RocksDatabase() {
  RocksScope scope(entropy());
  if (!db_) return;
  is_open_ = false;
  rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/!simulated());
  while (run_one()) {
  }
  point_iterators_.invalidate();
  while (run_one()) {
  }
  db_.reset();
}

Result<> RocksDatabase::open() {
  RocksScope scope(entropy());
  cache_ = make_block_cache(options_.block_cache_bytes, simulated() ? 0 : 4, cache_counts_);
  needed_->is_newest = [this](std::string_view row) {
    return is_open_ && is_newest_row(*this, row);
  };
  rocksdb::Options settings = rocks_settings(options_, env_.get(), needed_, cache_);
  if (machine_env_) settings.env = machine_env_.get();
  settings.info_log = log_;
  settings.listeners.push_back(std::make_shared<Listener>(*this));
  limiter_ = settings.rate_limiter;
  rocksdb::DB* db = nullptr;
  rocksdb::Status status = rocksdb::DB::Open(settings, path_, &db);
  // A file that others name is missing, or the name is damaged.
  if (status.IsPathNotFound()) return fail(ErrorCode::kDamaged, "engine: " + status.ToString());
  if (!status.ok()) return fail(error_of(status));
  db_.reset(db);
  is_open_ = true;
  on_new_tables();
  return {};
}

void RocksDatabase::on_new_tables() {
  if (!is_open_) return;
  point_iterators_.invalidate();
  needed_->name_bytes = approximate_bytes(std::string(1, char(RowKind::kLiveNames)),
                                          std::string(1, char(RowKind::kDeadNames)));
  const size_t bytes = options_.block_cache_bytes;
  cache_->SetCapacity(bytes - std::min<size_t>(usage().index_bytes, bytes / 4 * 3));
  if (!options_.backlog_percent) return;
  // The backlog begins halfway to the number of tables that stops writes.
  const int full = level0_tables_that_refuse(options_);
  const int first = std::min(std::max(options_.level0_tables, full / 2), full - 1);
  *options_.backlog_percent = (std::clamp(level0_tables(), first, full) - first) * 100 / (full - first);
}

int RocksDatabase::level0_tables() {
  std::string tables;
  CHECK(db_->GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &tables));
  return std::stoi(tables);
}

void RocksDatabase::cancel_jobs() {
  log_->detach();
  if (!simulated() && is_open_.exchange(false))
    rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/false);
}

RocksDatabase::Sweep RocksDatabase::begin_sweep() {
  RocksScope scope(entropy());
  std::vector<rocksdb::LiveFileMetaData> files;
  db_->GetLiveFilesMetaData(&files);
  Sweep sweep{.sequence = db_->GetLatestSequenceNumber()};
  for (const auto& file : files) {
    sweep.file_number = std::max(sweep.file_number, file.file_number);
    if (file.being_compacted) sweep.compacting.push_back(file.file_number);
  }
  return sweep;
}

// Old rows sink level by level, and meet the values that they supersede. A table of the last level
// may hold both already, so it is rewritten in place.
Result<bool> RocksDatabase::sweep(Sweep& sweep) {
  yield_to_loops();
  RocksScope scope(entropy());
  std::vector<rocksdb::LiveFileMetaData> files;  // by level
  db_->GetLiveFilesMetaData(&files);
  if (!sweep.compacting.empty()) {
    SOMETIMES(rocks_engine_sweep_follows_a_compaction);
    for (const auto& file : files) {
      if (file.being_compacted && std::ranges::count(sweep.compacting, file.file_number) > 0)
        return fail(ErrorCode::kOverloaded, "an earlier compaction still runs");
      sweep.file_number = std::max(sweep.file_number, file.file_number);
    }
    sweep.compacting.clear();
  }
  const int last = files.empty() ? 0 : std::max(1, files.back().level);
  const auto next = std::ranges::find_if(files, [&](const auto& file) {
    return file.level < last ? file.smallest_seqno <= sweep.sequence
                             : file.file_number <= sweep.file_number;
  });
  if (next == files.end()) return false;
  if (needed_->views > 0) return fail(ErrorCode::kOverloaded, "a view holds the old rows");
  if (holds_compactions()) return fail(ErrorCode::kOverloaded, "compactions are held");
  SOMETIMES(rocks_engine_sweeps_a_table);
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // as in the settings
  options.output_file_size_limit = options_.table_bytes;
  const rocksdb::Status status =
      db_->CompactFiles(options, {next->name}, std::min(next->level + 1, last));
  on_new_tables();
  // Another job may have taken the table. The listener hears of the errors that matter.
  if (!status.ok()) return fail(ErrorCode::kOverloaded, "engine: " + status.ToString());
  return true;
}

Engine::Usage RocksDatabase::usage() {
  RocksScope scope(entropy());
  using Properties = rocksdb::DB::Properties;
  Engine::Usage usage{.cache_bytes = cache_->GetUsage(),
                      .cache_hits = cache_counts_.hits,
                      .cache_misses = cache_counts_.misses};
  CHECK(db_->GetIntProperty(Properties::kEstimateTableReadersMem, &usage.index_bytes));
  CHECK(db_->GetIntProperty(Properties::kSizeAllMemTables, &usage.buffer_bytes));
  return usage;
}

Result<> RocksDatabase::flush_and_wait() {
  CHECK(!simulated());
  ASSIGN_OR_RETURN(bool waits, start_flush());
  if (!waits) return {};
  for (;;) {
    if (auto outcome = flush_outcome()) return *outcome;
    if (!is_open_) return fail(ErrorCode::kClosed, "engine: it was closed during a flush");
    std::unique_lock lock(mutex_);
    listened_.wait_for(lock, kListenMax);
  }
}

Result<bool> RocksDatabase::start_flush() {
  RocksScope scope(entropy());
  {
    std::lock_guard lock(mutex_);
    if (job_error_ && job_error_->code == ErrorCode::kNoSpace) job_error_.reset();
  }
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;
  rocksdb::Status status = db_->Flush(options);
  if (status.ok()) return memtables_waiting() > 0;
  Error error = failure_or(error_of(status));
  if (const std::lock_guard lock(mutex_); error.code != ErrorCode::kOverloaded || !was_full_)
    return fail(std::move(error));
  resume_deletions();
  return fail(ErrorCode::kNoSpace, "engine: writes wait for a compaction, which found the disk full");
}

Error RocksDatabase::failure_or(Error refusal) {
  const std::lock_guard lock(mutex_);
  return job_error_ && job_error_->code != ErrorCode::kNoSpace ? *job_error_ : refusal;
}

std::optional<Result<>> RocksDatabase::flush_outcome() {
  bool was_full = false;
  Result<> outcome;
  // In this order: a job that fails says so before it puts its memtables back.
  const bool waiting = memtables_waiting() > 0;
  {
    std::lock_guard lock(mutex_);
    if (job_error_) outcome = fail(*job_error_);
    if (outcome && waiting) return std::nullopt;
    was_full =
        outcome ? std::exchange(was_full_, false) : outcome.error().code == ErrorCode::kNoSpace;
  }
  if (was_full) resume_deletions();
  return outcome;
}

void RocksDatabase::resume_deletions() {
#if ROCKSDB_MAJOR < 9
  // RocksDB keeps every file from the moment its manifest could not be written. The tables of failed
  // jobs would take the room of the next flush. rocks_names.h keeps the files that a restart needs.
  RocksScope scope(entropy());
  (void)db_->EnableFileDeletions(/*force=*/true);
#endif
}

std::vector<RocksDatabase::Table> RocksDatabase::tables() {
  RocksScope scope(entropy());
  std::vector<rocksdb::LiveFileMetaData> files;
  db_->GetLiveFilesMetaData(&files);
  std::vector<Table> tables;
  for (const auto& file : files)
    tables.push_back({file.db_path + file.name, file.file_number, file.size});
  std::sort(tables.begin(), tables.end(),
            [](const Table& a, const Table& b) { return a.number < b.number; });
  return tables;
}

Result<> RocksDatabase::verify(const Table& table) {
  rocksdb::Status status;
  {
    RocksScope scope(entropy());
    rocksdb::Env* env = simulated() ? env_.get() : machine_env_.get();
    auto read = [&](bool direct) {
      rocksdb::SstFileReader reader(rocks_scrub_settings(env, direct));
      rocksdb::Status opened = reader.Open(table.path);
      return opened.ok() ? reader.VerifyChecksum() : opened;
    };
    // The disk itself is asked, not what the system keeps of the file, unless its file system
    // cannot.
    if (!simulated()) status = read(true);
    if (simulated() || (!status.ok() && !status.IsCorruption())) status = read(false);
  }
  if (status.ok()) return {};
  const auto now = tables();
  if (std::none_of(now.begin(), now.end(),
                   [&](const Table& t) { return t.number == table.number; }))
    return {};
  if (status.IsPathNotFound())
    return fail(ErrorCode::kDamaged, "engine: " + table.path + " is missing");
  return fail(error_of(status));
}

Result<> RocksDatabase::verify_manifest() {
  RocksScope scope(entropy());
  rocksdb::Status status;
  // It may be replaced, or be added to, while it is read.
  for (int attempt = 0; attempt < kReadAttempts; ++attempt) {
    std::vector<std::string> families;
    status = rocksdb::DB::ListColumnFamilies(
        rocks_scrub_settings(simulated() ? env_.get() : machine_env_.get(), false), path_,
        &families);
    if (status.ok()) return {};
  }
  if (status.IsPathNotFound()) return fail(ErrorCode::kDamaged, "engine: " + status.ToString());
  return fail(error_of(status));
}

rocksdb::Status RocksDatabase::write(const rocksdb::WriteOptions& options,
                                     rocksdb::WriteBatch& batch) {
#ifdef __has_feature
#if __has_feature(thread_sanitizer)
  // The library is not instrumented, so the sanitizer misses how its writers hand over their batches.
  static std::mutex one_at_a_time;
  const std::lock_guard lock(one_at_a_time);
#endif
#endif
  return db_->Write(options, &batch);
}

void RocksDatabase::pace() {
  if (!limiter_) return;
  using Properties = rocksdb::DB::Properties;
  uint64_t bytes = 0;
  CHECK(db_->GetIntProperty(Properties::kEstimatePendingCompactionBytes, &bytes));
  const bool is_behind = memtables_waiting() >= kBehindMemtables || bytes >= kBehindBytes ||
                         level0_tables() >= kBehindTables || is_mostly_garbage_;
  limiter_->SetBytesPerSecond(is_behind ? kHurriedBytesPerSecondAndJob * options_.jobs
                                        : kCalmBytesPerSecond);
}

// A batch thread preempts no other when it wakes. From Linux 6.12 on, a waking thread also preempts
// one with a longer slice; the default is 3 ms at most. SCHED_IDLE would starve under full load.
void RocksDatabase::yield_to_loops() const {
  thread_local bool has_yielded = false;
  if (simulated() || std::exchange(has_yielded, true) || ::sched_getscheduler(0) != SCHED_OTHER)
    return;
  struct {  // sched_attr, which older C libraries lack
    uint32_t size = 48, policy = SCHED_BATCH;
    uint64_t flags = 0;
    int32_t nice = ::getpriority(PRIO_PROCESS, 0), priority = 0;
    uint64_t slice_ns = 4'000'000, deadline_ns = 0, period_ns = 0;
  } attributes;
  ::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

bool RocksDatabase::run_one() {
  if (!env_) return false;
  RocksScope scope(entropy());
  return env_->run_one(holds_compactions());
}

bool RocksDatabase::holds_compactions() {
  if (!is_open_ || !options_.holds_compactions) return false;
  uint64_t is_stopped = 0;
  CHECK(db_->GetIntProperty(rocksdb::DB::Properties::kIsWriteStopped, &is_stopped));
  return options_.holds_compactions(is_stopped != 0);
}

uint64_t RocksDatabase::stored_bytes() {
  RocksScope scope(entropy());
  uint64_t bytes = 0;
  CHECK(db_->GetIntProperty(rocksdb::DB::Properties::kTotalSstFilesSize, &bytes));
  return bytes;
}

uint64_t RocksDatabase::approximate_bytes(std::string_view from, std::string_view to) {
  if (from >= to) return 0;
  RocksScope scope(entropy());
  const rocksdb::Range range(from, to);
  uint64_t bytes = 0;
  const rocksdb::Status status = db_->GetApproximateSizes(
      {.include_memtables = true}, db_->DefaultColumnFamily(), &range, 1, &bytes);
  return status.ok() ? bytes : 0;
}

uint64_t RocksDatabase::memtables_waiting() {
  RocksScope scope(entropy());
  uint64_t waiting = 0;
  CHECK(db_->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &waiting));
  return waiting;
}

}  // namespace kahuna::engine

#ifdef __has_feature
#if __has_feature(thread_sanitizer)
// The library is not instrumented, so the sanitizer misses the atomics that publish a memtable's rows.
extern "C" const char* __tsan_default_suppressions() {  // NOLINT
  return "race:rocksdb::MemTable::Add\n";
}
#endif
#endif
