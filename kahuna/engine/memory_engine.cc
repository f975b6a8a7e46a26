#include "kahuna/engine/memory_engine.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <vector>

#include "kahuna/engine/cached_reads.h"
#include "kahuna/engine/image.h"
#include "kahuna/engine/ordered_rows.h"
#include "runtime/check.h"
#include "runtime/pacer.h"
#include "runtime/probe.h"

namespace kahuna::engine {

namespace {

// A full image replaces the deltas once they are together larger than the state, and than this.
constexpr size_t kDeltaBytesMin = 256 * 1024;
constexpr std::string_view kAllRowsEnd = "\xff";  // above every RowKind

// What the flushing fiber shares with the engine: it may outlive the engine, or be cancelled.
struct FlushJob {
  // Here, so that the buffers outlive a cancelled fiber's write.
  std::string beginning;
  ImageParts::List rest;
  size_t bytes = 0;  // written
  std::unique_ptr<File> file;
  ImageName name;
};

// The next full image (M4). `rows` has each position as it was at some time during the copy.
// Replaying `later`, all operations since the copy began, brings each up to date.
struct StateCopy {
  ImageParts rows, later;
  std::string next_row;
  bool is_whole = false;
};

// A copy: this engine is a twin for tests, and for states that fit memory twice.
class MemoryView final : public View {
 public:
  MemoryView(const OrderedRows& rows, const std::vector<RowRange>& ranges, Marks marks)
      : marks_(std::move(marks)) {
    rows_.keep({.horizon = Timestamp(), .revisions = UINT32_MAX});  // what is here was kept
    for (const auto& [from, to] : ranges)
      rows.scan(from, to, [&](std::string_view row, std::string_view value) {
        rows_.put(row, value);
        return true;
      });
  }
  Result<> scan(std::string_view from, std::string_view to, const RowVisitor& visit) override {
    rows_.scan(from, to, visit);
    return {};
  }
  Result<Marks> applied() override { return marks_; }

 private:
  OrderedRows rows_;
  Marks marks_;
};

class MemoryWriter final : public Writer {
 public:
  using Write = std::function<Result<>(const WriteBatch&)>;
  explicit MemoryWriter(Write write) : write_(std::move(write)) {}
  Result<> write(const WriteBatch& batch) override {
    std::lock_guard lock(mutex_);
    return write_ ? write_(batch) : fail(ErrorCode::kClosed, "engine: it was closed");
  }
  void close() {
    std::lock_guard lock(mutex_);
    write_ = nullptr;
  }

 private:
  std::mutex mutex_;
  Write write_;
};

class MemoryEngine final : public Engine {
 public:
  // `fibers` and `disk` null: volatile.
  MemoryEngine(Scheduler& scheduler, Disk* disk, Fibers* fibers, std::string dir, Pace pace)
      : scheduler_(scheduler),
        disk_(disk),
        fibers_(fibers),
        dir_(std::move(dir)),
        pace_(std::move(pace)) {}
  ~MemoryEngine() override {
    if (writer_) writer_->close();
  }

  Result<> load(Suspend suspend);

  Result<> write(const WriteBatch& batch) override;
  void start_write(std::shared_ptr<const WriteBatch> batch, Callback<void(Result<>)> done) override;
  std::shared_ptr<Writer> writer() override;
  Result<bool> get(std::string_view row, std::string& value) override;
  Result<> visit_rows(const Scan& scan, const RowVisitor& visit) override;
  void keep(Retention retention) override {
    std::lock_guard lock(mutex_);
    rows_.keep(retention);
  }
  void keep_less(const std::shared_ptr<const ShorterRetention>& shorter,
                 uint64_t /*garbage_bytes*/) override {
    constexpr size_t kRowsAtOnce = 16'384;  // the loop serves no request meanwhile
    std::lock_guard lock(mutex_);
    if (shorter) rows_.keep_less(*shorter, kRowsAtOnce);
  }
  Retention kept() const override {
    std::lock_guard lock(mutex_);
    return rows_.kept();
  }
  std::unique_ptr<View> view(std::vector<RowRange> ranges) override {
    std::lock_guard lock(mutex_);
    return std::make_unique<MemoryView>(rows_, ranges, applied_);
  }
  const Marks& applied() const override;
  const Marks& flushed() const override { return flushed_; }
  size_t unflushed_bytes() const override { return unflushed_bytes_; }
  void flush(Callback<void(Result<>)> done) override;
  Result<uint64_t> scrub(Suspend suspend, size_t bytes_per_second) override;

