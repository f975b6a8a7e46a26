#include "kahuna/engine/rocks_scans.h"

#include <rocksdb/perf_context.h>
#include <rocksdb/version.h>

#include <utility>

#include "kahuna/engine/cached_reads.h"
#include "kahuna/engine/ordered_rows.h"
#include "kahuna/engine/rocks_cache.h"
#include "kahuna/engine/rocks_cached_files.h"
#include "kahuna/engine/rocks_database.h"
#include "runtime/probe.h"

namespace kahuna::engine {
namespace {

// A scan for the newest versions that met so many older ones in a row seeks past the rest.
constexpr size_t kOlderStepsMax = 8;
// A fetch reads kFetchGrowth times what its scan has read, and this much more. So a long scan misses seldom.
constexpr size_t kFetchRows = 128, kFetchBytes = size_t{256} << 10, kFetchGrowth = 8;

rocksdb::ReadOptions options_up_to(const rocksdb::Slice& end) {
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &end;
  options.total_order_seek = true;
#if ROCKSDB_MAJOR >= 8
  // It looks for blocks that it will not read, which ReadWitness would take for unreadable ones.
  options.auto_readahead_size = false;
#endif
  return options;
}

// One pass of an iterator over a range.
class Pass {
 public:
  Pass(RocksDatabase& database, rocksdb::Iterator& at, const Engine::Scan& scan)
      : database_(database), at_(at), scan_(scan) {}

  Result<> ascend(std::string_view seek, const RowVisitor& visit) {
    std::string previous;  // newest_only: position of the last record row visited
    size_t older = 0;
    for (at_.Seek(seek); has_row();) {
      const std::string_view row = at_.key().ToStringView();
      if (scan_.newest_only) {
        const std::string_view position = record_position(row);
        if (!position.empty() && position == previous) {
          if (++older < kOlderStepsMax) {
            at_.Next();
          } else {
            SOMETIMES(rocks_engine_seeks_past_older_versions);
            at_.Seek(previous + std::string(kVersionSuffixBytes + 1, '\xff'));
          }
          continue;
        }
        previous = position;
        older = 0;
      }
      if (!show(visit)) break;
      at_.Next();
    }
    return outcome();
  }

  Result<> descend(const RowVisitor& visit) {
    // The upper bound is not part of the range.
    at_.SeekToLast();
    while (has_row() && at_.key().ToStringView() >= scan_.from && show(visit)) at_.Prev();
    return outcome();
  }

 private:
  static uint64_t removed_rows_seen() {
    return rocksdb::get_perf_context()->internal_delete_skipped_count;
  }
  bool has_missed() const { return refusals_to_wait() != refusals_; }
  bool has_row() {
    if (scan_.stepped_over)
      *scan_.stepped_over += removed_rows_seen() - std::exchange(removed_, removed_rows_seen());
    return at_.Valid() && !has_missed();  // CR2
  }
  bool show(const RowVisitor& visit) {
    ++rows_;
    bytes_ += at_.value().size();
    return visit(at_.key().ToStringView(), at_.value().ToStringView());
  }

  // The iterator's own status is not enough (rocks_cache.h). An iterator that ignores removed ranges forgets
  // no error, so it locates the damage.
  Result<> outcome() {
    if (has_missed()) return CachedReads::miss(fetch());
    if (!at_.status().ok()) return fail(error_of(at_.status()));
    if (!witness_.saw_failure()) return {};
    SOMETIMES(rocks_engine_reads_what_iterator_forgot);
    const std::string reached =
        at_.Valid() && !scan_.descending ? at_.key().ToString() + '\0' : std::string(scan_.to);
    const rocksdb::Slice last(reached);
    rocksdb::ReadOptions options = options_up_to(last);
    options.ignore_range_deletions = true;
    const std::unique_ptr<rocksdb::Iterator> again(database_.db().NewIterator(options));
    again->Seek(scan_.from);
    while (again->Valid()) again->Next();
    if (has_missed()) return CachedReads::miss(fetch());
    if (!again->status().ok()) return fail(error_of(again->status()));
    return fail(ErrorCode::kDamaged, "engine: a block could not be read at first, and then could");
  }

