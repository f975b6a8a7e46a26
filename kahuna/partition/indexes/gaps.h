// Ranges that hold many dead rows and no live one, so that a scan can step over them. Without this, a lock of an
// etcd client would read the keys of all its recent holders, and a listing the names of all expired keys.
//
// Scans find the gaps, and writes cut them. They are in memory only and change no answer. The rows are positions or
// names, which end with the byte 01.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "kahuna/partition/format/position.h"
#include "runtime/error.h"
#include "runtime/ids.h"

namespace kahuna::partition {

class Gaps {
 public:
  static constexpr size_t kDeadMin = 64, kGapsMax = 1024;
  // A gap has at least so many rows.
  explicit Gaps(size_t dead_min = kDeadMin) : dead_min_(dead_min) {}

  // The dead rows since the last live one.
  struct Run {
    std::string start;
    size_t dead = 0;        // about
    Timestamp newest = {};  // no row died later; only scans with `since` need to set it
  };
  // Calls `scan` for each part of the range that lies in no gap, until it returns false. It counts dead rows in the
  // run, and calls end_run() at each live row. A gap with a row that died after `since` is scanned too.
  using Scan = std::function<Result<bool>(const PositionRange& part, Run& run)>;
  Result<> scan(const PositionRange& range, const Scan& scan, Timestamp since = kLatest);
  void end_run(Run& run, std::string_view row);
  // A row begins to live there.
  void cut(std::string_view row);
  void clear() { gaps_.clear(); }

 private:
  void note(const Run& gap, std::string_view end);

  size_t dead_min_;
  std::map<std::string, Run, std::less<>> gaps_;  // by their ends; they do not overlap
};

}  // namespace kahuna::partition
