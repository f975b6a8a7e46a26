// Guesses the leaders of partitions that have no replica here. A wrong hint costs an attempt, and never causes
// a wrong response.
//
// Each loop has one.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "kahuna/node/api/request.h"

namespace kahuna::node {

class LeaderHints {
 public:
  static constexpr size_t kHintsMax = 65'536;  // beyond it all are forgotten
  static constexpr Duration kBusyMax = Duration::seconds(1);

  // Names the connected nodes that may lead the partition; with `widely`, all connected nodes. None: a replica
  // here will learn the leader.
  using Candidates = std::function<std::vector<NodeId>(PartitionId, bool widely)>;
  explicit LeaderHints(Candidates candidates) : candidates_(std::move(candidates)) {}

  NodeId guess(PartitionId partition);
  // The node that has served the partition last; none after a miss.
  NodeId confirmed(PartitionId partition) const;
  // `tried` has served the request, or else has named `named` as the leader, if any.
  void hit(PartitionId partition, NodeId tried);
  void miss(PartitionId partition, NodeId tried, NodeId named);
  // `tried` has refused the request as overloaded, which a leader does too. So the hint stays, unless
  // that node has served nothing for kBusyMax: a former leader may stay overloaded.
  void on_overload(PartitionId partition, NodeId tried, Time now);
  void forget(PartitionId partition) { hints_.erase(partition); }

 private:
  struct Hint {
    NodeId node;
    bool is_confirmed = false, is_hearsay = false;
    size_t misses = 0;
    Time busy_until = Time::max();
  };
  const Candidates candidates_;
  std::map<PartitionId, Hint> hints_;
};

}  // namespace kahuna::node
