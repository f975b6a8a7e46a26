#include "kahuna/node/loops/shards.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

Shards::Shards(Host& host, HighWater& high_water, const ReplicaEvents& events,
               const ReplicaOptions& options, Observer* observer)
    : host_(host),
      events_(events),
      options_(options),
      sink_(std::make_shared<MainLoopSink>()) {
  const size_t loops = host.loops ? host.loops->count() : 1;
  layout_.loops = loops;
  sink_->receive = [this](ToHome batch) { receive_batch(std::move(batch)); };
  near_ = std::make_unique<Shard>(host, options, observer, high_water, *this);
  cells_.push_back(std::make_shared<ShardCell>());
  outlets_.push_back(nullptr);
  for (size_t loop = 1; loop < loops; ++loop) {
    auto cell = std::make_shared<ShardCell>();
    cells_.push_back(cell);
    outlets_.push_back(std::make_unique<ShardOutlet>(host, loop, cell));
    Host* there = &host.loops->host(loop);
    const bool posted = host.loops->post(loop, [cell, there, &options, observer, &high_water, sink = sink_] {
      cell->home = std::make_unique<MainLoopOutlet>(*there, sink, options.loop_frame_bytes_max);
      cell->shard = std::make_unique<Shard>(*there, options, observer, high_water, *cell->home);
    });
    CHECK(posted);  // nothing else was posted before
  }
}

Shards::~Shards() {
  near_.reset();
  journal_hub_.reset();
  engine_queue_.reset();
  sink_->receive.reset();
  for (size_t loop = 1; loop < cells_.size(); ++loop) leave(loop);
}

void Shards::leave(size_t loop) {
  cells_[loop]->shard.reset();
  cells_[loop]->home.reset();
}

ToShard& Shards::to(size_t loop) {
  return outlets_[loop]->batch();
}

Groups* Shards::groups(size_t loop) const {
  if (loop == 0) return near_->groups();
  return cells_[loop]->shard ? cells_[loop]->shard->groups() : nullptr;
}

const raft::Replica* Shards::replica(PartitionId partition) const {
  const Groups* groups = groups_of(partition);
  return groups ? groups->replica(partition) : nullptr;
}

partition::StateMachine* Shards::state(PartitionId partition) const {
  Groups* groups = groups_of(partition);
  return groups ? groups->state(partition) : nullptr;
}

