// Holds on history: for a holder, the versions of keys in a partition since a time. They are as good as snapshot holds
// (holds.cc), and keep no events for watches: those live in memory (kahuna/node/memory/event_log.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kahuna/gateway/compat/cluster.h"

namespace kahuna::gateway::compat {

struct HistoryCommand {
  enum class What : uint8_t { kAcquire = 0, kRenew = 1, kRelease = 2, kList = 3 };
  What what = What::kAcquire;
  std::string holder;               // kAcquire, and kList: "" means all
  std::vector<int64_t> partitions;  // kAcquire: a hold for each
  Moment at;                        // kRenew: none leaves the holds where they are
  int64_t lease_ms = 0;
  std::vector<std::string> ids;  // kRenew, kRelease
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