 private:
  Result<std::vector<ImageName>> list_images(Suspend suspend);
  Result<> store(const WriteBatch& batch);
  void replay(std::string_view operations);
  WriteBatch restate_removed_records(const WriteBatch& batch) const;
  void note(std::string_view operations);
  void begin_copy();
  void copy_slice();
  std::shared_ptr<FlushJob> make_job();
  void post(Callback<void()> task);
  Result<> write_image(Suspend suspend, FlushJob& job);
  Result<> remove_older(Suspend suspend, uint64_t than);
  void finish(Result<> result);

  Scheduler& scheduler_;
  Disk* disk_;
  Fibers* fibers_;
  std::string dir_;
  const Pace pace_;
  mutable std::mutex mutex_;  // E6: guards all that store() uses
  OrderedRows rows_;
  Marks applied_, flushed_;
  mutable Marks shown_;  // applied_, for the engine's own loop
  mutable std::atomic<bool> is_shown_ = false;
  std::shared_ptr<MemoryWriter> writer_;

  std::optional<StateCopy> copy_;  // until its image is durable
  ImageParts pending_;          // operations since the last image's cut, as in WriteBatch
  bool marks_pending_ = false;  // a mark changed since then
  std::atomic<size_t> unflushed_bytes_ = 0;
  size_t delta_bytes_ = 0;   // of the deltas above the last full image
  uint64_t last_image_ = 0;  // number of the newest image
  bool has_full_ = false;

