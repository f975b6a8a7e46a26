#include "kahuna/partition/indexes/tombstones.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// A shorter run of tombstones is cheaper to read than to skip.
constexpr size_t kSkippedRunMin = 16, kSkippedRunMax = 1024;

size_t shortest_skipped_run() {
  return FAULT_POINT(scan_skips_short_runs) ? 1 : kSkippedRunMin;
}

// Whether each record of the range is a listed key or a page. Chunks do not count leases, whose
// names begin with the byte 00, nor most named records.
bool has_only_listed_keys(const PositionRange& range) {
  const std::string_view space = space_start(range.start);
  if (range.start.size() <= space.size() || !space.starts_with(user_positions()) ||
      !range.end.starts_with(space))
    return false;
  const std::string_view from = name_in(range.start), to = name_in(range.end);
  return from.front() != '\0' &&
         (to <= kNamedPrefix || (from > kNamedPrefix && is_listed(range.start)));
}

}  // namespace

Result<> TombstoneSkipper::visit_chunks(RecordScan scan, const RecordVisitor& visit,
                                        Gaps::Run& skipped) const {
  if (!scan.skips_pages || !has_only_listed_keys(scan.range))
    return visit_records(engine, heads, scan, visit);
  for (PositionRange& range = scan.range; range.start < range.end;) {
    std::optional<KeyCounts::Deleted> chunks;
    size_t dead = 0;
    RETURN_IF_ERROR(visit_records(engine, heads, scan, [&](std::string_view at, const Head& head) {
      if (!head.alive && dead++ % kSkippedRunMin == 0)
        chunks = derived.counts.deleted_from(at, range, since, scan.descending);
      return !chunks && visit(at, head);
    }));
    if (!chunks) break;
    SOMETIMES(scan_skips_chunks_of_tombstones);
    skipped.dead += chunks->records;
    skipped.newest = std::max(skipped.newest, chunks->newest);
    (scan.descending ? range.end : range.start) = std::move(chunks->bound);
  }
  return {};
}

Result<std::string> TombstoneSkipper::end_of_run(const PositionRange& range) const {
  std::optional<std::string> found;
  const auto scan = [&](const PositionRange& part, Gaps::Run& run) -> Result<bool> {
    const auto take = [&](std::string_view position, const Head& head) {
      if (head.alive || head.version > since) {
        found = position;
        derived.tombstones.end_run(run, position);
        return false;
      }
      ++run.dead;
      run.newest = std::max(run.newest, head.version);
      return true;
    };
    RETURN_IF_ERROR(visit_chunks({.range = part, .skips_pages = true}, take, run));
    return !found;
  };
  RETURN_IF_ERROR(derived.tombstones.scan(range, scan, since));
  return found.value_or(range.end);
}

Result<> TombstoneSkipper::visit_since(PositionRange range, Timestamp at,
                                       const RecordVisitor& visit) const {
  // Each seek walks the unsaved records, so a range with many runs skips only its long ones.
  for (size_t run_max = shortest_skipped_run();; run_max = std::min(2 * run_max, kSkippedRunMax)) {
    size_t run = 0;
    const auto take = [&](std::string_view position, const Head& head) {
      run = head.alive || head.version > since ? 0 : run + 1;
      if (run == 0) return visit(position, head);
      if (run == run_max) range.start.assign(position).back() = '\2';
      return run < run_max;
    };
    RETURN_IF_ERROR(visit_records(
        engine, heads,
        {.range = range, .at = at, .skips_pages = true, .markers = Markers::kWithoutValue}, take));
    if (run < run_max) return {};
    SOMETIMES(validation_skips_tombstones);
    ASSIGN_OR_RETURN(range.start, end_of_run(range));
    if (range.start == range.end) return {};
  }
}

}  // namespace kahuna::partition
