// Reading many records: the engine's rows, overlaid with the heads that it does not hold yet.
#pragma once

#include <functional>
#include <string_view>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/format/types.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/partition/indexes/gaps.h"
#include "kahuna/partition/indexes/head_cache.h"

namespace kahuna::partition {

// The result of a scan that meets a marker (format/retention_rules.h).
enum class Markers : uint8_t {
  kRefused,
  kWithoutValue,  // a live record with its revision and version, and nothing else
  kAsStored
};
Head without_value(const Head& marker);

// Which records are visited: of each position the newest at or below `at`.
struct RecordScan {
  PositionRange range;  // end empty: up to the last
  Timestamp at = kLatest;
  bool descending = false;
  bool skips_pages = false;  // of collections (hidden_keys.h), with one seek for each key
  Markers markers = Markers::kRefused;
};
// False stops the scan. `head.value` is valid during the call.
using RecordVisitor = std::function<bool(std::string_view position, const Head& head)>;

// In order of positions, tombstones included. kDamaged: a malformed row.
Result<> visit_records(engine::Engine& engine, const HeadCache& heads, const RecordScan& scan,
                       const RecordVisitor& visit);

Head head_of(const RecordRow& record);  // `value` points where the row's does
// As a client sees it; `stamp` is its version.
Record record_of(const Head& head);

// The positions that are left to scan behind the cursor; start >= end: none. kInvalid: the cursor or a bound belongs to
// another bucket.
Result<PositionRange> scanned_range(const ScanRequest& request);

// As visit_records() at the latest version, for live records only.
Result<> visit_live_records(engine::Engine& engine, const HeadCache& heads, Gaps& gaps,
                            const PositionRange& range, const RecordVisitor& visit);

// Contract: StateMachine::scan.
Result<ScanPage> scan_bucket(engine::Engine& engine, const HeadCache& heads, Derived& derived,
                             const Descriptor& descriptor, const ScanRequest& request);

}  // namespace kahuna::partition
