#include "kahuna/node/ordering/certain_versions.h"

#include <algorithm>
#include <ranges>

namespace kahuna::node {

void CertainVersions::issued(Timestamp timestamp) {
  if (!requested_) return;
  bounds_.push_back({timestamp, *requested_});
  requested_.reset();
  // A snapshot that loses its bound falls back to one that is older by half of the snapshot's age at most.
  for (size_t next = bounds_.size() - 1; next >= 2; --next) {
    const uint64_t gap = bounds_[next].issued.value() - bounds_[next - 2].issued.value();
    if (gap <= (timestamp.value() - bounds_[next].issued.value()) / 2)
      bounds_.erase(bounds_.begin() + static_cast<ptrdiff_t>(next - 1));
  }
}

void CertainVersions::applied(Timestamp version) {
  if (version.value() % 2 == 0) return;
  const Timestamp below(version.value() - 1);
  if (requested_) requested_ = std::min(*requested_, below);
  for (Bound& bound : std::views::reverse(bounds_)) {
    if (bound.up_to <= below) break;
    bound.up_to = below;
  }
}

bool CertainVersions::is_certain(Timestamp version, Timestamp snapshot) const {
  if (version.value() % 2 == 0) return true;
  const auto later = std::ranges::upper_bound(bounds_, snapshot, {}, &Bound::issued);
  return later != bounds_.begin() && version <= std::prev(later)->up_to;
}

}  // namespace kahuna::node
