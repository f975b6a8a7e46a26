// The ordered, versioned store of applied state: one per node, all its partitions in one key space.
// Contract shared by the in-memory twin (memory_engine) and RocksDB (rocks_engine); one contract
// suite tests both.
//
//   E1 write() is atomic and becomes visible at once; it is durable only after a later flush;
//   E2 a flush is one consistent cut over all groups: after a crash the engine holds exactly the
//      writes up to some write() call W, with W at or after the last completed flush's cut;
//   E3 the applied marks in the store always equal those of the last surviving write of each group;
//   E4 rows are ordered bytewise by key;
//   E5 a record row may be dropped when keep() allows it: by compaction, or when a newer one comes;
//      keep_less() may replace its value; nothing else is ever removed without a remove();
//   E6 first(), get(), scan() and view() may be called on every loop of the node at once, whatever
//      is under way, and so may its Writer; all else belongs to the loop that opened the engine.
//   E7 what is put into a range that was removed is not older than what was there: of a record row
//   that
//      sorts behind a removed one of the same position nothing may be left.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/raft/types.h"
#include "runtime/append.h"
#include "runtime/callback.h"
#include "runtime/error.h"
#include "runtime/fiber.h"

namespace kahuna::engine {

// First byte of every row key. Rows of one kind lie together, ordered by position inside.
enum class RowKind : uint8_t {
  kMark = 0x01,  // per group: (applied index, term); 0x01 · partition id (8 bytes, big endian)
  kGarbage = 0x02,  // the engine's own note of the room that it can reclaim; 0x02
  // versions of keys; 0x10 · position · suffix (kVersionSuffixBytes, newest first). The second byte of
  // the value has flags, whose lowest says that the key is gone.
  kRecord = 0x10,
  kIntent = 0x11,       // of a transaction under way; 0x11 · position
  kTransaction = 0x12,  // ... whose anchor lies there; 0x12 · position · its id
  kMortal = 0x13,      // keys that expire; 0x13 · position
  kReply = 0x14,       // a long reply for retries; 0x14 · position · its id
  kOperations = 0x20,  // exactly-once records, many to a row; 0x20 · partition id · highest stamp
  kSpaces = 0x28,   // of older programs: names of spaces with keys; 0x28 · partition id · name
  kDerived = 0x29,  // of older programs: mortal and spaces rows are complete; 0x29 · partition id
  kLiveNames = 0x2a,  // keys that exist; 0x2a · slot · name
  // deleted keys; 0x2b · slot · name. The value is the deletion's version (8 bytes, little endian). An
  // engine may drop the row once the horizon has reached that version.
  kDeadNames = 0x2b,
  kIndexes = 0x2c,  // how complete the derived rows are, and counts of keys; 0x2c · partition id · part
  kState = 0x30,    // a partition's own state (floor, last stamp, log time); 0x30 · partition id
  kMembers = 0x31,  // who belongs to its group; 0x31 · partition id
  kDescriptor = 0x32,  // which positions it owns; 0x32 · partition id
  kHorizon = 0x33,     // below which a state that was sent lacks versions; 0x33 · partition id
  kMerges = 0x34,      // whether it is frozen, and which partitions it has absorbed; 0x34 · partition id
  kInstall = 0x38,  // while a snapshot replaces a partition's rows; 0x38 · partition id
  kEvents = 0x40,   // this node's events for watches; 0x40 · partition id, and perhaps a log index
};
// version, log index, ordinal: each inverted, big endian, so that newest sorts first.
inline constexpr size_t kVersionSuffixBytes = 8 + 8 + 4;

// Which record rows outlast the next one of their position. A row may be dropped when `revisions`
// newer ones exist, or the newest says that the key has been gone since the horizon, and the next newer
// one has the same version, or one at or below `horizon`: then no snapshot above the horizon shows it.
struct Retention {
  Timestamp horizon = kTimelineBegins;
  uint32_t revisions = 1;
};

// A shorter Retention for some record rows. A row that only this one would drop stays, and loses its
// value. So a read of that version fails, whatever its replica knows of the rules. Any thread may call it.
class ShorterRetention {
 public:
  virtual ~ShorterRetention() = default;
  // For a row that has a newer one. None: it has the usual Retention.
  virtual std::optional<Retention> of(std::string_view row, std::string_view value) const = 0;
  // Sets the row's replacement. False: the row stays as it is.
  virtual bool drop_value(std::string_view row, std::string_view value,
                          std::string& replacement) const = 0;
};

struct AppliedMark {
  PartitionId group;
  raft::LogPosition applied;
};

// Rows that no read needs once the horizon has reached `version`.
struct Garbage {
  uint64_t bytes = 0;  // about
  Timestamp version;
  void add(const Garbage& more) {
    bytes += more.bytes;
    version = std::max(version, more.version);
  }
};

// One atomic change. Later operations on the same row win. Operations lie behind each other in one
// buffer, in the shape that memory_engine's images have on disk:
//   kind u8 · row length u32 · value length u32 · row · value       (little endian)
// where a removed range [from, to) stands as its two ends.
// so that a batch costs no allocation once its buffer has grown.
class WriteBatch {
 public:
  void put(std::string_view row, std::string_view value) { add(kPut, row, value); }
  void remove(std::string_view row) { add(kRemove, row, {}); }
  void remove_range(std::string_view from, std::string_view to) { add(kRemoveRange, from, to); }
  void set_applied(AppliedMark mark) { marks_[mark.group] = mark.applied; }
  // The engine calls `value` on the thread that writes, and puts the row after all other operations.
  struct LatePut {
    std::string row;
    std::function<std::string()> value;
  };
  void put_late(LatePut put) { late_puts_.push_back(std::move(put)); }
  const std::vector<LatePut>& late_puts() const { return late_puts_; }
  // This batch leaves older rows needless, so a compaction may be worth its cost.
  void add_garbage(const Garbage& more) { garbage_.add(more); }
  const Garbage& garbage() const { return garbage_; }
  void append(const WriteBatch& later) {
    bytes_ += later.bytes_;
    late_puts_.insert(late_puts_.end(), later.late_puts_.begin(), later.late_puts_.end());
    garbage_.add(later.garbage_);
    for (const auto& [group, applied] : later.marks_) marks_[group] = applied;
  }
  bool empty() const { return bytes_.empty() && marks_.empty() && late_puts_.empty(); }
  size_t size_bytes() const { return bytes_.size(); }
  void reserve(size_t bytes) { bytes_.reserve(bytes); }
  void clear() {
    bytes_.clear();
    marks_.clear();
    late_puts_.clear();
    garbage_ = {};
  }

