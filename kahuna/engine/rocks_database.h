// An open RocksDB with everything that must outlive it. Shared between the engine and blocking work
// under way on the Offload; whoever lets go last closes it.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/engine/rocks_cache.h"
#include "kahuna/engine/rocks_interpose.h"
#include "kahuna/engine/rocks_log.h"
#include "kahuna/engine/rocks_scans.h"
#include "kahuna/engine/rocks_settings.h"
#include "kahuna/engine/rocks_sim_env.h"
#include "runtime/callback.h"

namespace kahuna::engine {

class RocksDatabase : public std::enable_shared_from_this<RocksDatabase> {
 public:
  // `on_queued`: simulation only, see RocksSimEnv. Opens nothing yet.
  RocksDatabase(RocksOptions options, std::string path, RandomStream random,
                Callback<void()> on_queued);
  ~RocksDatabase();

  // Blocking.
  Result<> open();
  Result<> flush_and_wait();  // production only; ends as flush_outcome() does

  // Starts a flush: true when there is something to wait for. kOverloaded: compactions are behind;
  // kNoSpace: they have found the disk full.
  Result<bool> start_flush();
  // The final error of a job, or else `refusal`. No job runs after such an error, so a retry is futile.
  Error failure_or(Error refusal);
  // Of the flush started last: nothing while it is under way; kNoSpace: what it could not flush is
  // still in memory, and the next one will try again; other errors are final.
  std::optional<Result<>> flush_outcome();
  // Simulation only.
  // Runs one queued job; false when there is none.
  bool run_one();
  bool has_queued_jobs() const { return !env_->idle(); }
  // For so long no other job should run: the last one wanted to sleep.
  Duration take_rest() { return Duration::micros(env_->take_slept_micros()); }

  // What the tables hold now. Blocking, but short.
  struct Table {
    std::string path;
    uint64_t number = 0, bytes = 0;
  };
  std::vector<Table> tables();
  // Reads a table back and verifies it; fine when it is no longer needed. Blocking.
  Result<> verify(const Table& table);
  // The same for the list of tables. Blocking.
  Result<> verify_manifest();
  // A compaction of all that the tables hold at its start, a table at a time.
  struct Sweep {
    uint64_t sequence = 0, file_number = 0;  // the highest at the start
    // Tables of compactions that ran at the start. Those go by an earlier horizon, so their outputs are swept too.
    std::vector<uint64_t> compacting;
  };
  Sweep begin_sweep();
  // Blocking. False: the sweep is complete. kOverloaded: try again later.
  Result<bool> sweep(Sweep& sweep);
  // Ends long work early. Only reads follow.
  void cancel_jobs();
  // Sets the rate of flushes and compactions by their backlog.
  void pace();
  // Much of the store is garbage, so it grows faster than calm compactions free it.
  void set_mostly_garbage(bool is_so) { is_mostly_garbage_ = is_so; }
  // From now on event loops get a core before the calling thread, which keeps its share of the time.
  void yield_to_loops() const;

  // How many are full and not flushed yet.
  uint64_t memtables_waiting();
  uint64_t stored_bytes();
  Engine::Usage usage();
  uint64_t take_reclaimed_bytes() { return needed_->reclaimed_bytes.exchange(0); }
  uint64_t approximate_bytes(std::string_view from, std::string_view to);

  // A view is about to be taken, or was given up.
  void count_view(int by) { needed_->views.fetch_add(by); }
  void keep(Retention retention) {
    needed_->horizon = retention.horizon.value();
    needed_->revisions = retention.revisions;
  }
  void keep_less(std::shared_ptr<const ShorterRetention> shorter) {
    const std::scoped_lock lock(needed_->mutex);
    needed_->shorter = std::move(shorter);
  }
  Retention kept() const { return needed_->kept(); }

  bool simulated() const { return env_ != nullptr; }
  rocksdb::DB& db() { return *db_; }
  PointIterators& point_iterators() { return point_iterators_; }
  // DB::Write(), on any thread.
  rocksdb::Status write(const rocksdb::WriteOptions& options, rocksdb::WriteBatch& batch);
  // To hold around every RocksDB call on the loop's thread.
  RocksEntropy* entropy() { return entropy_ ? &*entropy_ : nullptr; }

 private:
  class Listener;
  void on_new_tables();
  int level0_tables();
  void resume_deletions();
  bool holds_compactions();

  RocksOptions options_;
  std::string path_;
  std::shared_ptr<RowsNeeded> needed_ = std::make_shared<RowsNeeded>();
  std::optional<RocksEntropy> entropy_;        // simulation only
  std::unique_ptr<RocksSimEnv> env_;           // simulation only
  std::unique_ptr<rocksdb::Env> machine_env_;  // otherwise
  std::shared_ptr<RocksLog> log_;
  CacheCounts cache_counts_;
  std::shared_ptr<rocksdb::Cache> cache_;
  std::unique_ptr<rocksdb::DB> db_;
  PointIterators point_iterators_;
  std::atomic<bool> is_open_{false};  // jobs may use db_
  std::atomic<bool> is_mostly_garbage_{false};

  std::mutex mutex_;  // the listener is called on RocksDB's threads
  std::condition_variable listened_;
  std::shared_ptr<rocksdb::RateLimiter> limiter_;  // null in the simulator
  std::optional<Error> job_error_;  // of a flush, or of the manifest, since start_flush()
  bool was_full_ = false;           // since a flush succeeded
};

}  // namespace kahuna::engine
