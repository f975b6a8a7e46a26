// Divides a batch (pipeline.h) into the steps of PIP1.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "kahuna/gateway/redis/execution/pipeline.h"

namespace kahuna::gateway::redis {

struct Step {
  enum class Kind : uint8_t { kReads, kBlind, kSum, kFastPath, kAtLeader, kMessages, kTransaction };
  Kind kind = Kind::kTransaction;
  size_t begin = 0, end = 0;  // in the batch
  PartitionId partition;      // none: its keys lie in several, or it has none
  int64_t sum = 0;            // kSum: the total that they add to one key
  std::string key;            // the first one
};

// Stops when it has more than `limit`.
std::vector<Step> steps_of(const ServerContext& context, std::span<const Pipelined> batch,
                           size_t limit);

}  // namespace kahuna::gateway::redis
