// This node and the others: who they are, where, and what passes between them beside the messages of
// replicas. Lives on the home loop.
//
// peers.cc: connections. peers_greeting.cc: who is listened to. peers_founding.cc: how a cluster
// begins, and how a node comes to one. peers_members.cc: what follows when the roster changes.
// peers_places.cc: where the members are. peers_relays.cc: connections through a third node.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/membership.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/cluster/registry.h"
#include "kahuna/node/cluster/whereabouts.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/peers/departure.h"
#include "kahuna/node/peers/joiner.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/node/status.h"
#include "kahuna/node/transport/arrivals.h"
#include "kahuna/node/transport/dialer.h"
#include "kahuna/node/transport/relays.h"
#include "kahuna/node/transport/signs_of_life.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Peers final : public Arrivals::Hooks,
                    public Dialer::Hooks,
                    public Registry::Hooks,
                    public SignsOfLife::Hooks,
                    public Membership::Hooks,
                    public Departure::Hooks,
                    public Joiner::Hooks {
 public:
  // The node whose peers they are.
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // This node belongs to that cluster from now on, once that is durable: founded() follows.
    virtual void found(Founding founding, std::optional<Roster> roster) = 0;
    // The roster changed, and is to be remembered.
    virtual void on_roster() = 0;
    // This node was removed, and no partition needs it any more.
    virtual void on_departed() = 0;
    // Now and then, whatever happens.
    virtual void on_sign_of_life() = 0;
    virtual void stop(Error reason) = 0;
  };

  // A member that was removed, and is not connected, is dialed for so long: some group may need it.
  static constexpr Duration kLinger = Duration::seconds(60);

  // All outlive it. `identity` is read from the directory before anything else is called.
  Peers(Host& host, Hooks& hooks, const Options& options, const std::unique_ptr<Identity>& identity,
        Meta& meta, Shards& shards, Service& service);
  ~Peers() override { lifetime_.end(); }

  // --- the way of a node ---
  // Its port is open: it looks for the cluster that it is to join, if any.
  void begin_joining();
  // It is of no cluster yet: it looks for the other founders.
  void begin_founding();
  // What came of that, for people.
  std::string asked() const;
  // Its replicas are there, and about to begin.
  Result<> open(Suspend suspend);
  void begin();
  // The founding that found() was given is durable, and the replicas run.
  void founded();

  // --- who and where ---
  // As last known; empty before the cluster is founded.
  const Roster& roster() const;
  const RosterMember* member(NodeId node) const { return find_member(roster(), node); }
  Address address_of(const RosterMember& member) const;
  // The time of day: the median of what the members' clocks say, as far as they have told.
  WallTime wall() const;
  // That this node is connected to.
  std::vector<NodeId> connected() const;
  // Where this node is, as it tells others.
  Address advertised() const;
  Result<std::optional<partition::Command>> members_command(std::string_view wish) {
    return membership_.command(wish);
  }
  // Of the cluster, as the replicas were told.
  SemanticLevel level() const { return level_; }
  // This node's replica of meta may say something new.
  void on_meta_applied();
  // It leads meta now.
  void on_meta_serving() { registry_.update(); }

  // --- connections ---
  void listens_on(Address address) { listening_ = std::move(address); }
  Arrivals& arrivals() { return arrivals_; }
  void send_frame(NodeId node, ByteView frame);
  Result<> forward(NodeId node, Token token, const Request& request);
  std::vector<NodeStatus::Peer> status() const;
  size_t sessions() const { return arrivals_.size(); }

 private:
  // Arrivals::Hooks (peers_greeting.cc)
  Hello greeting() const override;
  Revision roster_revision() const override { return roster().revision; }
  Result<> judge(const Hello& hello) const override;
  Result<> judge_certificate(const Hello& hello, const codec::FrameConnection& connection) override;
  bool brings_news(const Hello& hello) const override;
  void on_node_greeted(const Hello& hello) override;
  void on_node_heard(NodeId node) override { signs_.heard(node); }
  bool on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) override;
  bool on_news(const wire::PeerBatch& batch) override;
  void on_node_gone(NodeId node, std::optional<uint64_t> boot) override;
  CountedPtr<MemoryBudget> budget() const override;
  void hear(const Hello& hello) override;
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

  // Membership::Hooks, Departure::Hooks, Joiner::Hooks
  void on_roster() override;
  void ask_whether_gone() override;
  void on_departed() override { hooks_.on_departed(); }
  Watermark watermark() const override { return service_.watermark(); }
  void hear(Watermark watermark) override { service_.hear(watermark); }
  void on_join_refused(Error error) override { hooks_.stop(std::move(error)); }
  void on_members_told(const std::vector<HelloMember>& members) override;

  bool is_founded() const { return identity_ && identity_->founding().has_value(); }
  void disconnected(NodeId node) {
    if (shards_.started()) shards_.peer_disconnected(node);
  }
  // Runs `task` in a turn of its own, unless this is gone by then: a dialer or a group may be on the
  // stack.
  void soon(Callback<void()> task) { host_.scheduler->post(lifetime_.guard(std::move(task))); }

  // Connections (peers.cc).
  std::unique_ptr<Dialer> dial(const std::string& name, const std::vector<Address>& addresses);
  Dialer* dialer_of(NodeId node) const;
  void flush(Dialer& dialer);
  bool is_dialed(const RosterMember& member) const;
  void sync_dialers();
  // Logs when a peer is reached through another relay than before, or directly again.
  void log_route(const Dialer& dialer);

  // Founding and joining (peers_founding.cc).
  void consider_founding();
  // This founder's directory is empty, and the cluster that sent `refusal` exists without it.
  void join_existing_cluster(const Hello& refusal);
  std::string join_request() const;
  void adopt_founding(Founding founding, std::optional<Roster> roster);
  void on_offer(const wire::PeerBatch& batch);
  void offer_founding(Dialer& dialer);

  // Members (peers_members.cc).
  void tell_roster(Dialer& dialer);
  void tell_roster_again();
  void on_roster_told(NodeId from, const Roster& roster);
  void on_leaving(NodeId node);
  void tell_gone(NodeId node, const partition::Descriptor& partition);
  // What is proposed here is of the cluster's level, as this node's replica of meta has it.
  void heed_level();

  // Places (peers_places.cc). A member has greeted this node; `dialer`: the connection that this
  // node made to it, if it did.
  void note_address(const Hello& hello, const Dialer* dialer);
  void take_moved(const wire::PeerBatch& batch);
  // Runs `update`, and does what follows when it changes where the member is.
  template <class Update>
  void update_places(NodeId node, Update update);
  // What was found and meta does not have on record, until it has: the word may be lost.
  void tell_moved(Dialer& dialer);
  // The log names members that are elsewhere than before, whether a peer told it or the roster.
  void tell_people_of_moves();
  const Address* configured_place(const RosterMember& member) const;
  std::vector<Address> places_of(const RosterMember& member) const;
  void consider_reach();

  Host& host_;
  Hooks& hooks_;
  const Options& options_;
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
  Whereabouts whereabouts_;
  std::map<NodeId, Address> last_places_;  // of members, as people were told
  std::map<NodeId, std::string> routes_;   // the relay of each peer, as last logged
  std::map<NodeId, Duration> clocks_;      // how far the others' are ahead of this one's
  Address listening_;                      // port 0: not yet
  flatbuffers::FlatBufferBuilder builder_{1024};
  std::unique_ptr<Joiner> joiner_;                // null when nothing is to be asked
  std::vector<std::unique_ptr<Dialer>> dialers_;  // in the founders' order, then in the roster's
  Timer dialers_timer_{*host_.clock};
  Time lingers_until_;  // members that were removed are dialed, connected or not
  SemanticLevel level_ = kFirstSemanticLevel;                  // as the replicas were told
  std::map<NodeId, std::vector<partition::Descriptor>> gone_;  // to be told to those who leave
  std::optional<Time> unreached_since_;                        // too few members are reached
  bool cut_off_ = false;                                       // ... which was told
  bool cluster_exists_ = false;                                // a founded peer has answered
  bool founding_now_ = false;                                  // found() was asked for
};

}  // namespace kahuna::node
