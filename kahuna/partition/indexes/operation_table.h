// The exactly-once records of a partition, all in memory, oldest first. Their rows are in
// the engine.
//
// Why a bounded table is enough. An operation executes with stamp > birth, and stamps
// only grow, so records are evicted in stamp order and the floor is the highest stamp evicted:
//   - executed and evicted: birth < stamp <= floor, so a retry is refused as too old;
//   - birth >= floor and no record: had it executed, its record, with stamp > birth >= floor,
//     would still be here;
//     so it never executed, and may.
// A first attempt born below the floor is refused too: its client hears a newer watermark and sends
// the operation under a new id.
//
// At a split both halves share the records so far, which then never change.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/flat_index.h"

namespace kahuna::partition {

class OperationTable {
 public:
  // `seed`: see FlatIndex; clients choose their operations' ids.
  explicit OperationTable(uint64_t seed = 0) { own_.seed = seed; }

  std::optional<Reply> find(uint64_t client, uint64_t sequence) const;
  void prefetch(uint64_t client, uint64_t sequence) const {
    own_.index.prefetch(own_.hash(client, sequence));
  }
  // Newest; evicts nothing.
  void append(uint64_t client, uint64_t sequence, Watermark stamp, const Reply& reply);
  void append(const OperationRow& row) { append(row.client, row.sequence, row.stamp, row.reply); }
  size_t size() const { return shared_size_ + own_.records.size(); }
  size_t bytes() const { return size() * (sizeof(Record) + 16); }  // in memory, about
  Watermark oldest_stamp() const { return at(0).stamp; }
  Watermark newest_stamp() const { return at(size() - 1).stamp; }
  // 0 = the oldest.
  OperationRow operator[](size_t place) const;
  void evict_oldest();

  // A table of the same records, which any thread may read. Copies no record.
  std::shared_ptr<const OperationTable> share();
  // Replaces all records by those of a table from share().
  void inherit(const OperationTable& shared);

 private:
  // Records are numbered by arrival over [0, kNumbers), wrapping, so that no number
  // is FlatIndex::kNone.
  static constexpr uint32_t kNumbers = uint32_t{1} << 31;
  static constexpr size_t kSharedMax = 8;  // each costs a look in find()

  // A full table is a large part of a node's memory.
  struct Record {
    uint64_t client = 0, sequence = 0;
    Watermark stamp, reply_stamp;
    Timestamp version;
    Revision revision;
    std::unique_ptr<char[]> rest;  // outcome, length of the body, body; null: kDone without a body
    Reply reply() const;
  };
  struct Segment {
    uint64_t seed = 0;
    std::deque<Record> records;
    FlatIndex index;
    uint32_t first = 0;  // number of records[0]

    uint64_t hash(uint64_t client, uint64_t sequence) const;
    const Record* find(uint64_t client, uint64_t sequence, size_t evicted) const;
  };
  const Record& at(size_t place) const;

  std::vector<std::shared_ptr<const Segment>> shared_;  // oldest first
  size_t evicted_ = 0;                                  // of shared_.front()
  size_t shared_size_ = 0;                              // without those
  Segment own_;
};

}  // namespace kahuna::partition