  // Valid until the batch changes.
  enum Kind : uint8_t { kPut = 0, kRemove = 1, kRemoveRange = 2 };
  struct Operation {
    Kind kind;
    std::string_view row, value;  // kRemoveRange: from, to
  };
  // Calls visit(const Operation&) in order.
  template <class Visit>
  void for_each(Visit visit) const {
    for_each_in(bytes_, visit);
  }
  std::vector<Operation> operations() const {
    std::vector<Operation> all;
    for_each([&](const Operation& operation) { all.push_back(operation); });
    return all;
  }
  const std::map<PartitionId, raft::LogPosition>& marks() const { return marks_; }

  // The operations in their buffer's shape, and reading them back. False: malformed, and what came
  // before was visited.
  std::string_view bytes() const { return bytes_; }
  template <class Visit>
  static bool for_each_in(std::string_view bytes, Visit visit) {
    while (!bytes.empty()) {
      if (bytes.size() < kHeaderBytes) return false;
      uint8_t kind = uint8_t(bytes[0]);
      uint64_t row_bytes = length_at(bytes, 1), value_bytes = length_at(bytes, 5);
      if (kind > kRemoveRange || row_bytes + value_bytes > bytes.size() - kHeaderBytes)
        return false;
      visit(Operation{Kind(kind), bytes.substr(kHeaderBytes, row_bytes),
                      bytes.substr(kHeaderBytes + row_bytes, value_bytes)});
      bytes.remove_prefix(kHeaderBytes + row_bytes + value_bytes);
    }
    return true;
  }

