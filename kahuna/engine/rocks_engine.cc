#include "kahuna/engine/rocks_engine.h"

#include <rocksdb/perf_level.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <mutex>

#include "kahuna/engine/garbage_ledger.h"
#include "kahuna/engine/rocks_batch.h"
#include "kahuna/engine/rocks_database.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::engine {

namespace {

using Marks = std::map<PartitionId, raft::LogPosition>;

constexpr Duration kSweepRetry = Duration::seconds(1);
constexpr Duration kHeldJobRetry = Duration::millis(200);
constexpr char kGarbageRow[] = {char(RowKind::kGarbage), '\0'};
constexpr size_t kMarkRowBytes = 1 + 8;
constexpr size_t kMarkValueBytes = 8 + 8;

void append_big(std::string& out, uint64_t v) {
  append_all(out, std::byteswap(v));
}
uint64_t read_big(std::string_view bytes) {
  uint64_t v = 0;
  for (size_t i = 0; i < 8; ++i) v = (v << 8) | uint8_t(bytes[i]);
  return v;
}

Result<Marks> read_marks(RocksDatabase& database, const rocksdb::Snapshot* snapshot) {
  Marks marks;
  bool malformed = false;
  std::string from(1, char(RowKind::kMark)), to(1, char(uint8_t(RowKind::kMark) + 1));
  RETURN_IF_ERROR(
      scan_rows(database, snapshot, {from, to}, [&](std::string_view row, std::string_view value) {
        malformed = row.size() != kMarkRowBytes || value.size() != kMarkValueBytes;
        if (malformed) return false;
        marks[PartitionId(read_big(row.substr(1)))] = {Index(read_big(value)),
                                                       Term(read_big(value.substr(8)))};
        return true;
      }));
  if (malformed) return fail(ErrorCode::kDamaged, "engine: malformed applied index");
  return marks;
}

class RocksView final : public View {
 public:
  explicit RocksView(std::shared_ptr<RocksDatabase> database) : database_(std::move(database)) {
    RocksScope scope(database_->entropy());
    database_->count_view(1);  // first: a job that does not see it must not see our snapshot either
    snapshot_ = database_->db().GetSnapshot();
  }
  ~RocksView() override {
    RocksScope scope(database_->entropy());
    database_->db().ReleaseSnapshot(snapshot_);
    database_->count_view(-1);
  }
  Result<> scan(std::string_view from, std::string_view to, const RowVisitor& visit) override {
    return scan_rows(*database_, snapshot_, {from, to}, visit);
  }
  // Read from the rows, of which a write under way may have added some.
  Result<Marks> applied() override { return read_marks(*database_, snapshot_); }

 private:
  std::shared_ptr<RocksDatabase> database_;
  const rocksdb::Snapshot* snapshot_;
};

// Adds up the writes of other threads, until the engine's own loop takes the sum.
class WriteLedger {
 public:
  struct Sum {
    Marks marks;
    size_t bytes = 0;
    Garbage garbage;
  };

  // After the batch was written.
  void add(const WriteBatch& batch) {
    const std::lock_guard lock(mutex_);
    for (const auto& [group, mark] : batch.marks()) sum_.marks[group] = mark;
    sum_.bytes += batch.size_bytes();
    sum_.garbage.add(batch.garbage());
    has_writes_ = true;
  }
  // All garbage of the engine, about.
  Garbage garbage() const {
    const std::lock_guard lock(mutex_);
    Garbage all = taken_garbage_;
    all.add(sum_.garbage);
    return all;
  }

  // These two belong to the engine's loop.
  std::optional<Sum> take() {
    if (!has_writes_) return std::nullopt;
    const std::lock_guard lock(mutex_);
    has_writes_ = false;
    taken_garbage_.add(sum_.garbage);
    return std::exchange(sum_, {});
  }
  void set_taken_garbage(const Garbage& garbage) {
    const std::lock_guard lock(mutex_);
    taken_garbage_ = garbage;
  }

 private:
  mutable std::mutex mutex_;
  std::atomic<bool> has_writes_ = false;  // spares the loop the lock
  Sum sum_;
  Garbage taken_garbage_;
};

class RocksEngine final : public Engine {
 public:
  RocksEngine(Host& host, RocksOptions options);
  ~RocksEngine() override { database_->cancel_jobs(); }

