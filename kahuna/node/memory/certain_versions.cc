#include "kahuna/node/memory/certain_versions.h"

#include <algorithm>
#include <ranges>

namespace kahuna::node {

void CertainVersions::issued(Timestamp timestamp) {
  if (!requested_) return;
  marks_.push_back({timestamp, *requested_});
  requested_.reset();
  // A snapshot that loses its mark falls back to one that is older by half of the snapshot's age at most.
  for (size_t next = marks_.size() - 1; next >= 2; --next) {
    const uint64_t gap = marks_[next].issued.value() - marks_[next - 2].issued.value();
    if (gap <= (timestamp.value() - marks_[next].issued.value()) / 2)
      marks_.erase(marks_.begin() + static_cast<ptrdiff_t>(next - 1));
  }
}

void CertainVersions::applied(Timestamp version) {
  if (version.value() % 2 == 0) return;
  const Timestamp below(version.value() - 1);
  if (requested_) requested_ = std::min(*requested_, below);
  for (Mark& mark : std::views::reverse(marks_)) {
    if (mark.up_to <= below) break;
    mark.up_to = below;
  }
}

bool CertainVersions::is_certain(Timestamp version, Timestamp snapshot) const {
  if (version.value() % 2 == 0) return true;
  const auto later = std::ranges::upper_bound(marks_, snapshot, {}, &Mark::issued);
  return later != marks_.begin() && version <= std::prev(later)->up_to;
}

}  // namespace kahuna::node
