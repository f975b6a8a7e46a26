// Changes the member list and the cluster's level on an operator's command, and distributes the list.
#pragma once

#include <string>

#include "kahuna/node/peers/address_updates.h"
#include "kahuna/node/peers/other_clusters.h"
#include "kahuna/node/peers/removals.h"

namespace kahuna::node {

class MemberUpdates final : public Membership::Hooks, public Registry::Hooks {
 public:
  struct Parts {
    const MemberList& members;
    Membership& membership;
    Dialers& dialers;
    AddressUpdates& addresses;
    Removals& removals;
    const OtherClusters& other_clusters;
  };

  // All outlive it. It adds the handler of kMembersRequest.
  MemberUpdates(const PeerContext& context, const Parts& parts);

  // The cluster's level, as passed to the replicas.
  SemanticLevel level() const { return level_; }
  // Passes the level from the local replica of meta to the replicas, for their proposals.
  void update_level();

  void take(NodeId from, const wire::PeerBatch& batch);
  // False: the node must reconnect.
  bool take_from_stranger(const wire::PeerBatch& batch);
  void send_member_list(Dialer& dialer);
  void resend_member_list();

 private:
  void on_roster() override;
  Result<std::optional<partition::Command>> record_moved() override;
  // A removed member that may still be part of a quorum must understand the proposed commands.
  std::vector<NodeId> members() const override { return dialers_.possible_voters(); }

  void serve_command(Call&& call);
  // "NUMBER NAME" of the node that waits at the address, for an operator who cannot reach it.
  // Empty: that node belongs to a cluster.
  Result<std::string> identify(Suspend s, const std::string& address) const;
  void on_member_list(NodeId from, const Roster& received);

  const PeerContext& context_;
  const MemberList& members_;
  Membership& membership_;
  Dialers& dialers_;
  AddressUpdates& addresses_;
  Removals& removals_;
  const OtherClusters& other_clusters_;
  SemanticLevel level_ = kOldestLiveLevel;
  Fibers probes_{*context_.host.clock, *context_.host.scheduler};
};

}  // namespace kahuna::node
