// A node's parts, and the order in which they begin and end: the class behind node.h. Included by
// node*.cc only: node.cc (status, stopping), node_boot.cc (from a directory to running replicas),
// node_disk.cc (what follows when the disk has lost something).
#pragma once

#include "kahuna/node/api/meta.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/balancer/placing.h"
#include "kahuna/node/balancer/tenancy.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/node.h"
#include "kahuna/node/peers/peers.h"
#include "kahuna/node/routing/router.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/node/scripting/scripts.h"
#include "kahuna/node/scrubber.h"
#include "kahuna/node/services/blocks.h"
#include "kahuna/node/services/leases.h"
#include "kahuna/node/services/listing.h"
#include "kahuna/node/services/lock_queues.h"
#include "kahuna/node/services/watches.h"
#include "kahuna/node/transactions/coordinator.h"
#include "kahuna/node/transactions/obstacles.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/partition/lock.h"
#include "kahuna/partition/position.h"
#include "runtime/probe.h"

namespace kahuna::node {

// Requests that wait for locks hear of other leaders so long after the first change.
inline constexpr Duration kLeadersPause = Duration::millis(20);
// A node that is about to stop waits no longer for the requests it has.
inline constexpr Duration kDrainPatience = Duration::seconds(1);
// ... nor for its engine, when that has no room, or is slow: the log has what it lacks.
inline constexpr Duration kLastFlushPatience = Duration::seconds(10);

class NodeImpl final : public Node,
                       private Meta,
                       private Shards::Hooks,
                       private Service::Hooks,
                       private Peers::Hooks,
                       private Horizon::Hooks,
                       private Tenancy::Hooks,
                       private Scrubber::Hooks {
 public:
  NodeImpl(Host& host, Options options, Callback<void(Error)> on_fatal, Observer* observer)
      : host_(host),
        options_(std::move(options)),
        on_fatal_(std::move(on_fatal)),
        fibers_(*host.clock, *host.scheduler),
        shards_(host_, *this, options_, observer),
        map_(*this),
        service_(host_, shards_, *this, options_),
        gate_(host_, options_.security, *this, service_, [this] { return peers_.connected(); }),
        peers_(gate_.native_host(), *this, options_, identity_, *this, shards_, service_),
        timestamps_(host_, service_, [this] { return peers_.connected(); }),
        oracle_(host_, shards_, *this, [this] { return peers_.wall(); },
                [this] { return leads() && shards_.replica(kMetaPartition)->transferring(); }),
        horizon_(host_, *this, *this, options_.retention, options_.limits.revisions),
        router_(host_, service_),
        tenancy_(host_, *this, map_, shards_, router_, options_),
        listing_(host_, router_, timestamps_, map_.map()),
        leases_(host_, router_, service_),
        lock_queues_(host_, service_,
                     [this](PartitionId id) { return shards_.leader_of(id) == this->id(); }),
        blocks_(host_, service_),
        txn_messages_(host_, router_),
        obstacles_(host_, fibers_, txn_messages_),
        coordinator_(host_, fibers_, service_, router_, timestamps_, txn_messages_, map_.map(),
                     2 * options_.value_bytes_max),
        txn_locks_(
            host_, [this](std::string_view position) { return map_.map().owner_of(position).id; },
            [this](PartitionId id) { return shards_.leader_of(id) == this->id(); }),
        watches_(host_, service_, shards_, map_.map(), peers_, *this, identity_),
        scripts_({.host = host_,
                  .fibers = fibers_,
                  .service = service_,
                  .partitions = shards_,
                  .router = router_,
                  .timestamps = timestamps_,
                  .txn_locks = txn_locks_,
                  .map = map_.map(),
                  .self = [this] { return id(); },
                  .peers = [this] { return peers_.connected(); }}),
        scrubber_(host_, *this) {}
  ~NodeImpl() override;

  void start();

  // --- Node ---
  void shut_down(Callback<void()> done) override;
  void move_leader(PartitionId partition, NodeId to) override {
    if (started()) (void)shards_.transfer(partition, to, {});
  }
  void wish(std::string wish) override;
  const PartitionMap& map() const override { return map_; }
  void leave(size_t loop) override { shards_.leave(loop); }
  bool renews_engine() const override { return renews_engine_; }
  bool booted() const override { return started(); }
  std::string asked() const override { return peers_.asked(); }
  NodeId id() const override { return identity_ ? identity_->node() : NodeId(); }
  uint64_t boot() const override { return identity_ ? identity_->boot().number : 0; }
  Address address() const override { return listener_ ? listener_->address() : Address(); }
  std::vector<std::pair<std::string_view, size_t>> open_work() const override;
  std::vector<PartitionId> partitions() const override { return shards_.ids(); }
  const raft::Replica* replica(PartitionId id) const override { return shards_.replica(id); }
  const partition::StateMachine* state(PartitionId id) const override { return shards_.state(id); }

 private:
  bool started() const { return shards_.started(); }

  // --- Meta ---
  partition::StateMachine* state() const override { return shards_.state(kMetaPartition); }
  void failed(const Error& error) override {
    if (error.code == ErrorCode::kDamaged) on_engine_damaged(error);
  }
  bool leads() const override {
    const raft::Replica* replica = shards_.replica(kMetaPartition);
    return replica && replica->can_serve();
  }
  void visit_unapplied(const std::function<void(const raft::Entry&)>& visit) const override;
  Result<> propose(partition::Command command, Partitions::Written done) override {
    command.watermark = service_.watermark();
    return shards_.propose(kMetaPartition, std::move(command), std::move(done));
  }

  // --- Shards::Hooks ---
  void send_frame(NodeId peer, ByteView frame) override { peers_.send_frame(peer, frame); }
  void hear(Heard heard) override { service_.hear(heard); }
  Heard heard() const override { return service_.heard(); }
  Watermark watermark() const override { return service_.watermark(); }  // of Meta
  void ask_timestamp(Callback<void(Timestamp)> done) override { timestamps_.ask(std::move(done)); }
  void ask_timestamp(Callback<void(Timestamp)> done, Time until) override {  // of Service::Hooks
    timestamps_.ask(std::move(done), until);
  }
  void on_ended(std::string name) override {
    if (name.starts_with(kLeftMark)) return coordinator_.see_to(std::string_view(name).substr(1));
    if (name.starts_with(partition::kLockPrefix) || name.starts_with(kEphemeralMark))
      lock_queues_.freed(name);
    else
      leases_.finish(std::move(name));
  }
  void on_proposed() override {
    if (peers_.level() > kFirstSemanticLevel) timestamps_.keep_fresh();
  }
  void on_meta_serving() override {
    peers_.on_meta_serving();
    placing_->on_meta();
  }
  void on_meta_applied() override {
    peers_.on_meta_applied();
    horizon_.update();
    placing_->on_meta();
    gate_.directory.update();
  }
  void on_leader(PartitionId partition) override {
    if (partition == kMetaPartition) timestamps_.look_again();
    if (partition == kMetaPartition) placing_->on_meta();
    service_.on_leader(partition);
    tell_waiters_soon();
  }
  void tell_waiters_soon() {
    // Thousands of partitions may get another leader at a time.
    if (std::exchange(leaders_changed_, true)) return;
    host_.clock->call_at(host_.clock->now() + kLeadersPause,
                         [this, alive = std::weak_ptr<char>(alive_)] {
                           if (alive.expired()) return;
                           leaders_changed_ = false;
                           lock_queues_.leader_changed();
                           txn_locks_.leader_changed();
                           service_.on_leaders();
                           watches_.on_map();
                         });
  }
  void on_stopped(Error reason) override { stop(std::move(reason)); }
  void on_engine_damaged(Error reason) override;
  void on_disk_full(std::string_view why) override {
    if (options_.on_disk_full) options_.on_disk_full(why);
  }
  void on_damage(std::string text) override {  // and of Scrubber::Hooks
    if (options_.on_damage) options_.on_damage(text);
  }
  void on_slow_disk(std::string text) override {
    placing_->on_slow_disk();
    if (options_.on_slow_disk) options_.on_slow_disk(text);
  }

  // --- Service::Hooks ---
  Result<> forward(NodeId to, Token token, const Request& request) override {
    if (request.kind() == kWithdrawRequest && peers_.level() < kWithdrawLevel)
      return fail(ErrorCode::kVersion, "some members do not know withdrawals yet");
    return peers_.forward(to, token, request);
  }
  std::string address_of(NodeId node) const override;
  std::vector<NodeId> possible_leaders(PartitionId partition, bool widely) const override;
  NodeId node_named(std::string_view name) const override;
  void collect_status(Callback<void(const NodeStatus&)> done) override;
  Result<std::optional<partition::Command>> meta_command(const Request& request) override {
    if (request.kind() == kMembersRequest) return peers_.members_command(request.command.key);
    if (request.kind() == kUsersRecordRequest) return gate_.directory.command(request);
    return horizon_.hold_command(request);
  }
  void issue_timestamp(Timestamp above, Callback<void(Result<Timestamp>)> done) override {
    if (peers_.level() <= kFirstSemanticLevel)
      return done(fail(ErrorCode::kUnavailable,
                       "this cluster has no timeline yet: it will once all of its members run a "
                       "version that knows of it"));
    oracle_.issue(above, [this, done = std::move(done)](Result<Timestamp> issued) mutable {
      if (issued) horizon_.move(*issued);
      done(std::move(issued));
    });
  }
  void ask_part(Request&& request, CountedPtr<Service::Asker> asker,
                Callback<void(Response&&)> done) override {
    if (request.kind() == partition::kSequenceNext)
      return blocks_.next(std::move(request), std::move(done));
    if (request.kind() == partition::kTxnLock || request.kind() == partition::kTxnUnlock)
      return txn_locks_.ask(std::move(request), std::move(done));
    if (Coordinator::serves(request.kind()))
      return coordinator_.ask(std::move(request), std::move(done));
    lock_queues_.add(std::move(request), std::move(asker), std::move(done));
  }
  bool passes_locks(PartitionId partition, const partition::Command& command) override {
    return txn_locks_.passes(partition, command);
  }
  bool await_lock(PartitionId partition, const partition::Command& command,
                  Callback<void()> go_on) override {
    return txn_locks_.await(partition, command, std::move(go_on));
  }
  bool clear(std::string_view intent, Timestamp age, size_t bytes,
             Callback<void()> go_on) override {
    return obstacles_.clear(intent, age, bytes, std::move(go_on));
  }
  void on_unlock(const std::string& lock, bool ephemeral, const std::string& body) override {
    lock_queues_.on_unlock(LockQueues::id_of(lock, ephemeral), body);
  }
  uint32_t waiting_for(const Request& lock) const override {
    return lock_queues_.waiting(LockQueues::id_of(lock.command.key, lock.ephemeral));
  }
  bool is_time_fresh() const override {
    return timestamps_.is_fresh() || peers_.level() <= kFirstSemanticLevel;
  }
  void freshen_time(Callback<void()> go_on) override { timestamps_.freshen(std::move(go_on)); }
  void watch(Request&& request, Callback<void(Response&&)> done) override {
    watches_.ask(std::move(request), std::move(done));
  }
  void run_script(Request&& request, Callback<void(Response&&)> done) override {
    scripts_.run(std::move(request), std::move(done));
  }
  void list(Request&& request, Callback<void(Response&&)> done) override {
    listing_.ask(std::move(request), std::move(done));
  }
  void ask_placer(const Request& request, Callback<void(Response&&)> done) override {
    placing_->ask(request, std::move(done));
  }
  void on_leader_chosen(PartitionId partition) override {
    if (options_.placement.balances) wish("keep " + std::to_string(partition.value()));
  }
  std::string scrub(std::string_view node) override {
    if (node == options_.name && started()) scrubber_.begin();
    return scrubber_.to_json(options_.name);
  }

  // --- Peers::Hooks ---
  void found(Founding founding, std::optional<Roster> roster) override;
  void on_roster() override;
  void on_departed() override;
  void on_sign_of_life() override { consider_only_copy(); }
  // Once; the owner hears in a turn of its own.
  void stop(Error reason) override;

  // --- Tenancy::Hooks ---
  const Roster& roster() const override { return peers_.roster(); }
  void on_map() override {
    service_.on_map();
    tell_waiters_soon();
  }
  void on_shape() override { placing_->on_shape(); }

  // --- Horizon::Hooks ---
  void set_horizon(Timestamp horizon) override { shards_.set_horizon(horizon); }
  Index meta_flushed() const override {
    const auto mark = engine_->flushed().find(kMetaPartition);
    return mark == engine_->flushed().end() ? Index() : mark->second.index;
  }

  // --- Scrubber::Hooks ---
  size_t loops() const override { return shards_.loops(); }
  journal::ScrubReport scrub_journal(Suspend s, size_t loop) override {
    return shards_.scrub(s, loop);
  }
  Result<uint64_t> scrub_engine(Suspend s) override {
    return engine_->scrub(s, options_.scrub_bytes_per_second);
  }
  void on_engine_rotten(Error reason) override;

  // Boot (node_boot.cc).
  Result<> boot(Suspend s);
  Result<> open_journals(Suspend s);
  Result<> lay_out_journals(Suspend s);
  Result<> copy_journals(Suspend s, const Layout& before, const Layout& after);
  bool had_journals() const;
  Result<> start_groups(Suspend s);
  // That this boot will make.
  Duration longest_promise() const {
    return options_.raft.reads == raft::Reads::kLease ? options_.raft.election_timeout_min
                                                      : Duration();
  }

  // The disk (node_disk.cc).
  Result<> open_engine(Suspend s);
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
  void close_fronts();
  void drain();
  void flush_last();

  NodeStatus status();

  Host& host_;
  const Options options_;
  Callback<void(Error)> on_fatal_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  bool failing_ = false;
  bool leaders_changed_ = false;  // and those who wait for locks will be told
  bool engine_damaged_ = false;
  bool renews_engine_ = false;  // noted in the directory
  bool only_copy_ = false;      // as noted in the directory
  bool noting_only_ = false;    // a fiber does, or loops are asked
  bool storing_ = false;        // a fiber is in store_identity()
  bool departed_ = false;       // no partition needs this node any more
  Callback<void()> stopped_;    // to be told
  bool drained_ = false;        // of requests
  TimerId drain_timer_ = 0;     // the patience of the step under way

  std::unique_ptr<Identity> identity_;
  std::unique_ptr<engine::Engine> engine_;
  Fibers fibers_;  // parts that end after the destructor has cancelled them may use it still
  Shards shards_;
  PartitionMap map_;
  Service service_;
  Gate gate_;
  Peers peers_;
  Timestamps timestamps_;
  Oracle oracle_;
  Horizon horizon_;
  Router router_;
  Tenancy tenancy_;
  Listing listing_;
  Leases leases_;
  LockQueues lock_queues_;
  Blocks blocks_;
  TxnMessages txn_messages_;
  Obstacles obstacles_;
  Coordinator coordinator_;
  TxnLocks txn_locks_;
  Watches watches_;
  Scripts scripts_;
  Scrubber scrubber_;
  const std::unique_ptr<Placing> placing_ = Placing::create(
      {host_, options_, identity_, *this, map_, shards_, service_, router_, peers_});
  std::unique_ptr<Listener> listener_;
  std::vector<std::unique_ptr<Front>> fronts_;
  size_t open_fronts_ = 0;          // that have clients yet, during a stop
  Callback<void()> fronts_closed_;  // when there are none
};

}  // namespace kahuna::node
