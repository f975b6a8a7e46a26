// Keeps each replica's claim in step with the node's table of ranges (range_owners.h).
#pragma once

#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/range_owners.h"

namespace kahuna::node {

class RangeClaims {
 public:
  RangeClaims(GroupTable& groups, std::shared_ptr<RangeOwners> owners)
      : groups_(groups), owners_(std::move(owners)) {}

  // At a start the range is reserved first, and the replica that is then made adopts it.
  bool reserve(const partition::Descriptor& range) { return owners_->claim(range).granted; }
  static void adopt(Group& group, const partition::Descriptor& range) { group.claim.own_ = range; }
  // Widens the claim. `outdated`: a later partition owns a part of the range.
  bool claim(Group& group, const partition::Descriptor& descriptor, bool* outdated = nullptr);
  // The engine has none of the replica's rows outside of `range`, or none at all.
  void narrow(Group& group, const partition::Descriptor& range) {
    if (group.claim.own_ != range) owners_->narrow(group.claim.own_.emplace(range));
  }
  void release(Group& group) { owners_->vacate(*std::exchange(group.claim.own_, {})); }

  // The engine has the split.
  void split(Group& parent, const partition::Descriptor& child) {
    owners_->split(parent.claim.own_.emplace(parent.state.descriptor()), child);
  }
  void open_child(Group& group, const partition::Descriptor& child);
  // A crash has left the log of a child without its state.
  void expect_child(PartitionId child, Index split) { owners_->expect_child(child, split); }
  void recover_splits(Group& group);
  // Such a replica keeps its state until the child has its own.
  static bool has_unfinished_split(const Group& group);

 private:
  GroupTable& groups_;
  const std::shared_ptr<RangeOwners> owners_;
};

}  // namespace kahuna::node
