// Changes the members of the groups that a loop leads to those that meta wants (cluster/membership.h).
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "kahuna/node/api/options.h"
#include "kahuna/node/cluster/membership.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/placements.h"
#include "runtime/backoff.h"

namespace kahuna::node {

using EachPartition = std::function<void(const partition::Descriptor&)>;

class Reconfigurer {
 public:
  Reconfigurer(Host& host, GroupTable& groups, const SharedOptions& options,
               const Placements& placements, ReadIndex& reads, EphemeralStores& ephemeral,
               LeaderTransfer& transfers)
      : host_(host),
        groups_(groups),
        options_(options),
        placements_(placements),
        reads_(reads),
        ephemeral_(ephemeral),
        transfers_(transfers) {}

  // A placement has changed.
  void move_members_soon();
  void on_serving(Group& group);

  // Calls `each` for the partitions led here whose committed members lack `node`. It confirms leadership first,
  // because a deposed leader may know only older members.
  void find_without(NodeId node, EachPartition each);

 private:
  struct Without {
    bool is_pending = false;
    Term confirmed;
  };

  void move_members();
  // True: it has taken a step.
  bool move_group(Group& group);
  bool does_without(const Group& group, NodeId node) const;
  void on_confirmed(const Group& group, NodeId node, const EachPartition& each, bool leads);

  Host& host_;
  GroupTable& groups_;
  const SharedOptions& options_;
  const Placements& placements_;
  ReadIndex& reads_;
  EphemeralStores& ephemeral_;
  LeaderTransfer& transfers_;
  Timer timer_{*host_.clock};
  Backoff pace_{Duration::millis(20), Duration::seconds(1)};
  std::map<NodeId, std::map<PartitionId, Without>> without_;
};

}  // namespace kahuna::node
