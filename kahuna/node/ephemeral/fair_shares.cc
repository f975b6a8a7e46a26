#include "kahuna/node/ephemeral/fair_shares.h"

#include <algorithm>

namespace kahuna::node {

size_t FairShares::limit(size_t loop) const {
  std::vector<size_t> others;
  for (size_t other = 0; other < used_bytes_.size(); ++other)
    if (other != loop) others.push_back(used_bytes_[other].load());
  std::ranges::sort(others);
  size_t rest = share_bytes_ * used_bytes_.size(), loops = used_bytes_.size();
  for (const size_t used : others) {
    if (used >= rest / loops) break;
    rest -= used;
    --loops;
  }
  return rest / loops;
}

}  // namespace kahuna::node