std::vector<PartitionId> Shards::ids() const {
  std::vector<PartitionId> ids;
  for (size_t loop = 0; loop < loops(); ++loop) {
    const Groups* groups = this->groups(loop);
    if (!groups) continue;
    const std::vector<PartitionId> more = groups->ids();
    ids.insert(ids.end(), more.begin(), more.end());
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

// --- boot ---

Result<> Shards::ask_all(Suspend suspend, size_t count, const std::function<Call(size_t)>& make) {
  struct Asked {
    size_t left;
    Result<> result;
    Callback<void()> wake;
  };
  auto asked = std::make_shared<Asked>(count, Result<>(), suspend.waker());
  for (size_t loop = 0; loop < count; ++loop) {
    Shard::Done done = [asked](Result<> result) {
      if (!result && asked->result) asked->result = std::move(result);
      if (--asked->left == 0) asked->wake();
    };
    if (loop == 0) {
      make(loop)(*near_, std::move(done));
      continue;
    }
    to(loop).calls.push_back([call = make(loop), done = std::move(done)](Shard& shard) mutable {
      call(shard, std::move(done));
    });
  }
  while (asked->left > 0) suspend.park();
  return std::move(asked->result);
}

Result<> Shards::open(Suspend suspend, const Layout& layout, bool must_exist) {
  CHECK(layout.loops == 1 || layout.loops == loops());
  journals_ = layout.loops;
  return ask_all(suspend, journals_, [&](size_t loop) -> Call {
    journal::Options its = options_.journal;
    its.dir = layout.journal_dir(its.dir, loop);
    its.must_exist = must_exist;
    its.pending_bytes_max *= loops() / journals_;  // no loop can take the room of the main loop
    return [its = std::move(its)](Shard& shard, Shard::Done done) mutable {
      shard.open(std::move(its), std::move(done));
    };
  });
}

Result<> Shards::adopt(Suspend suspend, const Layout& layout, RecoveredGroups& groups) {
  return ask_all(suspend, journals_, [&](size_t loop) -> Call {
    return [mine = take_groups_of(loop, layout, groups)](Shard& shard, Shard::Done done) mutable {
      shard.adopt(std::move(mine), std::move(done));
    };
  });
}

Result<> Shards::start(Suspend suspend, Shard::Start start, engine::Engine& engine) {
  ASSIGN_OR_RETURN(const auto stored, stored_descriptors(engine, start.partitions));
  RETURN_IF_ERROR(range_owners_->load(engine, stored));
  start.partitions.insert(start.partitions.end(), stored.begin(), stored.end());
  start.range_owners = range_owners_;
  start.layout = layout_;
  start.engine = &engine;
  start.applied = engine.applied();
  if (journals_ < loops())
    journal_hub_ = std::make_unique<JournalHub>(
        *host_.clock, near_->journal(), layout_,
        [this](size_t loop) -> JournalReport& { return to(loop).journal; });
  std::vector<RecoveredGroups> recovered(loops());
  for (size_t loop = journals_; loop < loops(); ++loop)
    recovered[loop] = near_->take_recovered(loop, layout_);
  if (loops() > 1) {
    start.writer = engine.writer();
    CHECK(start.writer != nullptr);
    engine_queue_ = std::make_unique<EngineQueue>(engine, [this, &engine] {
      const Marks& marks = engine.flushed();
      for (size_t loop = 1; loop < loops(); ++loop) to(loop).flushed = marks;
      near_->groups()->on_flushed();
    });
  }
  return ask_all(suspend, loops(), [&](size_t loop) -> Call {
    Shard::Start its = start;
    its.recovered = std::move(recovered[loop]);
    if (loop == 0 && engine_queue_) its.engine = engine_queue_.get();
    return [its = std::move(its)](Shard& shard, Shard::Done done) mutable {
      shard.start(std::move(its), std::move(done));
    };
  });
}

void Shards::begin() {
  started_ = true;
  run_near_calls();
  near_->begin();
  for (size_t loop = 1; loop < loops(); ++loop)
    to(loop).calls.push_back([](Shard& shard) { shard.begin(); });
}

// --- requests ---

void Shards::wake(PartitionId partition) {
  if (is_near(partition)) return near_->wake(partition);
  to(layout_.loop_of(partition)).wanted.push_back(partition);
}

Result<> Shards::transfer(PartitionId partition, NodeId node, Partitions::Moved done,
                          std::optional<TransferLimits> limits) {
  const auto begin = [partition, node, limits](Shard& shard, Partitions::Moved moved) -> Result<> {
    if (limits) RETURN_IF_ERROR(shard.groups()->transfers().check_limits(partition, *limits));
    return shard.transfer(partition, node, std::move(moved));
  };
  if (is_near(partition)) return begin(*near_, std::move(done));
  // `done` only passes through the other loop.
  on_loop(loop_of(partition), [begin, done = std::move(done)](Shard& shard) mutable {
    auto report = [&shard, its = std::make_shared<Partitions::Moved>(std::move(done))](Result<> moved) {
      shard.answer([done = std::move(*its), moved = std::move(moved)]() mutable {
        if (done) done(std::move(moved));
      });
    };
    if (auto accepted = begin(shard, report); !accepted) report(std::move(accepted));
  });
  return {};
}

// --- the cluster ---

void Shards::receive(NodeId peer, const wire::PeerBatch& batch, ByteView bytes) {
  const uint64_t concerned = loops() > 1 ? near_->loops_of(batch) : 0;
  for (size_t loop = 1; loop < loops(); ++loop) {
    if ((concerned >> loop & 1) == 0) continue;
    if (!to(loop).frames.add(peer, as_text(bytes), options_.loop_frame_bytes_max))
      SOMETIMES(shard_was_not_given_messages);
  }
  near_->receive(peer, batch);
}

void Shards::peer_disconnected(NodeId peer) {
  near_->peer_disconnected(peer);
  for (size_t loop = 1; loop < loops(); ++loop) to(loop).disconnected.push_back(peer);
}

void Shards::on_loop(size_t loop, Callback<void(Shard&)> call) {
  if (loop != 0) return to(loop).calls.push_back(std::move(call));
  near_calls_.push_back(std::move(call));
  if (near_calls_.size() > 1) return;
  host_.scheduler->post([this, sink = sink_] {
    if (sink->receive) run_near_calls();
  });
}

void Shards::run_near_calls() {
  for (auto& call : std::exchange(near_calls_, {})) call(*near_);
}

void Shards::collect_shapes(bool all, std::function<void(std::vector<Shape>)> each) {
  for (size_t loop = 0; loop < loops(); ++loop)
    on_loop(loop, [all, each](Shard& shard) {
      shard.answer([each, its = shard.groups()->shapes(all)]() mutable { each(std::move(its)); });
    });
}

void Shards::set_level(SemanticLevel level) {
  near_->set_level(level);
  for (size_t loop = 1; loop < loops(); ++loop)
    to(loop).calls.push_back([level](Shard& shard) { shard.set_level(level); });
}

void Shards::set_clocks(const std::vector<WallOffset>& clocks) {
  for (size_t loop = 0; loop < loops(); ++loop)
    on_loop(loop, [clocks](Shard& shard) { shard.groups()->proposer().set_clocks(clocks); });
}

DiskHealth Shards::disk_health(NodeId node) const {
  return started_ ? near_->groups()->disk_policy().health_of(node) : DiskHealth();
}

void Shards::set_disk_health(DiskHealth health) {
  for (size_t loop = 0; loop < loops(); ++loop)
    on_loop(loop, [health](Shard& shard) { shard.groups()->set_health(health); });
}

void Shards::set_horizon(Timestamp horizon) {
  near_->set_horizon(horizon);
  for (size_t loop = 1; loop < loops(); ++loop)
    to(loop).calls.push_back([horizon](Shard& shard) { shard.set_horizon(horizon); });
}

void Shards::find_without(NodeId node, EachPartition each) {
  near_->find_without(node, each);
  for (size_t loop = 1; loop < loops(); ++loop)
    to(loop).calls.push_back([node, each](Shard& shard) { shard.find_without(node, each); });
}

// --- the node ---

void Shards::call_all(void (Shard::*step)(Shard::Done), Callback<void()> done) {
  struct Awaited {
    size_t left;
    Callback<void()> done;
  };
  auto awaited = std::make_shared<Awaited>(loops(), std::move(done));
  auto one = [awaited](Result<>) {
    if (--awaited->left == 0) awaited->done();
  };
  for (size_t loop = 1; loop < loops(); ++loop)
    to(loop).calls.push_back([step, one](Shard& shard) { (shard.*step)(one); });
  ((*near_).*step)(one);
}

void Shards::flush_meta(Callback<void()> done) {
  near_->groups()->flush(std::move(done));
}

journal::ScrubReport Shards::scrub(Suspend suspend, size_t loop, size_t bytes_per_second) {
  return await<journal::ScrubReport>(suspend, [&](Callback<void(journal::ScrubReport)> done) {
    if (loop == 0) return near_->scrub(bytes_per_second, std::move(done));
    to(loop).calls.push_back([bytes_per_second, done = std::move(done)](Shard& shard) mutable {
      shard.scrub(bytes_per_second, std::move(done));
    });
  });
}

void Shards::watch(size_t loop, uint64_t id, WatchQuery query, Callback<void(WatchAnswer)> done) {
  if (loop == 0) return near_->groups()->watch(id, std::move(query), std::move(done));
  to(loop).calls.push_back(
      [id, query = std::move(query), done = std::move(done)](Shard& shard) mutable {
        shard.groups()->watch(
            id, std::move(query), [&shard, done = std::move(done)](WatchAnswer answer) mutable {
              shard.answer([done = std::move(done), answer = std::move(answer)]() mutable {
                done(std::move(answer));
              });
            });
      });
}

void Shards::hurry_watch(size_t loop, uint64_t id) {
  if (loop == 0) return near_->groups()->events().answer_now(id);
  to(loop).calls.push_back([id](Shard& shard) { shard.groups()->events().answer_now(id); });
}

struct Shards::Collection {
  std::vector<LoopStatus> found;
  size_t missing = 0;
  Time began;
  Callback<void(std::vector<LoopStatus>)> done;
  void end() {
    if (done) std::exchange(done, nullptr)(std::move(found));
  }
};

void Shards::collect_status(Callback<void(std::vector<LoopStatus>)> done) {
  auto collection = std::make_shared<Collection>();
  collection->found.push_back(near_->status());
  collection->missing = loops() - 1;
  collection->began = host_.clock->now();
  collection->done = std::move(done);
  if (loops() == 1 || !started_) return collection->end();
  if (!oldest_collection_ || oldest_collection_->missing == 0) oldest_collection_ = collection;
  for (size_t loop = 1; loop < loops(); ++loop) {
    to(loop).calls.push_back([collection](Shard& shard) mutable {
      shard.answer([collection = std::move(collection), status = shard.status()]() mutable {
        collection->found.push_back(std::move(status));
        if (--collection->missing == 0) collection->end();
      });
    });
  }
  host_.clock->call_at(host_.clock->now() + kStatusPatience, [collection] { collection->end(); });
}

Duration Shards::status_delay() const {
  if (!oldest_collection_ || oldest_collection_->missing == 0) return {};
  return host_.clock->now() - oldest_collection_->began;
}

void Shards::publish(ReplicaEvent event) {
  // Each loop reports the changes of its own disk; subscribers get those of the node.
  if (const auto* disk = std::get_if<DiskFull>(&event))
    if ((disk->why.empty() ? --full_loops_ : full_loops_++) != 0) return;
  if (const auto* change = std::get_if<LeaderChanged>(&event)) {
    if (!is_near(change->partition)) near_->note_leader(*change);
    for (size_t loop = 1; loop < loops(); ++loop)
      if (loop != loop_of(change->partition)) to(loop).leaders.push_back(*change);
  }
  events_.publish(event);
}

// --- from other loops ---

void Shards::send_to_journal(JournalRequest) {
  UNREACHABLE("replicas of the main loop write to the journal themselves");
}
void Shards::ask_flush() {
  UNREACHABLE("replicas of the main loop flush the engine themselves");
}

void Shards::flush_for(size_t loop) {
  engine_queue_->flush([this, loop](Result<> result) { to(loop).flush_ended = std::move(result); });
}

void Shards::receive_batch(ToHome batch) {
  // Damage to the engine must be recorded before the node stops, so it replaces other failures.
  const auto is_failure = [](bool of_engine) {
    return [of_engine](const ReplicaEvent& event) {
      const auto* failed = std::get_if<StorageFailed>(&event);
      return failed && failed->is_engine_damaged == of_engine;
    };
  };
  if (std::ranges::any_of(batch.events, is_failure(true)))
    std::erase_if(batch.events, is_failure(false));
  for (ReplicaEvent& event : batch.events) publish(std::move(event));
  for (const PeerFrame& frame : batch.frames) peers_->send_frame(frame.peer, as_bytes(frame.bytes));
  if (!batch.journal.empty()) journal_hub_->receive(batch.loop, std::move(batch.journal));
  for (const PartitionId partition : batch.wanted) wake(partition);
  for (auto& call : batch.calls) call();
  if (batch.wants_flush) flush_for(batch.loop);
}

}  // namespace kahuna::node
