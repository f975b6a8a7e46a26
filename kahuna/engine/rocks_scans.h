// Reads rows of a RocksDB.
//
// A record's row ends in its version, so a point read is a seek. The position is RocksDB's prefix: the Bloom
// filters of memtables and tables answer for it. Such reads reuse their iterators until the database changes.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "kahuna/engine/engine.h"

namespace kahuna::engine {

class RocksDatabase;

// The idle iterators for reads of one position. Any thread may use it.
class PointIterators {
 public:
  struct Iterator {
    rocksdb::Slice end;  // `at` refers to it
    std::unique_ptr<rocksdb::Iterator> at;
    uint64_t generation = 0;
  };
  std::unique_ptr<Iterator> take(rocksdb::DB& db);
  void put_back(std::unique_ptr<Iterator> iterator);
  // Call it after a write, and after a flush or compaction, whose input an iterator would keep alive.
  void invalidate();

 private:
  std::mutex mutex_;
  uint64_t generation_ = 0;
  std::vector<std::unique_ptr<Iterator>> idle_;
};

// As Engine::visit_rows(), of what `snapshot` saw; null: of now. Only ascending scans take a snapshot.
Result<> scan_rows(RocksDatabase& database, const rocksdb::Snapshot* snapshot,
                   const Engine::Scan& scan, const RowVisitor& visit);
// Whether the record row is the first of its position. False after an error.
bool is_newest_row(RocksDatabase& database, std::string_view row);

}  // namespace kahuna::engine
