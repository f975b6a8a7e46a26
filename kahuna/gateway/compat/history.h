// History holds keep the versions of a partition's keys readable from a given time on. They work
// like snapshot holds (holds.cc). They keep no events for watches, because those live in memory.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kahuna/gateway/compat/cluster.h"
#include "kahuna/node/api/hold_owner.h"

namespace kahuna::gateway::compat {

struct HistoryCommand {
  enum class What : uint8_t { kAcquire = 0, kRenew = 1, kRelease = 2, kList = 3 };
  What what = What::kAcquire;
  std::string holder;               // kAcquire, and kList: "" means all
  std::vector<int64_t> partitions;  // kAcquire: a hold for each
  Moment at;                        // kRenew: none leaves the holds where they are
  int64_t lease_ms = 0;
  std::vector<std::string> ids;  // kRenew, kRelease
  node::HoldSender sender = {};
};
struct HistoryHold {
  std::string id, holder;
  int64_t partition = 0;
  Moment at, expires;
};
struct HistoryReply {
  Type type = Type::kSet;
  std::vector<HistoryHold> holds;  // that were touched, or found
};

HistoryReply hold_history(Cluster& cluster, Suspend s, const HistoryCommand& command);

}  // namespace kahuna::gateway::compat