  Result<> open(Suspend suspend);

  Result<> write(const WriteBatch& batch) override;
  void start_write(std::shared_ptr<const WriteBatch> batch, Callback<void(Result<>)> done) override;
  std::shared_ptr<Writer> writer() override;
  Result<bool> get(std::string_view row, std::string& value) override;
  Result<> visit_rows(const Scan& scan, const RowVisitor& visit) override {
    return scan_rows(*database_, nullptr, scan, visit);
  }
  void keep(Retention retention) override {
    database_->keep(retention);
    consider_sweep();
  }
  void keep_less(const std::shared_ptr<const ShorterRetention>& shorter,
                 uint64_t garbage_bytes) override {
    database_->keep_less(shorter);
    garbage_.add_ripe(garbage_bytes);
    database_->set_mostly_garbage(shorter && garbage_.ripe_bytes() > stored_bytes() / 8 &&
                                  garbage_bytes > stored_bytes() / 256);
    consider_sweep();
  }
  Retention kept() const override { return database_->kept(); }
  std::unique_ptr<View> view(std::vector<RowRange> ranges) override;
  const Marks& applied() const override {
    take_other_writes();
    return applied_;
  }
  const Marks& flushed() const override { return flushed_; }
  size_t unflushed_bytes() const override {
    take_other_writes();
    return unflushed_bytes_;
  }
  uint64_t approximate_bytes(std::string_view from, std::string_view to) override {
    return database_->approximate_bytes(from, to);
  }
  uint64_t stored_bytes() const override { return database_->stored_bytes(); }
  Usage usage() const override {
    Usage usage = database_->usage();
    usage.garbage_bytes = ledger_->garbage().bytes;
    return usage;
  }
  void set_short_of_room(bool is_short) override {
    garbage_.set_short_of_room(is_short);
    consider_sweep();
  }
  bool awaits_horizon() const override {
    const Garbage all = ledger_->garbage();
    return all.version > kept().horizon && garbage_.is_worth_a_compaction(all.bytes, stored_bytes());
  }
  void flush(Callback<void(Result<>)> done) override;
  Result<uint64_t> scrub(Suspend suspend, size_t bytes_per_second) override;

 private:
  Result<> blocking(Suspend suspend, Callback<Result<>(RocksDatabase&)> work);
  using Alive = std::weak_ptr<bool>;
  Result<> load_marks();
  Result<> load_garbage();
  void consider_sweep();
  void sweep(std::shared_ptr<RocksDatabase::Sweep> sweep, uint64_t bytes);
  Result<> written(const WriteBatch& batch, Result<> result);
  void take_other_writes() const;
  void post_pump(Duration after = Duration());
  void pump();
  void start_production_flush();
  void finish_soon(Result<> result);
  void finish(Result<> result);

