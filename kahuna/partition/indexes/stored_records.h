// Reads the engine's records of a range at a snapshot. It seeks past the history of a hot key, so
// its time grows with the keys and not with their writes.
#pragma once

#include "kahuna/partition/indexes/scan.h"

namespace kahuna::partition {

// Visits the newest record of each position up to `scan.at`, gaps and pages included. False: the
// visitor has stopped. kDamaged: a row is malformed.
Result<bool> visit_stored_records(engine::Engine& engine, const RecordScan& scan,
                                  const RecordVisitor& visit);

}  // namespace kahuna::partition
