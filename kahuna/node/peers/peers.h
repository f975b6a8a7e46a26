// Peers manages this node's relations with the other nodes: the member list, addresses, connections, and all traffic
// except the messages of replicas. Lives on the main loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/member_clocks.h"
#include "kahuna/node/cluster/membership.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/cluster/progress_keeper.h"
#include "kahuna/node/cluster/registry.h"
#include "kahuna/node/cluster/whereabouts.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/node/peers/departure.h"
#include "kahuna/node/peers/joiner.h"
#include "kahuna/node/peers/options.h"
#include "kahuna/node/peers/other_clusters.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/node/transport/arrivals.h"
#include "kahuna/node/transport/dialer.h"
#include "kahuna/node/transport/peer_table.h"
#include "kahuna/node/transport/relays.h"
#include "kahuna/node/transport/signs_of_life.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Peers final : public Forwarder,
                    public Arrivals::Hooks,
                    public Arrivals::Handshakes,
                    public Dialer::Hooks,
                    public Registry::Hooks,
                    public ProgressKeeper::Hooks,
                    public SignsOfLife::Hooks,
                    public Membership::Hooks,
                    public Departure::Hooks,
                    public OtherClusters::Hooks,
                    public Joiner::Hooks {
 public:
  // Implemented by the node.
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // The node must make the founding durable, and then call founded().
    virtual void found(Founding founding, std::optional<Roster> roster) = 0;
    // The member list has changed, and must be stored.
    virtual void on_roster() = 0;
    // This node was removed, and no partition needs it any more.
    virtual void on_departed() = 0;
    // Called periodically.
    virtual void on_sign_of_life() = 0;
    // table() may have changed. A dialer may be on the stack.
    virtual void on_peers() = 0;
    virtual void stop(Error reason) = 0;
  };

  // A removed member that is not connected is dialed for so long, because a group may still need it.
  static constexpr Duration kLinger = Duration::seconds(60);

  // All outlive it. `identity` is read from the directory before anything else is called.
  Peers(Host& host, Hooks& hooks, const PeerOptions& options,
        const std::unique_ptr<Identity>& identity, Meta& meta, Shards& shards, Service& service);
  ~Peers() override { lifetime_.end(); }

  // --- start-up ---
  // The port is not open yet. kRolledBack: the directory is a copy. kWrongCluster: other_clusters.h.
  Result<> check_own_directory(Suspend s);
  // The port is open, and the replicas have not started.
  Result<> check_founders(Suspend s) { return other_clusters_.check_founders(s); }
  // The port is open: contacts the cluster that the node is to join, if any.
  void begin_joining();
  // The node has no cluster yet: contacts the other founders.
  void begin_founding();
  // The progress of founding or joining, for the log.
  std::string asked() const;
  // The replicas exist, and are about to start.
  Result<> open(Suspend suspend);
  void begin();
  // The founding that found() was given is durable, and the replicas run.
  void founded();

  // --- members ---
  // The last known member list; empty before the cluster is founded.
  const Roster& roster() const override;
  const RosterMember* member(NodeId node) const { return find_member(roster(), node); }
  Address address_of(const RosterMember& member) const;
  // Estimates the members' time of day, and publishes it to the loops (api/agreed_clock.h).
  WallTime update_wall();
  void describe(Health& health) const;
  bool would_found_again() const { return other_clusters_.would_found_again(); }
  std::vector<NodeId> connected() const;
  std::vector<NodeId> present() const;  // the members that are not removed, this node included
  std::vector<NodeId> serving() const;  // see NodeView::members()
  // The address that this node announces.
  Address advertised() const override;
  // The cluster's level, as passed to the replicas.
  SemanticLevel level() const { return level_; }
  // The local replica of meta has applied entries.
  void on_meta_applied();
  // This node leads meta now.
  void on_meta_serving() { registry_.update(); }

  // --- connections ---
  void listens_on(Address address) { listening_ = std::move(address); }
  Arrivals& arrivals() { return arrivals_; }
  // Another loop has seen the watermark rise.
  void on_traffic() { progress_.on_traffic(); }
  void send_frame(NodeId node, ByteView frame) override;
  Result<> forward(NodeId node, Token token, const Request& request) override;
  std::string address_of(NodeId node) const override {
    return member(node) ? to_string(address_of(*member(node))) : std::string();
  }
  std::vector<NodeStatus::Peer> status() const;
  PeerTable table() const;

 private:
  // Arrivals::Hooks, Arrivals::Handshakes (peers_handshake.cc)
  Hello own_hello() const override;
  Revision roster_revision() const override { return roster().revision; }
  Result<> admit(const Hello& hello) override { return admit_from(hello, nullptr); }
  Result<> validate(const Hello& hello) const;
  Result<> validate_certificate(const Hello& hello,
                                const codec::FrameConnection& connection) override;
  bool has_newer_members(const Hello& hello) const override;
  void on_node_connected(const Hello& hello) override;
  void on_node_active(NodeId node) override { signs_.heard(node); }
  bool on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) override;
  bool on_stranger_batch(const wire::PeerBatch& batch) override;
  void on_node_gone(NodeId node, std::optional<uint64_t> boot) override;
  CountedPtr<MemoryBudget> budget() const override;
  void observe(const Hello& hello) override;
  void on_relay_request(codec::FrameConnection& connection, ByteView payload) override;

  // Dialer::Hooks
  Hello greeting(const Dialer& dialer) const override;
  Result<> on_greeted(Dialer& dialer, const Hello& hello) override;
  void on_refused(Dialer& dialer, const Hello& hello) override;
  void on_response(Dialer& dialer, ByteView payload) override;
  void on_heard(Dialer& dialer) override {
    if (dialer.node) signs_.heard(dialer.node);
  }
  void on_down(Dialer& dialer) override;
  std::vector<const Dialer*> relays_for(const Dialer& dialer) const override;
  std::unique_ptr<Stream> secure(std::unique_ptr<Stream> stream) override;

  // Registry::Hooks
  Result<std::optional<partition::Command>> record_moved() override;
  std::vector<NodeId> members() const override;

  // SignsOfLife::Hooks
  void probe_peers() override;
  void on_silent(NodeId peer) override { disconnected(peer); }

  // Membership::Hooks, Departure::Hooks, OtherClusters::Hooks, Joiner::Hooks
  void on_roster() override;
  void ask_whether_gone() override;
  void on_departed() override { hooks_.on_departed(); }
  Watermark watermark() const override { return service_.view().watermark(); }
  void hear(Watermark watermark) override { service_.hear(watermark); }
  void on_join_refused(Error error) override { hooks_.stop(std::move(error)); }
  void on_second_cluster(Error reason) override { hooks_.stop(std::move(reason)); }
  bool tolerates(const Hello& hello, const Error& mismatch) override {
    return other_clusters_.tolerates_at_join(hello, mismatch);
  }
  void on_members_told(const std::vector<HelloMember>& members) override;

  bool is_founded() const { return identity_ && identity_->founding().has_value(); }
  void disconnected(NodeId node) {
    if (shards_.started()) shards_.peer_disconnected(node);
  }
  // Runs `task` in a later turn, unless this is destroyed first: a dialer or a group may be on the stack.
  void soon(Callback<void()> task) { host_.scheduler->post(lifetime_.guard(std::move(task))); }

  // Connections (peers.cc).
  std::unique_ptr<Dialer> dial(const std::string& name, const std::vector<Address>& addresses);
  Dialer* dialer_of(NodeId node) const;
  void flush(Dialer& dialer);
  bool is_dialed(const RosterMember& member) const;
  void sync_dialers();
  // Logs when a peer is reached through another relay than before, or directly again.
  void log_route(const Dialer& dialer);

  // Clocks and disks (peers_health.cc).
  void send_health();
  void take_health(NodeId from, const wire::PeerBatch& batch);

  // Clones and reverted directories, and ProgressKeeper::Hooks (peers_copies.cc).
  size_t listening_peers() const override;
  void on_progress() override;
  void on_directory_lost(Error reason) override { hooks_.stop(std::move(reason)); }
  void send_progress(Dialer& dialer);
  void take_progress(std::string_view encoded);
  void revoke_copies(const BootCounters& evidence);
  void revoke(NodeId node);
  // `dialer` is set if this node made the connection. kInUse: the sender may try again soon.
  Result<> admit_from(const Hello& hello, const Dialer* dialer);
  bool is_from_a_forgotten_boot(const Hello& hello) const;
  Result<> await_earlier_boot(const Hello& hello, const Dialer* finder);
  void accept_boot(const Hello& hello);
  void report_copy(const Hello& hello);

  // Founding and joining (peers_founding.cc).
  void consider_founding();
  // This founder's directory is empty, and the cluster that sent `refusal` exists without it.
  void join_existing_cluster(const Hello& refusal);
  std::string join_request() const;
  void adopt_founding(Founding founding, std::optional<Roster> roster);
  void on_offer(const wire::PeerBatch& batch);
  void offer_founding(Dialer& dialer);

  // Members (peers_members.cc).
  void serve_command(Call&& call);
  // "NUMBER NAME" of the node that waits at the address, for an operator who cannot reach it.
  // Empty: that node belongs to a cluster.
  Result<std::string> identify(Suspend s, const std::string& address);
  void send_member_list(Dialer& dialer);
  void resend_member_list();
  void on_member_list(NodeId from, const Roster& roster);
  void on_leaving(NodeId node);
  void send_gone(NodeId node, const partition::Descriptor& partition);
  // Passes the cluster's level from the local replica of meta to the replicas, for their proposals.
  void update_level();

  // Addresses (peers_addresses.cc). A member has sent its handshake. `dialer` is set if this node made the
  // connection.
  void note_address(const Hello& hello, const Dialer* dialer);
  void take_moved(const wire::PeerBatch& batch);
  // Runs `update`. If the member's address changes, redials it and notifies the peers.
  template <class Update>
  void update_places(NodeId node, Update update);
  // Sends the verified addresses that meta lacks. Repeated until meta has them, since a message may be lost.
  void send_moved(Dialer& dialer);
  // Logs each member whose address has changed, by a peer's message or in the member list.
  void log_moves();
  const Address* configured_place(const RosterMember& member) const;
  std::vector<Address> places_of(const RosterMember& member) const;
  void consider_reach();

  Host& host_;
  Hooks& hooks_;
  const PeerOptions& options_;
  const std::unique_ptr<Identity>& identity_;
  Shards& shards_;
  Service& service_;
  Lifetime lifetime_;

  Arrivals arrivals_;
  Relays relays_;
  Registry registry_;
  SignsOfLife signs_;
  Membership membership_;
  Departure departure_;
  OtherClusters other_clusters_;
  Whereabouts whereabouts_;
  ProgressKeeper progress_{host_, *this};
  struct Claim {
    Time since;          // a new boot has called, and no dialer has reached the earlier one
    uint64_t found = 0;  // the nonce of the boot that answers at the member's address
  };
  struct RefusedCopy {
    std::string name;
    Time shown_until;
  };
  std::map<NodeId, Claim> claims_;
  std::map<NodeId, RefusedCopy> refused_copies_;
  std::map<NodeId, BootCounters> ended_boots_;  // as the accepted boot reports them
  MemberClocks clocks_{options_.sign_of_life_interval};
  std::map<NodeId, Address> last_places_;  // of members, as last logged
  std::map<NodeId, std::string> routes_;   // the relay of each peer, as last logged
  std::set<NodeId> full_disks_;            // as last reported
  Address listening_;                      // port 0: not yet
  flatbuffers::FlatBufferBuilder builder_{1024};
  std::unique_ptr<Joiner> joiner_;  // null unless joining
  std::vector<std::unique_ptr<Dialer>>
      dialers_;  // in the founders' order, then in the member list's
  Timer dialers_timer_{*host_.clock};
  Time lingers_until_;  // members that were removed are dialed, connected or not
  SemanticLevel level_ = kFirstSemanticLevel;
  std::map<NodeId, std::vector<partition::Descriptor>> gone_;  // to send to leaving nodes
  std::optional<Time> unreached_since_;                        // too few members are reached
  bool cut_off_ = false;                                       // ... and that was logged
  bool cluster_exists_ = false;                                // a founded peer has answered
  bool founding_now_ = false;                                  // found() was called
  Fibers probes_{*host_.clock, *host_.scheduler};
};

}  // namespace kahuna::node
