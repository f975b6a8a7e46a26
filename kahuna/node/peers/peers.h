// Peers manages this node's relations with the other nodes: the member list, addresses, connections,
// and all traffic except the messages of replicas. It owns the parts that README.md lists, and passes
// each message and each periodic step to them. Lives on the main loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/peers/handshakes.h"
#include "kahuna/node/transport/peer_table.h"

namespace kahuna::node {

class Peers final : public Forwarder, private Arrivals::Hooks, private SignsOfLife::Hooks {
 public:
  // All outlive it. `identity` is read from the directory before anything else is called.
  Peers(Host& host, PeerHooks& hooks, const PeerOptions& options,
        const std::unique_ptr<Identity>& identity, Meta& meta, Shards& shards, Service& service);
  ~Peers() override { lifetime_.end(); }

  // --- start-up ---
  // The port is not open yet. kRolledBack: the directory is a copy. kWrongCluster: other_clusters.h.
  Result<> check_own_directory(Suspend s);
  // The journals are not open yet. kVersion: the cluster needs a full stop (release_guard.h).
  Result<> check_releases(Suspend s, const journal::Options& journal);
  void listens_on(Address address) { members_.listens_on(std::move(address)); }
  // The port is open, and the replicas have not started.
  Result<> check_founders(Suspend s) { return other_clusters_.check_founders(s); }
  Bootstrap& bootstrap() { return bootstrap_; }
  const Bootstrap& bootstrap() const { return bootstrap_; }
  // The replicas exist, and are about to start.
  Result<> open(Suspend suspend);
  void begin();

  // --- members ---
  const MemberList& members() const { return members_; }
  const Roster& roster() const { return members_.roster(); }
  SemanticLevel level() const { return updates_.level(); }
  WallTime update_wall() { return health_.update_wall(); }
  void set_ready(bool is_ready) { health_.set_ready(is_ready); }
  void describe(Health& health) const;
  bool would_found_again() const { return other_clusters_.would_found_again(); }
  // The local replica of meta has applied entries.
  void on_meta_applied();
  // This node leads meta now.
  void on_meta_serving() { registry_.update(); }

  // --- connections ---
  Arrivals& arrivals() { return arrivals_; }
  const Dialers& dialers() const { return dialers_; }
  // Another loop has seen the watermark rise.
  void on_traffic() { copies_.progress().on_traffic(); }
  void send_frame(NodeId node, ByteView frame) override;
  Result<> forward(NodeId node, Token token, const Request& request) override;
  std::string address_of(NodeId node) const override;
  PeerTable table() const;

 private:
  Hello own_hello() const override { return handshakes_.own_hello(); }
  Revision roster_revision() const override { return roster().revision; }
  void on_node_active(NodeId node) override { signs_.heard(node); }
  bool on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) override;
  void on_node_gone(NodeId node, std::optional<uint64_t> boot) override;
  CountedPtr<MemoryBudget> budget() const override { return context_.service.budget(); }

  void probe_peers() override;
  void on_silent(NodeId peer) override { context_.disconnected(peer); }

  // The constructors only store their references, so a part may refer to a later one.
  Lifetime lifetime_;
  const PeerContext context_;
  PeerHandshakes handshakes_;
  Arrivals arrivals_;
  Relays relays_;
  SignsOfLife signs_;
  Whereabouts whereabouts_;
  MemberList members_{context_, membership_, whereabouts_};
  AddressUpdates addresses_{context_, members_, whereabouts_, dialers_};
  PeerHealth health_{context_, members_, dialers_};
  Removals removals_{context_, members_, dialers_};
  MemberUpdates updates_{context_,
                         {members_, membership_, dialers_, addresses_, removals_, other_clusters_}};
  Registry registry_;
  Membership membership_;
  OtherClusters other_clusters_;
  CopyGuard copies_{context_, members_, whereabouts_, dialers_};
  ReleaseGuard releases_{context_, members_};
  Bootstrap bootstrap_{context_, {members_, whereabouts_, dialers_, addresses_, other_clusters_}};
  Dialers dialers_{context_, members_, handshakes_};
  flatbuffers::FlatBufferBuilder builder_{1024};
};

}  // namespace kahuna::node
