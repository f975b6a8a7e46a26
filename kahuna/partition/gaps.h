// Ranges of positions that hold many tombstones and no live record, so that a scan can step over them. Without this, a lock
// of an etcd client would read the keys of all its recent holders.
//
// Scans find the gaps, and writes cut them. They are in memory only and change no answer.
#pragma once

#include <map>
#include <string>

#include "kahuna/partition/scan.h"

namespace kahuna::partition {

class Gaps {
 public:
  static constexpr size_t kTombstonesMin = 64, kGapsMax = 1024;

  // As visit_records() at the latest version, for live records only.
  Result<> visit(engine::Engine& engine, const HeadCache& heads, const PositionRange& range,
                 const RecordVisitor& visitor);
  // A record begins to live there.
  void cut(std::string_view position);
  void clear() { gaps_.clear(); }

 private:
  struct Gap {
    std::string start;
    size_t tombstones = 0;  // about
  };
  void note(const Gap& gap, std::string_view end);

  std::map<std::string, Gap, std::less<>> gaps_;  // by their ends; they do not overlap
};

}  // namespace kahuna::partition
