// Founds a cluster, or joins one. README.md has the rules.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "kahuna/node/peers/address_updates.h"
#include "kahuna/node/peers/joiner.h"
#include "kahuna/node/peers/other_clusters.h"

namespace kahuna::node {

class Bootstrap final : private Joiner::Hooks {
 public:
  struct Parts {
    const MemberList& members;
    const Whereabouts& whereabouts;
    Dialers& dialers;
    AddressUpdates& addresses;
    OtherClusters& other_clusters;
  };

  // All outlive it.
  Bootstrap(const PeerContext& context, const Parts& parts)
      : context_(context),
        members_(parts.members),
        whereabouts_(parts.whereabouts),
        dialers_(parts.dialers),
        addresses_(parts.addresses),
        other_clusters_(parts.other_clusters) {}

  // The port is open: contacts the cluster that the node is to join, if any.
  void begin_joining();
  // The node has no cluster yet: contacts the other founders.
  void begin_founding();
  // The founding that PeerHooks::found() was given is durable, and the replicas run.
  void founded();
  // The progress of founding or joining, for the log.
  std::string asked() const;

  void on_answer(const Hello& hello) { cluster_exists_ |= hello.founded; }
  void consider_founding();
  void offer_founding(Dialer& dialer);
  // A node that waits for `members add` takes no founding from 0.5.0 before it knows the level of
  // that cluster (joiner.h). kInUse: it is finding out.
  Result<> check_level(const Hello& member);
  void on_offer(const wire::PeerBatch& batch);
  // This founder's directory is empty, and the cluster that sent `refusal` exists without it.
  void join_existing_cluster(const Hello& refusal);
  bool has_founding() const { return context_.is_founded() || founding_now_; }

 private:
  Watermark watermark() const override { return context_.service.view().watermark(); }
  void hear(Watermark watermark) override { context_.service.hear(watermark); }
  void on_join_refused(Error error) override { context_.hooks.stop(std::move(error)); }
  bool tolerates(const Hello& hello, const Error& mismatch) override {
    return other_clusters_.tolerates_at_join(hello, mismatch);
  }
  bool is_new() const override { return !context_.is_founded(); }
  void on_level_checked() override { is_level_checked_ = true; }
  void on_members_told(const std::vector<HelloMember>& members) override {
    addresses_.take_hints(members);
  }

  std::string join_request() const;
  void adopt_founding(Founding founding, std::optional<Roster> roster);

  const PeerContext& context_;
  const MemberList& members_;
  const Whereabouts& whereabouts_;
  Dialers& dialers_;
  AddressUpdates& addresses_;
  OtherClusters& other_clusters_;
  std::unique_ptr<Joiner> joiner_;  // null unless joining
  bool cluster_exists_ = false;     // a founded peer has answered
  bool is_level_checked_ = false;
  bool founding_now_ = false;  // PeerHooks::found() was called
};

}  // namespace kahuna::node
