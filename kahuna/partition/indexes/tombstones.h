// Steps over the tombstones of a range. A deleted key keeps its record for a day, so a queue would
// otherwise read all its earlier jobs for each new one.
//
// Chunks without keys (key_counts.h) are known after a restart too, and leave a few thousand
// tombstones at the ends of a run. Gaps (gaps.h) cover those once a scan has read them.
//
//   TS1 a skipped tombstone is the newest record of its key, and not newer than `since`;
//   TS2 the records that visit_since() shows depend on neither, so an entry may rely on them.
#pragma once

#include "kahuna/partition/indexes/scan.h"

namespace kahuna::partition {

struct TombstoneSkipper {
  engine::Engine& engine;
  const HeadCache& heads;
  Derived& derived;
  Timestamp since;  // at most the time of the scan

  // As visit_records(), but may leave out whole chunks of tombstones. Adds those to `skipped`.
  Result<> visit_chunks(RecordScan scan, const RecordVisitor& visit, Gaps::Run& skipped) const;
  // The live records at that time and the tombstones above `since`, ascending and without pages.
  Result<> visit_since(PositionRange range, Timestamp at, const RecordVisitor& visit) const;

 private:
  // The first position whose newest record is alive or above `since`; without one, the range's end.
  Result<std::string> end_of_run(const PositionRange& range) const;
};

}  // namespace kahuna::partition