  // The repeated read reports errors.
  CachedReads::Fetch fetch() const {
    SOMETIMES(rocks_engine_read_needs_the_disk);
    const size_t rows = kFetchGrowth * rows_ + (scan_.is_one_position ? 1 : kFetchRows);
    return [weak = database_.weak_from_this(), from = std::string(scan_.from),
            to = std::string(scan_.to), scan = scan_, rows,
            bytes = kFetchGrowth * bytes_ + kFetchBytes]() mutable {
      const auto database = weak.lock();
      if (!database) return;
      size_t rows_read = 0, bytes_read = 0;
      scan.from = from;
      scan.to = to;
      scan.stepped_over = nullptr;
      (void)scan_rows(*database, nullptr, scan, [&](std::string_view, std::string_view value) {
        bytes_read += value.size();
        return ++rows_read < rows && bytes_read < bytes;
      });
    };
  }

  RocksDatabase& database_;
  rocksdb::Iterator& at_;
  const Engine::Scan& scan_;
  const ReadWitness witness_;
  const uint64_t refusals_ = refusals_to_wait();
  uint64_t removed_ = scan_.stepped_over ? removed_rows_seen() : 0;
  size_t rows_ = 0, bytes_ = 0;  // visited
};

Result<> scan_position(RocksDatabase& database, const Engine::Scan& scan, const RowVisitor& visit) {
  // RocksDB takes the prefix from the row that it seeks, so that must be a whole record row.
  thread_local std::string seek;
  seek.assign(scan.from).resize(scan.to.size() + kVersionSuffixBytes, '\0');
  auto iterator = database.point_iterators().take(database.db());
  iterator->end = scan.to;
  RETURN_IF_ERROR(Pass(database, *iterator->at, scan).ascend(seek, visit));
  database.point_iterators().put_back(std::move(iterator));
  return {};
}

}  // namespace

std::unique_ptr<PointIterators::Iterator> PointIterators::take(rocksdb::DB& db) {
  std::unique_lock lock(mutex_);
  if (!idle_.empty()) {
    auto iterator = std::move(idle_.back());
    idle_.pop_back();
    return iterator;
  }
  auto iterator = std::make_unique<Iterator>(Iterator{.generation = generation_});
  lock.unlock();
  rocksdb::ReadOptions options = options_up_to(iterator->end);
  options.total_order_seek = false;
  iterator->at.reset(db.NewIterator(options));
  return iterator;
}

void PointIterators::put_back(std::unique_ptr<Iterator> iterator) {
  const std::lock_guard lock(mutex_);
  if (iterator->generation == generation_) idle_.push_back(std::move(iterator));
}

void PointIterators::invalidate() {
  std::vector<std::unique_ptr<Iterator>> outdated;  // destroyed without the lock
  const std::lock_guard lock(mutex_);
  ++generation_;
  outdated.swap(idle_);
}

Result<> scan_rows(RocksDatabase& database, const rocksdb::Snapshot* snapshot,
                   const Engine::Scan& scan, const RowVisitor& visit) {
  if (CachedReads::misses_by_fault()) return CachedReads::miss();
  const RocksScope scope(database.entropy());
  // RocksDB's counters cost a look at thread-local storage for each comparison.
  rocksdb::SetPerfLevel(scan.stepped_over ? rocksdb::kEnableCount : rocksdb::kDisable);
  if (scan.is_one_position) return scan_position(database, scan, visit);
  const rocksdb::Slice end(scan.to);
  rocksdb::ReadOptions options = options_up_to(end);
  options.snapshot = snapshot;
  const std::unique_ptr<rocksdb::Iterator> at(database.db().NewIterator(options));
  Pass pass(database, *at, scan);
  return scan.descending ? pass.descend(visit) : pass.ascend(scan.from, visit);
}

bool is_newest_row(RocksDatabase& database, std::string_view row) {
  const std::string_view position = record_position(row);
  std::string end(position);
  ++end.back();
  bool is_newest = false;
  const auto compare = [&](std::string_view first, std::string_view) {
    is_newest = first == row;
    return false;
  };
  const Engine::Scan scan{.from = position, .to = end, .is_one_position = true};
  return scan_rows(database, nullptr, scan, compare).has_value() && is_newest;
}

}  // namespace kahuna::engine
