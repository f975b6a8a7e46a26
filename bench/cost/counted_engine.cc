#include "bench/cost/counted_engine.h"

#include <utility>

#include "bench/cost/counts.h"

namespace kahuna::cost {
namespace {

void count_rows(const engine::WriteBatch& batch) {
  if (!is_counting) return;
  const Counting off(false);
  const auto count = [](std::string_view row, std::string_view value) {
    ++counts.engine_rows;
    counts.engine_bytes += row.size() + value.size();
  };
  batch.for_each([&](const auto& operation) { count(operation.row, operation.value); });
  for (const auto& put : batch.late_puts()) count(put.row, put.value());
}

class CountedEngine final : public engine::Engine {
 public:
  using Marks = std::map<PartitionId, raft::LogPosition>;

  explicit CountedEngine(std::unique_ptr<Engine> engine) : engine_(std::move(engine)) {}
  Result<> write(const engine::WriteBatch& batch) override {
    count_rows(batch);
    return engine_->write(batch);
  }
  void start_write(std::shared_ptr<const engine::WriteBatch> batch, Done done) override {
    count_rows(*batch);
    engine_->start_write(std::move(batch), std::move(done));
  }
  std::shared_ptr<engine::Writer> writer() override { return engine_->writer(); }

  Result<bool> get(std::string_view row, std::string& value) override {
    return engine_->get(row, value);
  }
  Result<> visit_rows(const Scan& scan, const engine::RowVisitor& visit) override {
    return engine_->visit_rows(scan, visit);
  }
  std::unique_ptr<engine::View> view(std::vector<engine::RowRange> ranges) override {
    return engine_->view(std::move(ranges));
  }
  void keep(engine::Retention retention) override { engine_->keep(retention); }
  engine::Retention kept() const override { return engine_->kept(); }
  const Marks& applied() const override { return engine_->applied(); }
  const Marks& flushed() const override { return engine_->flushed(); }
  size_t unflushed_bytes() const override { return engine_->unflushed_bytes(); }
  uint64_t stored_bytes() const override { return engine_->stored_bytes(); }
  Usage usage() const override { return engine_->usage(); }
  bool awaits_horizon() const override { return engine_->awaits_horizon(); }
  uint64_t approximate_bytes(std::string_view from, std::string_view to) override {
    return engine_->approximate_bytes(from, to);
  }
  void flush(Done done) override { engine_->flush(std::move(done)); }
  Result<uint64_t> scrub(Suspend s, size_t bytes_per_second) override {
    return engine_->scrub(s, bytes_per_second);
  }

 private:
  const std::unique_ptr<Engine> engine_;
};

class UncountedFile final : public engine::SyncFile {
 public:
  explicit UncountedFile(std::unique_ptr<SyncFile> file) : file_(std::move(file)) {}
  ~UncountedFile() override {
    const Counting off(false);
    file_.reset();
  }
  Result<size_t> read_at(uint64_t offset, MutableByteView bytes) override {
    const Counting off(false);
    return file_->read_at(offset, bytes);
  }
  Result<> append(ByteView bytes) override {
    const Counting off(false);
    return file_->append(bytes);
  }
  Result<> sync() override {
    const Counting off(false);
    return file_->sync();
  }
  uint64_t size() const override { return file_->size(); }

 private:
  std::unique_ptr<SyncFile> file_;
};

class UncountedFiles final : public engine::SyncFileSystem {
 public:
  using Opened = Result<std::unique_ptr<engine::SyncFile>>;

  explicit UncountedFiles(std::unique_ptr<SyncFileSystem> files) : files_(std::move(files)) {}
  Opened open_to_read(std::string_view path) override {
    const Counting off(false);
    return wrap(files_->open_to_read(path));
  }
  Opened create(std::string_view path) override {
    const Counting off(false);
    return wrap(files_->create(path));
  }
  Opened open_to_append(std::string_view path) override {
    const Counting off(false);
    return wrap(files_->open_to_append(path));
  }
  Result<bool> exists(std::string_view path) override {
    const Counting off(false);
    return files_->exists(path);
  }
  Result<bool> is_dir(std::string_view path) override {
    const Counting off(false);
    return files_->is_dir(path);
  }
  Result<uint64_t> size_of(std::string_view path) override {
    const Counting off(false);
    return files_->size_of(path);
  }
  Result<std::vector<std::string>> list(std::string_view path) override {
    const Counting off(false);
    return files_->list(path);
  }
  Result<> remove(std::string_view path) override {
    const Counting off(false);
    return files_->remove(path);
  }
  Result<> make_dir(std::string_view path) override {
    const Counting off(false);
    return files_->make_dir(path);
  }
  Result<> remove_dir(std::string_view path) override {
    const Counting off(false);
    return files_->remove_dir(path);
  }
  Result<> sync_dir(std::string_view path) override {
    const Counting off(false);
    return files_->sync_dir(path);
  }
  Result<> rename(std::string_view from, std::string_view to) override {
    const Counting off(false);
    return files_->rename(from, to);
  }
  uint64_t now_micros() const override { return files_->now_micros(); }

 private:
  static Opened wrap(Opened file) {
    if (file) *file = std::make_unique<UncountedFile>(std::move(*file));
    return file;
  }

  const std::unique_ptr<SyncFileSystem> files_;
};

}  // namespace

std::unique_ptr<engine::Engine> counted_engine(std::unique_ptr<engine::Engine> engine) {
  return std::make_unique<CountedEngine>(std::move(engine));
}

std::unique_ptr<engine::SyncFileSystem> uncounted_files(
    std::unique_ptr<engine::SyncFileSystem> files) {
  return std::make_unique<UncountedFiles>(std::move(files));
}

}  // namespace kahuna::cost