  bool writing_ = false;           // a start_write() is under way
  std::shared_ptr<FlushJob> job_;  // while a flush is under way
  Marks cut_;
  Callback<void(Result<>)> done_;
  std::optional<Error> broken_;  // M3
  // Expires with the engine, so that what was posted knows.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

void MemoryEngine::replay(std::string_view operations) {
  bool whole = WriteBatch::for_each_in(operations, [&](const WriteBatch::Operation& operation) {
    switch (operation.kind) {
      case WriteBatch::kPut: rows_.put(operation.row, operation.value); break;
      case WriteBatch::kRemove: rows_.remove(operation.row); break;
      case WriteBatch::kRemoveRange: rows_.remove_range(operation.row, operation.value); break;
    }
  });
  CHECK(whole);  // ours, or behind a good checksum
}

// Images still hold the rows that M1 has dropped. Where newer rows are removed, those would be the
// newest after a restart. So the image gets the rows of such a position as they are now.
WriteBatch MemoryEngine::restate_removed_records(const WriteBatch& batch) const {
  WriteBatch restated;
  std::string last;
  WriteBatch::for_each_in(batch.bytes(), [&](const WriteBatch::Operation& operation) {
    const std::string_view position = record_position(operation.row);
    if (operation.kind != WriteBatch::kRemove || position.empty() || position == last) return;
    last = position;
    const std::string end = last + std::string(kVersionSuffixBytes + 1, '\xff');
    restated.remove_range(last, end);
    rows_.scan(last, end, [&](std::string_view row, std::string_view value) {
      restated.put(row, value);
      return true;
    });
  });
  return restated;
}

// Those that count: the newest full one, and what follows it.
Result<std::vector<ImageName>> MemoryEngine::list_images(Suspend suspend) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, list(suspend, *disk_, dir_));
  uint64_t full = 0;
  std::vector<uint64_t> deltas;
  for (const std::string& name : names) {
    auto image = parse_image_name(name);
    if (!image) continue;
    if (image->full)
      full = std::max(full, image->number);
    else
      deltas.push_back(image->number);
  }
  std::vector<ImageName> chain;
  if (full) chain.push_back({full, true});
  for (uint64_t number : deltas)  // ascending, as names are
    if (number > full) chain.push_back({number, false});
  return chain;
}

Result<> MemoryEngine::load(Suspend suspend) {
  RETURN_IF_ERROR(make_dir(suspend, *disk_, dir_));
  RETURN_IF_ERROR(sync_dir(suspend, *disk_, ""));
  // What is read here counts as flushed, but a process that died may have left a name behind that
  // would not survive a loss of power.
  RETURN_IF_ERROR(sync_dir(suspend, *disk_, dir_));
  ASSIGN_OR_RETURN(std::vector<ImageName> chain, list_images(suspend));
  const uint64_t full = !chain.empty() && chain.front().full ? chain.front().number : 0;
  last_image_ = full;
  for (ImageName name : chain) {
    if (!name.full && name.number != last_image_ + 1)
      return fail(ErrorCode::kDamaged,
                  "engine image " + dir_ + "/" + name_of({last_image_ + 1, false}) + " is missing");
    ASSIGN_OR_RETURN(Image image, read_image(suspend, *disk_, dir_, name));
    replay(image.operations);
    for (const auto& [group, mark] : image.marks) applied_[group] = mark;
    last_image_ = name.number;
    if (!name.full) delta_bytes_ += image.bytes.size();
  }
  has_full_ = full != 0;
  flushed_ = applied();
  return {};
}

Result<> MemoryEngine::write(const WriteBatch& batch) {
  CHECK(!writing_);
  RETURN_IF_ERROR(store(batch));
  for (const auto& [group, mark] : batch.marks()) shown_[group] = mark;
  return {};
}

std::shared_ptr<Writer> MemoryEngine::writer() {
  if (!writer_)
    writer_ = std::make_shared<MemoryWriter>([this](const WriteBatch& batch) {
      Result<> stored = store(batch);
      is_shown_ = false;
      return stored;
    });
  return writer_;
}

const Marks& MemoryEngine::applied() const {
  if (is_shown_.exchange(true)) return shown_;
  std::lock_guard lock(mutex_);
  for (const auto& [group, mark] : applied_) shown_[group] = mark;
  return shown_;
}

// On any thread.
Result<> MemoryEngine::store(const WriteBatch& batch) {
  std::lock_guard lock(mutex_);
  if (broken_) return fail(*broken_);
  replay(batch.bytes());
  if (disk_) {
    note(batch.bytes());
    note(restate_removed_records(batch).bytes());
  }
  for (const WriteBatch::LatePut& put : batch.late_puts()) {
    WriteBatch late;
    late.put(put.row, put.value());
    replay(late.bytes());
    if (disk_) note(late.bytes());
  }
  unflushed_bytes_ += batch.size_bytes();
  for (const auto& [group, mark] : batch.marks()) {
    applied_[group] = mark;
    marks_pending_ = true;
  }
  return {};
}

// Does nothing once the engine is gone.
void MemoryEngine::post(Callback<void()> task) {
  scheduler_.post([alive = std::weak_ptr<bool>(alive_), task = std::move(task)]() mutable {
    if (!alive.expired()) task();
  });
}

void MemoryEngine::start_write(std::shared_ptr<const WriteBatch> batch,
                               Callback<void(Result<>)> done) {
  CHECK(!std::exchange(writing_, true));
  post([this, batch = std::move(batch), done = std::move(done)]() mutable {
    writing_ = false;
    done(write(*batch));
  });
}

Result<bool> MemoryEngine::get(std::string_view row, std::string& value) {
  std::lock_guard lock(mutex_);
  const std::string* found = rows_.find(row);
  if (found) value = *found;
  return found != nullptr;
}

Result<> MemoryEngine::visit_rows(const Scan& scan, const RowVisitor& visit) {
  if (CachedReads::misses_by_fault()) return CachedReads::miss();
  // A removed row costs nothing here. The fault point lets callers treat this engine like RocksDB.
  constexpr size_t kManyRows = 1024;
  if (scan.stepped_over && FAULT_POINT(engine_scan_steps_over_rows)) *scan.stepped_over += kManyRows;
  std::lock_guard lock(mutex_);
  rows_.visit_rows(scan, visit);
  return {};
}

void MemoryEngine::note(std::string_view operations) {
  pending_.append(operations);
  if (copy_) copy_->later.append(operations);
}

// A slice ends between two positions, because M1 drops the rows of a position together.
void MemoryEngine::copy_slice() {
  const size_t bytes_max = FAULT_POINT(memory_engine_copies_a_small_slice) ? 1 : ImageParts::kPartBytes;
  WriteBatch slice;
  std::string position;
  copy_->is_whole = true;
  rows_.scan(std::string(copy_->next_row), kAllRowsEnd, [&](std::string_view row, std::string_view value) {
    const std::string_view its = record_position(row);
    if (slice.bytes().size() >= bytes_max && (its.empty() || its != position)) {
      copy_->next_row = its.empty() ? row : its;
      return copy_->is_whole = false;
    }
    position = its;
    slice.put(row, value);
    return true;
  });
  copy_->rows.append(slice.bytes());
}

void MemoryEngine::begin_copy() {
  copy_.emplace();
  copy_slice();
  if (copy_->is_whole) return;
  SOMETIMES(memory_engine_copies_in_slices);
  fibers_->spawn("engine copy", [this, alive = std::weak_ptr<bool>(alive_)](Suspend suspend) {
    for (Pacer pacer(suspend);;) {
      pacer.spend(WorkBudget::kSlice);
      if (alive.expired()) return;
      const std::lock_guard lock(mutex_);
      copy_slice();
      if (copy_->is_whole) return;
    }
  });
}

std::shared_ptr<FlushJob> MemoryEngine::make_job() {
  if (!copy_ && (!has_full_ || delta_bytes_ > std::max(kDeltaBytesMin, rows_.bytes()))) begin_copy();
  auto job = std::make_shared<FlushJob>();
  job->name = {last_image_ + 1, copy_ && copy_->is_whole};
  job->rest = job->name.full ? copy_->rows.cut() : pending_.cut();
  if (job->name.full) std::ranges::copy(copy_->later.cut(), std::back_inserter(job->rest));
  job->beginning = begin_image(job->name, applied_);
  // A small image takes one write.
  if (!job->rest.empty()) {
    job->beginning += *job->rest.front();
    job->rest.erase(job->rest.begin());
  }
  return job;
}

void MemoryEngine::flush(Callback<void(Result<>)> done) {
  auto later = [&](Result<> result) {
    post([done = std::move(done), result]() mutable { done(std::move(result)); });
  };
  std::unique_lock lock(mutex_);
  if (broken_) return later(fail(*broken_));
  if (done_) return later(fail(ErrorCode::kOverloaded, "a flush is already under way"));
  unflushed_bytes_ = 0;
  if (pending_.bytes() == 0 && !marks_pending_) return later({});
  cut_ = applied_;
  marks_pending_ = false;
  done_ = std::move(done);
  if (!disk_) {
    post([this] { finish({}); });
    return;
  }
  job_ = make_job();
  // Kept until the image is durable: after kNoSpace the next flush has to cover it again.
  const size_t cut_parts = pending_.cut().size();
  lock.unlock();
  fibers_->spawn("engine flush", [this, alive = std::weak_ptr<bool>(alive_), job = job_,
                                  cut_parts, pace = pace_](Suspend suspend) {
    auto take_time = [&] {
      if (pace) suspend.sleep_until(suspend.fibers().clock().now() + pace());
      return !alive.expired();
    };
    if (!take_time()) return;
    Result<> result = write_image(suspend, *job);
    if (!take_time()) return;
    if (const std::lock_guard erasing(mutex_); result) pending_.drop_first(cut_parts);
    finish(std::move(result));
  });
}

Result<> MemoryEngine::write_image(Suspend suspend, FlushJob& job) {
  // Members may be gone after any suspension: only locals and the job are touched.
  std::weak_ptr<bool> alive = alive_;
  Disk& disk = *disk_;
  std::string dir = dir_, final_path = dir + "/" + name_of(job.name);
  std::string temporary = final_path.substr(0, final_path.rfind('.')) + ".tmp";
  OpenOptions options{.create = true, .exclusive = true, .write = true};
  auto opened = open(suspend, disk, temporary, options);
  if (!opened && opened.error().code == ErrorCode::kInUse) {
    SOMETIMES(memory_engine_finds_stale_temporary);
    RETURN_IF_ERROR(remove(suspend, disk, temporary));
    opened = open(suspend, disk, temporary, options);
  }
  if (!opened) return fail(std::move(opened.error()));
  job.file = std::move(*opened);
  seal_image(suspend, job.beginning, job.rest);
  RETURN_IF_ERROR(write_whole(suspend, *job.file, 0, as_bytes(job.beginning)));
  job.bytes = job.beginning.size();
  for (const auto& part : job.rest) {
    RETURN_IF_ERROR(write_whole(suspend, *job.file, job.bytes, as_bytes(*part)));
    job.bytes += part->size();
  }
  RETURN_IF_ERROR(sync(suspend, *job.file));
  job.file.reset();
  RETURN_IF_ERROR(rename(suspend, disk, temporary, final_path));
  RETURN_IF_ERROR(sync_dir(suspend, disk, dir));
  if (job.name.full && !alive.expired()) RETURN_IF_ERROR(remove_older(suspend, job.name.number));
  return {};
}

Result<> MemoryEngine::remove_older(Suspend suspend, uint64_t than) {
  std::weak_ptr<bool> alive = alive_;
  Disk& disk = *disk_;
  std::string dir = dir_;
  ASSIGN_OR_RETURN(std::vector<std::string> names, list(suspend, disk, dir));
  for (const std::string& name : names) {
    if (alive.expired()) return {};
    auto image = parse_image_name(name);
    if (!image || image->number >= than) continue;
    SOMETIMES(memory_engine_removes_old_image);
    RETURN_IF_ERROR(remove(suspend, disk, dir + "/" + name));
  }
  return {};
}

Result<uint64_t> MemoryEngine::scrub(Suspend suspend, size_t bytes_per_second) {
  if (!disk_) return uint64_t{0};
  ASSIGN_OR_RETURN(std::vector<ImageName> chain, list_images(suspend));
  uint64_t bytes = 0;
  for (ImageName name : chain) {
    auto image = read_image(suspend, *disk_, dir_, name);
    if (!image && image.error().code == ErrorCode::kNotFound)
      continue;  // a full one has taken its place
    if (!image) return fail(std::move(image.error()));
    bytes += image->bytes.size();
    suspend.sleep_until(suspend.fibers().clock().now() +
                        time_to_read(image->bytes.size(), bytes_per_second));
  }
  return bytes;
}

void MemoryEngine::finish(Result<> result) {
  std::unique_lock lock(mutex_);
  if (result) {
    flushed_ = cut_;
    if (job_) {
      last_image_ = job_->name.number;
      delta_bytes_ = job_->name.full ? 0 : delta_bytes_ + job_->bytes;
      has_full_ = has_full_ || job_->name.full;
      if (job_->name.full) copy_.reset();
    }
  } else if (result.error().code == ErrorCode::kNoSpace) {
    marks_pending_ = true;
    unflushed_bytes_ = std::max(unflushed_bytes_.load(), pending_.bytes());
  } else {
    broken_ = result.error();
  }
  lock.unlock();
  job_.reset();
  auto done = std::move(done_);
  done(std::move(result));
}

}  // namespace

Result<std::unique_ptr<Engine>> open_memory_engine(Suspend suspend, Host& host, Fibers& fibers,
                                                   std::string dir, Pace pace) {
  auto engine = std::make_unique<MemoryEngine>(*host.scheduler, host.disk, &fibers, std::move(dir),
                                               std::move(pace));
  RETURN_IF_ERROR(engine->load(suspend));
  return std::unique_ptr<Engine>(std::move(engine));
}

std::unique_ptr<Engine> make_volatile_engine(Scheduler& scheduler) {
  return std::make_unique<MemoryEngine>(scheduler, nullptr, nullptr, std::string(), Pace());
}

}  // namespace kahuna::engine