  Clock& clock_;
  Scheduler& scheduler_;
  Offload& offload_;
  Disk& disk_;
  std::string dir_;
  bool simulated_;
  const Pace pace_;
  const std::shared_ptr<WriteLedger> ledger_ = std::make_shared<WriteLedger>();
  mutable GarbageLedger garbage_;  // take_other_writes() changes the mutable members
  bool is_sweeping_ = false;
  std::shared_ptr<RocksDatabase> database_;
  bool writing_ = false;       // a start_write() is under way
  mutable Marks applied_;
  Marks flushed_, cut_;
  mutable size_t unflushed_bytes_ = 0;
  size_t flushing_bytes_ = 0;  // of the flush under way
  mutable bool unflushed_ = false;  // something was written since the last flush's cut
  Callback<void(Result<>)> done_;
  bool pump_posted_ = false;
  Timer held_jobs_timer_{clock_};
  bool pump_finishes_ = false;   // the flush under way ends when its jobs have run
  std::optional<Error> broken_;  // a flush has failed for good
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

RocksEngine::RocksEngine(Host& host, RocksOptions options)
    : clock_(*host.clock),
      scheduler_(*host.scheduler),
      offload_(*host.offload),
      disk_(*host.disk),
      dir_(options.dir),
      simulated_(options.simulated),
      pace_(options.pace),
      garbage_(options.garbage_bytes_min) {
  std::string path = simulated_ ? options.dir : host.disk->native_path(options.dir);
  if (!simulated_) seed_unscoped(host.random("rocksdb").next());
  database_ = std::make_shared<RocksDatabase>(
      std::move(options), std::move(path), host.random("rocksdb"), [this, alive = Alive(alive_)] {
        if (!alive.expired()) post_pump();
      });
}

Result<> RocksEngine::open(Suspend suspend) {
  // RocksDB would create its directory and never make the name durable.
  std::string parent = dir_.substr(0, dir_.rfind('/') == std::string::npos ? 0 : dir_.rfind('/'));
  RETURN_IF_ERROR(make_dir(suspend, disk_, dir_));
  RETURN_IF_ERROR(sync_dir(suspend, disk_, parent));
  if (simulated_) {
    RETURN_IF_ERROR(database_->open());
  } else {
    auto result = std::make_shared<Result<>>();
    offload(suspend, offload_, [database = database_, result] { *result = database->open(); });
    RETURN_IF_ERROR(std::move(*result));
  }
  RETURN_IF_ERROR(load_marks());
  return load_garbage();
}

// The tables of an older program have no note, and no filters for positions. One sweep gives them both.
Result<> RocksEngine::load_garbage() {
  std::string note;
  ASSIGN_OR_RETURN(const bool found, get(kGarbageRow, note));
  if (found && note.size() == 16)
    garbage_.written({read_big(note), Timestamp(read_big(note.substr(8)))});
  else
    garbage_.written({.bytes = stored_bytes()});
  garbage_.flush_begins();
  garbage_.flush_ended();
  ledger_->set_taken_garbage(garbage_.total());
  return {};
}

void RocksEngine::consider_sweep() {
  garbage_.ripen(kept().horizon);
  if (is_sweeping_ || broken_) return;
  garbage_.reclaimed(database_->take_reclaimed_bytes());
  ledger_->set_taken_garbage(garbage_.total());
  if (!garbage_.is_worth_a_compaction(garbage_.ripe_bytes(), stored_bytes())) return;
  is_sweeping_ = true;
  sweep(std::make_shared<RocksDatabase::Sweep>(database_->begin_sweep()), garbage_.ripe_bytes());
}

void RocksEngine::sweep(std::shared_ptr<RocksDatabase::Sweep> sweep, uint64_t bytes) {
  auto more = std::make_shared<Result<bool>>(false);
  auto go_on = [this, alive = Alive(alive_), sweep, bytes] {
    if (!alive.expired() && !broken_) this->sweep(sweep, bytes);
  };
  offload_.run(
      [weak = std::weak_ptr(database_), sweep, more] {
        if (const auto database = weak.lock()) *more = database->sweep(*sweep);
      },
      [this, alive = Alive(alive_), more, bytes, go_on] {
        if (alive.expired()) return;
        if (!*more) return (void)clock_.call_at(clock_.now() + kSweepRetry, go_on);
        if (**more) return go_on();
        is_sweeping_ = false;
        garbage_.reclaimed(std::max(bytes, database_->take_reclaimed_bytes()));
        consider_sweep();
      });
}

Result<> RocksEngine::load_marks() {
  ASSIGN_OR_RETURN(applied_, read_marks(*database_, nullptr));
  flushed_ = applied_;
  return {};
}

// --- reading and writing ---

// On any thread. `garbage` is that of the earlier batches.
Result<> write_to(RocksDatabase& database, const WriteBatch& batch, Garbage garbage) {
  database.pace();
  if (database.memtables_waiting() >= kMemtablesWaitingMax)
    return fail(database.failure_or({ErrorCode::kOverloaded, "engine: memtables wait to be flushed"}));
  RocksScope scope(database.entropy());
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
  auto [scratch, is_sorted] = to_rocks_batch(batch);
  for (const WriteBatch::LatePut& put : batch.late_puts()) scratch.Put(put.row, put.value());
  std::string row, value;
  garbage.add(batch.garbage());
  append_big(value, garbage.bytes);
  append_big(value, garbage.version.value());
  scratch.Put(kGarbageRow, value);
  for (const auto& [group, mark] : batch.marks()) {
    row.assign(1, char(RowKind::kMark));
    append_big(row, group.value());
    value.clear();
    append_big(value, mark.index.value());
    append_big(value, mark.term.value());
    scratch.Put(row, value);
  }
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  options.no_slowdown = true;
  options.memtable_insert_hint_per_batch = is_sorted;  // for a write beside others
  InsertionHints::use(is_sorted);
  rocksdb::Status status = database.write(options, scratch);
  database.point_iterators().invalidate();
  if (!status.ok()) return fail(database.failure_or(error_of(status)));
  return {};
}

class RocksWriter final : public Writer {
 public:
  RocksWriter(std::shared_ptr<RocksDatabase> database, std::shared_ptr<WriteLedger> ledger)
      : database_(std::move(database)), ledger_(std::move(ledger)) {}
  Result<> write(const WriteBatch& batch) override {
    database_->yield_to_loops();
    RETURN_IF_ERROR(write_to(*database_, batch, ledger_->garbage()));
    ledger_->add(batch);
    return {};
  }

