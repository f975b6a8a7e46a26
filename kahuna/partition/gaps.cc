#include "kahuna/partition/gaps.h"

#include <algorithm>

namespace kahuna::partition {

// Positions end with the byte 01.
static void set_behind(std::string& bound, std::string_view position) {
  bound.assign(position).back() = '\2';
}

void Gaps::note(const Gap& gap, std::string_view end) {
  if (gap.tombstones < kTombstonesMin || gap.start >= end) return;
  if (gaps_.size() == kGapsMax) clear();
  Gap joined = gap;
  std::string joined_end(end);
  for (auto at = gaps_.upper_bound(gap.start); at != gaps_.end() && at->second.start < end;
       at = gaps_.erase(at)) {
    joined.start = std::min(joined.start, at->second.start);
    joined_end = std::max(joined_end, at->first);
  }
  gaps_.emplace(std::move(joined_end), std::move(joined));
}

void Gaps::cut(std::string_view position) {
  const auto at = gaps_.upper_bound(position);
  if (at == gaps_.end() || position < at->second.start) return;
  auto whole = gaps_.extract(at);
  Gap& half = whole.mapped();
  half.tombstones /= 2;
  note(half, position);
  set_behind(half.start, position);
  note(half, whole.key());
}

Result<> Gaps::visit(engine::Engine& engine, const HeadCache& heads, const PositionRange& range,
                     const RecordVisitor& visitor) {
  Gap run{range.start};  // since the last live record
  bool goes_on = true;
  const RecordVisitor take = [&](std::string_view position, const Head& head) {
    if (!head.alive) return ++run.tombstones, true;
    note(run, position);
    set_behind(run.start, position);
    run.tombstones = 0;
    return goes_on = visitor(position, head);
  };
  const auto is_inside = [&](std::string_view bound) {
    return range.end.empty() || bound < range.end;
  };
  for (std::string from = range.start; goes_on && is_inside(from);) {
    const auto gap = gaps_.upper_bound(from);
    if (gap != gaps_.end() && gap->second.start <= from) {
      run.tombstones += gap->second.tombstones;
      from = gap->first;
      continue;
    }
    const std::string to =
        gap != gaps_.end() && is_inside(gap->second.start) ? gap->second.start : range.end;
    RETURN_IF_ERROR(visit_records(engine, heads, {.range = {from, to}}, take));
    if (to.empty()) break;
    from = to;
  }
  note(run, range.end);
  return {};
}

}  // namespace kahuna::partition
