// Remembers which partitions have lately answered this loop, and which have failed to.
#pragma once

#include <map>
#include <optional>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

class PartitionHealth {
 public:
  static constexpr Duration kAnswerLasts = Duration::seconds(1);
  static constexpr Duration kFailureLasts = Duration::millis(500);

  // None: the partition must be asked.
  std::optional<bool> serves(PartitionId partition, Time now) const {
    const auto found = partitions_.find(partition);
    if (found == partitions_.end() || now >= found->second.until) return std::nullopt;
    return found->second.serves;
  }
  void note(PartitionId partition, bool serves, Time now) {
    if (partitions_.size() > kPartitionsMax) partitions_.clear();
    partitions_[partition] = {serves, now + (serves ? kAnswerLasts : kFailureLasts)};
  }
  // After a failure of an unknown partition.
  void forget_answers() {
    std::erase_if(partitions_, [](const auto& each) { return each.second.serves; });
  }

 private:
  static constexpr size_t kPartitionsMax = 16'384;
  struct State {
    bool serves = false;
    Time until;
  };
  std::map<PartitionId, State> partitions_;
};

}  // namespace kahuna::node