 private:
  const std::shared_ptr<RocksDatabase> database_;
  const std::shared_ptr<WriteLedger> ledger_;
};

std::shared_ptr<Writer> RocksEngine::writer() {
  return std::make_shared<RocksWriter>(database_, ledger_);
}

void RocksEngine::take_other_writes() const {
  const auto sum = ledger_->take();
  if (!sum) return;
  for (const auto& [group, mark] : sum->marks) applied_[group] = mark;
  garbage_.written(sum->garbage);
  unflushed_bytes_ += sum->bytes;
  unflushed_ = true;
}

Result<> RocksEngine::write(const WriteBatch& batch) {
  CHECK(!writing_);
  if (broken_) return fail(*broken_);
  return written(batch, write_to(*database_, batch, ledger_->garbage()));
}

void RocksEngine::start_write(std::shared_ptr<const WriteBatch> batch,
                              Callback<void(Result<>)> done) {
  CHECK(!std::exchange(writing_, true));
  auto result = std::make_shared<Result<>>();
  if (broken_) *result = fail(*broken_);
  offload_.run(
      [database = database_, batch, result, garbage = ledger_->garbage()] {
        database->yield_to_loops();
        if (*result) *result = write_to(*database, *batch, garbage);
      },
      [this, alive = Alive(alive_), batch, result, done = std::move(done)]() mutable {
        if (alive.expired()) return;
        writing_ = false;
        done(written(*batch, std::move(*result)));
      });
}

Result<> RocksEngine::written(const WriteBatch& batch, Result<> result) {
  if (!result) {
    if (result.error().code == ErrorCode::kOverloaded) SOMETIMES(rocks_engine_refuses_to_stall);
    return result;
  }
  take_other_writes();  // one of them may have the first mark of a split's child
  for (const auto& [group, mark] : batch.marks()) applied_[group] = mark;
  garbage_.written(batch.garbage());
  ledger_->set_taken_garbage(garbage_.total());
  unflushed_bytes_ += batch.size_bytes();
  unflushed_ = true;
  return {};
}

Result<bool> RocksEngine::get(std::string_view row, std::string& value) {
  RocksScope scope(database_->entropy());
  rocksdb::Status status = database_->db().Get(rocksdb::ReadOptions(), row, &value);
  if (status.ok()) return true;
  if (status.IsNotFound()) return false;
  return fail(error_of(status));
}

std::unique_ptr<View> RocksEngine::view(std::vector<RowRange>) {
  return std::make_unique<RocksView>(database_);
}

// --- flushing ---

void RocksEngine::flush(Callback<void(Result<>)> done) {
  if (done_ || broken_) {
    Result<> refusal = broken_ ? Result<>(fail(*broken_))
                               : fail(ErrorCode::kOverloaded, "a flush is already under way");
    scheduler_.post([alive = Alive(alive_), done = std::move(done), refusal]() mutable {
      if (!alive.expired()) done(std::move(refusal));
    });
    return;
  }
  done_ = std::move(done);
  cut_ = applied();
  garbage_.flush_begins();
  flushing_bytes_ = std::exchange(unflushed_bytes_, 0);
  if (!std::exchange(unflushed_, false)) return finish_soon({});
  if (!simulated_) return start_production_flush();
  Result<bool> started = database_->start_flush();
  if (!started) return finish_soon(fail(std::move(started.error())));
  if (!*started) return finish_soon({});
  pump_finishes_ = true;
  post_pump();
}

// Away from the loop; in the simulator, where there is nothing else, on it.
Result<> RocksEngine::blocking(Suspend suspend, Callback<Result<>(RocksDatabase&)> work) {
  if (simulated_) return work(*database_);
  auto result = std::make_shared<Result<>>();
  offload(suspend, offload_, [database = database_, result, work = std::move(work)]() mutable {
    *result = work(*database);
  });
  return std::move(*result);
}

Result<uint64_t> RocksEngine::scrub(Suspend suspend, size_t bytes_per_second) {
  uint64_t bytes = 0;
  auto tables = std::make_shared<std::vector<RocksDatabase::Table>>();
  RETURN_IF_ERROR(blocking(suspend, [tables](RocksDatabase& database) {
    *tables = database.tables();
    return Result<>();
  }));
  for (const RocksDatabase::Table& table : *tables) {
    RETURN_IF_ERROR(
        blocking(suspend, [table](RocksDatabase& database) { return database.verify(table); }));
    bytes += table.bytes;
    suspend.sleep_until(clock_.now() + time_to_read(table.bytes, bytes_per_second));
  }
  RETURN_IF_ERROR(
      blocking(suspend, [](RocksDatabase& database) { return database.verify_manifest(); }));
  return bytes;
}

void RocksEngine::start_production_flush() {
  auto result = std::make_shared<Result<>>();
  offload_.run([database = database_, result] { *result = database->flush_and_wait(); },
               [this, alive = Alive(alive_), result] {
                 if (!alive.expired()) finish(std::move(*result));
               });
}

void RocksEngine::post_pump(Duration after) {
  if (std::exchange(pump_posted_, true)) return;
  if (pace_) after = after + pace_();
  auto task = [this, alive = Alive(alive_)] {
    if (!alive.expired()) pump();
  };
  if (after > Duration())
    clock_.call_at(clock_.now() + after, std::move(task));
  else
    scheduler_.post(std::move(task));
}

void RocksEngine::pump() {
  // A job that failed queues itself again at once, and wants a rest before that.
  bool ran = database_->run_one();
  pump_posted_ = false;
  if (ran) post_pump(database_->take_rest());  // one job a turn; stops by itself
  if (!ran && database_->has_queued_jobs())
    held_jobs_timer_.start_after(kHeldJobRetry, [this] { post_pump(); });
  if (!pump_finishes_) return;
  auto outcome = database_->flush_outcome();
  if (!outcome && !ran) outcome = fail(ErrorCode::kIo, "engine: a flush was abandoned");
  if (!outcome) return;
  pump_finishes_ = false;
  finish_soon(std::move(*outcome));
}

void RocksEngine::finish_soon(Result<> result) {
  auto task = [this, alive = Alive(alive_), result = std::move(result)]() mutable {
    if (!alive.expired()) finish(std::move(result));
  };
  if (pace_)
    clock_.call_at(clock_.now() + pace_(), std::move(task));
  else
    scheduler_.post(std::move(task));
}

void RocksEngine::finish(Result<> result) {
  if (result) {
    flushed_ = cut_;
    garbage_.flush_ended();
    consider_sweep();
  } else if (const ErrorCode code = result.error().code;
             code == ErrorCode::kOverloaded || code == ErrorCode::kNoSpace) {
    if (code == ErrorCode::kNoSpace) SOMETIMES(rocks_engine_flush_finds_disk_full);
    unflushed_ = true;
    unflushed_bytes_ += flushing_bytes_;
  } else {
    broken_ = result.error();
  }
  auto done = std::move(done_);
  done(std::move(result));
}

}  // namespace

Result<std::unique_ptr<Engine>> open_rocks_engine(Suspend suspend, Host& host, Fibers&,
                                                  RocksOptions options) {
  if (options.simulated && !rocks_interposed())
    return fail(ErrorCode::kInvalid,
                "this executable cannot simulate RocksDB: link it with -rdynamic");
  auto engine = std::make_unique<RocksEngine>(host, std::move(options));
  RETURN_IF_ERROR(engine->open(suspend));
  return std::unique_ptr<Engine>(std::move(engine));
}

}  // namespace kahuna::engine
