#include "kahuna/partition/indexes/gaps.h"

#include <algorithm>

namespace kahuna::partition {

static void set_behind(std::string& bound, std::string_view row) {
  bound.assign(row).back() = '\2';
}

void Gaps::note(const Run& gap, std::string_view end) {
  if (gap.dead < dead_min_ || gap.start >= end) return;
  if (gaps_.size() == kGapsMax) clear();
  Run joined = gap;
  std::string joined_end(end);
  for (auto at = gaps_.upper_bound(gap.start); at != gaps_.end() && at->second.start < end;
       at = gaps_.erase(at)) {
    joined.start = std::min(joined.start, at->second.start);
    joined.newest = std::max(joined.newest, at->second.newest);
    joined_end = std::max(joined_end, at->first);
  }
  gaps_.emplace(std::move(joined_end), std::move(joined));
}

void Gaps::cut(std::string_view row) {
  const auto at = gaps_.upper_bound(row);
  if (at == gaps_.end() || row < at->second.start) return;
  auto whole = gaps_.extract(at);
  Run& half = whole.mapped();
  half.dead /= 2;
  note(half, row);
  set_behind(half.start, row);
  note(half, whole.key());
}

void Gaps::end_run(Run& run, std::string_view row) {
  note(run, row);
  set_behind(run.start, row);
  run.dead = 0;
  run.newest = {};
}

Result<> Gaps::scan(const PositionRange& range, const Scan& scan, Timestamp since) {
  Run run{range.start};
  const auto is_inside = [&](std::string_view bound) {
    return range.end.empty() || bound < range.end;
  };
  for (std::string from = range.start; is_inside(from);) {
    auto gap = gaps_.upper_bound(from);
    while (gap != gaps_.end() && gap->second.newest > since) ++gap;
    if (gap != gaps_.end() && gap->second.start <= from) {
      run.dead += gap->second.dead;
      run.newest = std::max(run.newest, gap->second.newest);
      from = gap->first;
      continue;
    }
    const std::string to =
        gap != gaps_.end() && is_inside(gap->second.start) ? gap->second.start : range.end;
    ASSIGN_OR_RETURN(const bool goes_on, scan({from, to}, run));
    if (!goes_on) return {};
    if (to.empty()) break;
    from = to;
  }
  note(run, range.end);
  return {};
}

}  // namespace kahuna::partition