 private:
  static constexpr size_t kHeaderBytes = 1 + 4 + 4;

  static uint32_t length_at(std::string_view bytes, size_t offset) {
    uint32_t length;
    std::memcpy(&length, bytes.data() + offset, sizeof length);
    return length;
  }
  void add(uint8_t kind, std::string_view row, std::string_view value) {
    append_all(bytes_, kind, uint32_t(row.size()), uint32_t(value.size()), row, value);
  }

  std::string bytes_;
  std::map<PartitionId, raft::LogPosition> marks_;
  std::vector<LatePut> late_puts_;
  Garbage garbage_;
};

// Visits a row; false stops the scan.
using RowVisitor = std::function<bool(std::string_view row, std::string_view value)>;

// Rows and marks as they were at one moment. Used on the loop that asked for it, and gone before
// the engine.
class View {
 public:
  virtual ~View() = default;
  // As Engine::scan(): all versions that are there.
  virtual Result<> scan(std::string_view from, std::string_view to, const RowVisitor& visit) = 0;
  virtual Result<std::map<PartitionId, raft::LogPosition>> applied() = 0;
};
using RowRange = std::pair<std::string, std::string>;  // [from, to)

// Engine::write() for any thread. Writes that are under way at the same time share no row and no mark.
// Once a write has returned, applied() shows its marks, and the next flush covers it. A writer may outlive
// its engine; its writes are lost then.
class Writer {
 public:
  virtual ~Writer() = default;
  virtual Result<> write(const WriteBatch& batch) = 0;  // blocks
};

class Engine {
 public:
  virtual ~Engine() = default;

  // E1. kOverloaded: memtables full, kNoSpace: the disk is; nothing written, retry after a flush
  // made progress (the caller keeps the batch). kIo, kDamaged: the engine is failing; stop the
  // replica.
  virtual Result<> write(const WriteBatch& batch) = 0;
  // write() with its work done away from the loop: visible at some moment before `done` runs, which
  // is on the loop and never inside this call. Between the two this loop begins no write (CHECKed) and
  // the batch does not change. Does not happen, or happens whole, when the engine is destroyed
  // first.
  virtual void start_write(std::shared_ptr<const WriteBatch> batch,
                           Callback<void(Result<>)> done) = 0;
  // For the other loops of the node. Null: this engine serves one loop only.
  virtual std::shared_ptr<Writer> writer() { return nullptr; }

  // Reads may wait for the disk, unless a CachedReads forbids it (cached_reads.h).
  // Exact row; false when absent.
  virtual Result<bool> get(std::string_view row, std::string& value) = 0;
  // Rows in [from, to) until the visitor stops it. The visitor must not write to the engine.
  struct Scan {
    std::string_view from, to;
    bool newest_only = false;  // of the record rows of a position the first alone; ascending only
    bool descending = false;
    // If given, an ascending scan adds the removed rows that it has stepped over, before each visit and at
    // its end. Removed rows cost time until a compaction.
    size_t* stepped_over = nullptr;
    // The range holds record rows of one position: `from` is that position or a row of it, and `to` is as long
    // as the position. Such a scan is much quicker. Ascending only.
    bool is_one_position = false;
  };
  virtual Result<> visit_rows(const Scan& scan, const RowVisitor& visit) = 0;
  Result<> scan(std::string_view from, std::string_view to, const RowVisitor& visit) {
    return visit_rows({from, to}, visit);
  }
  // The first row of the scan, with its value; false when there is none.
  Result<bool> first(const Scan& scan, std::string& row, std::string& value) {
    struct {
      std::string &row, &value;
      bool found = false;
    } first{row, value};
    RETURN_IF_ERROR(visit_rows(scan, [&first](std::string_view key, std::string_view bytes) {
      first.row = key;
      first.value = bytes;
      first.found = true;
      return false;
    }));
    return first.found;
  }
  Result<bool> first(std::string_view from, std::string_view to, std::string& row,
                     std::string& value) {
    return first({from, to}, row, value);
  }

