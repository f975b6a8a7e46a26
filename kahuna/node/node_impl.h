// A node's parts, and the order in which they begin and end: the class behind node.h. Included by
// node*.cc only: node.cc (status, stopping), node_boot.cc (from a directory to running replicas),
// node_disk.cc (what follows when the disk has lost something), node_wiring.cc (which part hears of what).
#pragma once

#include "kahuna/node/auth/tls_requirement.h"
#include "kahuna/node/balancer/placing.h"
#include "kahuna/node/balancer/reconciler.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/node/clock/prefix_horizons.h"
#include "kahuna/node/clock/strict_snapshots.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/disk_monitor.h"
#include "kahuna/node/loops/local_meta.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/meta_mirror.h"
#include "kahuna/node/node.h"
#include "kahuna/node/operations/operations.h"
#include "kahuna/node/peers/peers.h"
#include "kahuna/node/scrub/scrubber.h"
#include "kahuna/node/handlers/watches.h"
#include "kahuna/node/assembly/other_loops.h"
#include "runtime/probe.h"

namespace kahuna::node {

// A node that is about to stop waits no longer for the requests it has.
inline constexpr Duration kDrainPatience = Duration::seconds(1);
// ... nor for its engine, when that has no room, or is slow: the log has what it lacks.
inline constexpr Duration kLastFlushPatience = Duration::seconds(10);

class NodeImpl final : public Node,
                       private PeerHooks,
                       private Horizon::Hooks,
                       private Scrubber::Hooks {
 public:
  NodeImpl(Host& host, Options options, Callback<void(Error)> on_fatal, Observer* observer)
      : host_(host),
        options_(std::move(options)),
        on_fatal_(std::move(on_fatal)),
        fibers_(*host.clock, *host.scheduler),
        shared_(host.loops ? host.loops->count() : 1),
        shards_(host_, shared_.high_water, events_, options_, observer),
        meta_(shards_, shared_.high_water, events_),
        map_(meta_),
        assembly_({.host = host_,
                  .fibers = fibers_,
                  .options = options_,
                  .connections = options_,
                  .shared = shared_,
                  .shard = shards_.home(),
                  .events = events_,
                  .map = map_.map(),
                  .meta = &meta_,
                  .connected = [this] { return peers_.dialers().connected(); },
                  .members = [this] { return peers_.dialers().serving(); }}),
        peers_(gate_.native_host(), *this, options_, identity_, meta_, shards_, service_),
        oracle_(
            host_, shards_.home(), meta_, [this] { return peers_.update_wall(); },
            [this] { return meta_.is_handing_over(); }),
        horizon_(host_, meta_, *this, options_.retention, options_.limits.revisions),
        reconciler_(host_, peers_, map_, shards_, assembly_.router, options_, [this] { on_map(); }),
        watches_(host_, service_, shards_, map_.map(), peers_, meta_, identity_),
        scrubber_(host_, *this, comparison_) {}
  ~NodeImpl() override;

  void start();

  // --- Node ---
  void shut_down(Callback<void()> done) override;
  void move_leader(PartitionId partition, NodeId to) override {
    if (started()) (void)shards_.transfer(partition, to, {});
  }
  void wish(std::string wish) override { placing_->send(std::move(wish)); }
  placement::Leaders leaders() override { return placing_->leaders(); }
  const PartitionMap& map() const override { return map_; }
  void leave(size_t loop) override { other_loops_.leave(loop), shards_.leave(loop); }
  bool renews_engine() const override { return renews_engine_; }
  bool booted() const override { return started(); }
  std::string asked() const override { return peers_.bootstrap().asked(); }
  NodeId id() const override { return identity_ ? identity_->node() : NodeId(); }
  ClusterId cluster() const override { return service_.view().cluster(); }
  uint64_t boot() const override { return identity_ ? identity_->boot().number : 0; }
  Address address() const override { return listener_ ? listener_->address() : Address(); }
  std::vector<std::pair<std::string_view, size_t>> open_work() const override;
  void add_waits(std::vector<TransactionWait>& waits) const override {
    assembly_.add_waits(waits);
    other_loops_.add_waits(waits);
  }
  std::vector<PartitionId> partitions() const override { return shards_.ids(); }
  const raft::Replica* replica(PartitionId id) const override { return shards_.replica(id); }
  const partition::StateMachine* state(PartitionId id) const override { return shards_.state(id); }

 private:
  bool started() const { return shards_.started(); }

  // Wiring (node_wiring.cc).
  void connect();
  void subscribe();
  void on_map();

  // --- PeerHooks ---
  void found(Founding founding, std::optional<Roster> roster) override;
  void on_roster() override;
  void on_departed() override;
  void on_sign_of_life() override { consider_only_copy(), consider_catching_up(); }
  void on_peers() override { other_loops_.on_peers(); }
  // Once; the owner hears in a turn of its own.
  void stop(Error reason) override;

  // --- Horizon::Hooks ---
  void request_timestamp(Time until) override {
    assembly_.timestamps.request([](Timestamp) {}, until);
  }
  void set_horizon(Timestamp horizon) override { shards_.set_horizon(horizon); }
  void flush_meta() override {
    if (started()) shards_.flush_meta(lifetime_.guard([this] { horizon_.update(); }));
  }
  Index meta_flushed() const override {
    const auto mark = engine_->flushed().find(kMetaPartition);
    return mark == engine_->flushed().end() ? Index() : mark->second.index;
  }

  // --- Scrubber::Hooks ---
  size_t loops() const override { return shards_.loops(); }
  journal::ScrubReport scrub_journal(Suspend s, size_t loop) override {
    return shards_.scrub(s, loop, options_.scrub_bytes_per_second);
  }
  Result<uint64_t> scrub_engine(Suspend s) override {
    return engine_->scrub(s, options_.scrub_bytes_per_second);
  }
  void on_engine_rotten(Error reason) override;
  void on_difference(std::string_view text) override {
    if (options_.on_difference) options_.on_difference(text);
  }
  void on_damage(std::string text) override {
    if (options_.on_damage) options_.on_damage(text);
  }

  // Boot (node_boot.cc).
  Result<> boot(Suspend s);
  size_t journals() const { return options_.has_journal_for_each_loop ? loops() : 1; }
  Result<> start_groups(Suspend s);
  // That this boot will make.
  Duration longest_promise() const {
    return options_.raft.reads == raft::Reads::kLease ? options_.raft.election_timeout_min
                                                      : Duration();
  }

  // The disk (node_disk.cc).
  Result<> open_engine(Suspend s);
  void on_engine_damaged(Error reason);
  void on_disk_health(DiskHealth health);
  // No other node has what this one's engine holds, or not all of it: members that came to one that
  // was alone begin with nothing, and perhaps never start.
  bool is_alone() const;
  bool is_only_member() const;
  // Whether that has changed, now and then; and makes it durable.
  void consider_only_copy();
  void note_only(bool only);
  // The roster, and that this node has left: one after the other, since both are in one file.
  void store_identity();

  // Stopping (node.cc).
  void close_and_hand_over(Callback<void()> done);
  void drain();
  void flush_last();

  NodeStatus status();
  Health assess_health(const NodeStatus& status);  // node_health.cc
  void consider_catching_up();
  void collect_status(Callback<void(const NodeStatus&)> done);

  Host& host_;
  const Options options_;
  Callback<void(Error)> on_fatal_;
  Lifetime lifetime_;
  bool failing_ = false;
  bool knew_all_leaders_ = false;
  bool has_caught_up_ = false;  // once since the start; a later lag never withdraws readiness
  bool is_stopping_ = false;
  Time started_at_;  // of the replicas
  bool engine_damaged_ = false;
  bool renews_engine_ = false;  // noted in the directory
  bool only_copy_ = false;      // as noted in the directory
  bool noting_only_ = false;    // a fiber does, or loops are asked
  bool storing_ = false;        // a fiber is in store_identity()
  bool departed_ = false;       // no partition needs this node any more
  Callback<void()> stopped_;    // to be told
  bool drained_ = false;        // of requests
  Timer drain_timer_{*host_.clock};  // the patience of the step under way

  std::unique_ptr<Identity> identity_;
  std::unique_ptr<engine::Engine> engine_;
  Fibers fibers_;  // parts that end after the destructor has cancelled them may use it still
  SharedParts shared_;
  ReplicaEvents events_;
  Shards shards_;
  LocalMeta meta_;
  PartitionMap map_;
  LoopAssembly assembly_;
  Service& service_ = assembly_.service;
  Gate& gate_ = assembly_.gate;
  Peers peers_;
  Oracle oracle_;
  Horizon horizon_;
  StrictSnapshots strict_snapshots_{host_, service_};
  PrefixHorizons prefix_horizons_{*host_.clock, meta_, *options_.limits.retention,
                                  [this] { return shared_.high_water.version(); },
                                  [this](Time until) { request_timestamp(until); }};
  Reconciler reconciler_;
  Watches watches_;
  ReplicaComparison comparison_{host_, shards_, service_, [this](NodeId node) {
                                  const RosterMember* member = peers_.members().member(node);
                                  return member ? member->name : std::to_string(node.value());
                                }};
  Scrubber scrubber_;
  const std::unique_ptr<Placing> placing_ = Placing::create(
      {host_, options_, identity_, meta_, map_, shards_, service_, assembly_.router, peers_});
  Operations operations_{host_, options_, meta_, service_, assembly_.router, *shared_.quotas,
                         *shared_.users, [this] { return disk_.scarce_room(); }};
  TlsRequirement tls_requirement_{host_, options_.security, meta_};
  MetaMirror mirror_{*host_.clock, service_, map_, gate_.directory, [this] { on_map(); }};
  DiskMonitor disk_{host_, options_, [this](DiskHealth health) { on_disk_health(health); }};
  std::unique_ptr<Listener> listener_;
  OtherLoops other_loops_{assembly_, shards_, peers_, map_};
};

}  // namespace kahuna::node
