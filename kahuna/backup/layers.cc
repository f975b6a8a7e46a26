#include "kahuna/backup/layers.h"

#include <algorithm>

#include "kahuna/partition/format/versions.h"

namespace kahuna::backup {

Result<partition::DumpPage::Records> Layers::select(const partition::DumpPage& page,
                                                    Timestamp moment) {
  if (page.is_whole) {
    if (whole_.empty() || whole_.back().end != page.from) whole_.push_back({page.from, {}});
    whole_.back().end = page.next;
  }
  ASSIGN_OR_RETURN(const auto records, page.records());
  partition::DumpPage::Records kept;
  for (const auto& [position, record] : records) {
    if (record.version > moment || position == previous_ || is_closed(position)) continue;
    previous_ = position;
    ASSIGN_OR_RETURN(const bool is_outdated, is_newest_ ? Result<bool>(false) : has_(position));
    if (is_outdated) continue;
    if (partition::is_history_gap(record.fields))
      return partition::refuse_history_gap(record.version);
    kept.emplace_back(position, record);
  }
  return kept;
}

void Layers::end_backup() {
  if (!whole_.empty()) closed_.push_back(std::exchange(whole_, {}));
  previous_.clear();
  is_newest_ = false;
}

bool Layers::is_closed(std::string_view position) const {
  return std::ranges::any_of(closed_, [&](const auto& ranges) {
    const auto found = std::ranges::partition_point(
        ranges, [&](const auto& range) { return !range.end.empty() && range.end <= position; });
    return found != ranges.end() && found->start <= position;
  });
}

}  // namespace kahuna::backup