  // What is visible now, for reading later: of rows, those in the ranges. Holds back the reclaiming
  // of what is overwritten meanwhile.
  virtual std::unique_ptr<View> view(std::vector<RowRange> ranges) = 0;

  // From now on; all revisions are kept before the first call. The horizon never goes back.
  virtual void keep(Retention retention) = 0;
  virtual Retention kept() const = 0;
  // Replaces the last one; null: there is none. It frees `garbage_bytes` more than the last one did.
  virtual void keep_less(const std::shared_ptr<const ShorterRetention>& /*shorter*/,
                         uint64_t /*garbage_bytes*/) {}

  // Applied marks as of now (all groups ever marked).
  virtual const std::map<PartitionId, raft::LogPosition>& applied() const = 0;
  // Applied marks that survive a crash now.
  virtual const std::map<PartitionId, raft::LogPosition>& flushed() const = 0;

  // Bytes written since the last flush began: the node flushes when it is large or old.
  virtual size_t unflushed_bytes() const = 0;
  // That its files take on the disk, about; 0: it has none.
  virtual uint64_t stored_bytes() const { return 0; }
  struct Usage {
    uint64_t cache_bytes = 0, index_bytes = 0, buffer_bytes = 0;  // in memory
    uint64_t cache_hits = 0, cache_misses = 0;                    // of blocks, since the start
    uint64_t garbage_bytes = 0;                                   // on the disk, about
  };
  virtual Usage usage() const { return {}; }
  // While true, less garbage is worth a compaction.
  virtual void set_short_of_room(bool /*is_short*/) {}
  // Whether a later horizon would let the engine reclaim much room.
  virtual bool awaits_horizon() const { return false; }
  // The room that the rows in [from, to) take, about. May be called on every loop (E6).
  virtual uint64_t approximate_bytes(std::string_view from, std::string_view to) {
    uint64_t bytes = 0;
    (void)scan(from, to, [&](std::string_view row, std::string_view value) {
      bytes += row.size() + value.size();
      return true;
    });
    return bytes;
  }
  // Starts a flush of everything written so far; `done` runs on the loop when flushed() covers it
  // or it failed. One at a time (kOverloaded otherwise). kNoSpace, and kOverloaded while compactions
  // are behind: flushed() stays, nothing is lost, reads go on, and a later flush covers it all. Any
  // other error is final.
  virtual void flush(Callback<void(Result<>)> done) = 0;

  // Reads back what its files hold, a file at a time and so many bytes a second on average, and
  // verifies it. How many bytes were read; kDamaged: something is not as it was written, and the
  // text says where. Suspends, for long; one call at a time.
  virtual Result<uint64_t> scrub(Suspend suspend, size_t bytes_per_second) {
    (void)suspend, (void)bytes_per_second;
    return uint64_t{0};
  }
};

// How long the next step of a flush waits, besides the time that the disk takes. A step is one piece
// of background work, or the way of its outcome to the loop. Only the simulator sets it, so that
// writes, crashes and elections occur during a flush. Empty: no delay.
using Pace = std::function<Duration()>;

// How long reading so much may take at that rate, at least.
inline Duration time_to_read(uint64_t bytes, size_t bytes_per_second) {
  return Duration::nanos(static_cast<int64_t>(static_cast<double>(bytes) * 1e9 /
                                              static_cast<double>(bytes_per_second)));
}

}  // namespace kahuna::engine
