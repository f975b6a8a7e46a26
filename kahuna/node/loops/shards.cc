#include "kahuna/node/loops/shards.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

Shards::Shards(Host& host, HighWater& high_water, const ReplicaEvents& events,
               const Options& options, Observer* observer)
    : host_(host),
      high_water_(high_water),
      events_(events),
      options_(options),
      sink_(std::make_shared<MainLoopSink>()) {
  const size_t loops = host.loops ? host.loops->count() : 1;
  layout_.loops = loops;
  sink_->receive = [this](ToHome batch) { receive_batch(std::move(batch)); };
  near_ = std::make_unique<Shard>(host, options, observer, *this);
  cells_.push_back(std::make_shared<ShardCell>());
  outlets_.push_back(nullptr);
  for (size_t loop = 1; loop < loops; ++loop) {
    auto cell = std::make_shared<ShardCell>();
    cells_.push_back(cell);
    outlets_.push_back(std::make_unique<ShardOutlet>(host, loop, cell));
    Host* there = &host.loops->host(loop);
    const bool posted = host.loops->post(loop, [cell, there, &options, observer, sink = sink_] {
      cell->home = std::make_unique<MainLoopOutlet>(*there, sink, options.loop_frame_bytes_max);
      cell->shard = std::make_unique<Shard>(*there, options, observer, *cell->home);
    });
    CHECK(posted);  // nothing else was posted before
  }
}

Shards::~Shards() {
  near_.reset();
  engine_queue_.reset();
  sink_->receive.reset();
  for (size_t loop = 1; loop < cells_.size(); ++loop) leave(loop);
}

void Shards::leave(size_t loop) {
  cells_[loop]->shard.reset();
  cells_[loop]->home.reset();
}

ToShard& Shards::to(size_t loop) {
  ToShard& batch = outlets_[loop]->batch();
  batch.heard.add(high_water_.marks());
  return batch;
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

Result<> Shards::ask_all(Suspend suspend, const std::function<Call(size_t)>& make) {
  struct Asked {
    size_t left;
    Result<> result;
    Callback<void()> wake;
  };
  auto asked = std::make_shared<Asked>(loops(), Result<>(), suspend.waker());
  for (size_t loop = 0; loop < loops(); ++loop) {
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

Result<> Shards::open(Suspend suspend, const Layout& layout, const std::string& journals,
                      bool must_exist) {
  CHECK_EQ(layout.loops, loops());
  layout_ = layout;
  return ask_all(suspend, [&](size_t loop) -> Call {
    return [dir = layout.journal_dir(journals, loop), must_exist](Shard& shard,
                                                                  Shard::Done done) mutable {
      shard.open(std::move(dir), must_exist, std::move(done));
    };
  });
}

Result<> Shards::adopt(Suspend suspend, const Layout& layout, RecoveredGroups& groups) {
  return ask_all(suspend, [&](size_t loop) -> Call {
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
  start.engine = &engine;
  start.applied = engine.applied();
  if (loops() > 1) {
    engine_queue_ = std::make_unique<EngineQueue>(engine, [this, &engine] {
      const Marks& marks = MUTANT(unflushed_marks_told) ? engine.applied() : engine.flushed();
      for (size_t loop = 1; loop < loops(); ++loop) to(loop).flushed = marks;
      near_->groups()->saver().flushed();
    });
  }
  return ask_all(suspend, [&](size_t loop) -> Call {
    Shard::Start its = start;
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

NodeId Shards::leader_of(PartitionId partition) const {
  if (!is_near(partition)) {
    const auto found = leaders_.find(partition);
    return found == leaders_.end() ? NodeId() : found->second;
  }
  const raft::Replica* replica = this->replica(partition);
  return replica ? replica->leader().node : NodeId();
}

void Shards::wake(PartitionId partition) {
  if (is_near(partition)) return near_->wake(partition);
  to(layout_.loop_of(partition)).wanted.push_back(partition);
}

Result<> Shards::propose(PartitionId partition, partition::Command command, Written done) {
  time_->on_proposed();
  const Token token = writes_.add(std::move(done));
  if (is_near(partition)) {
    auto accepted = near_->propose(partition, command, token);
    if (!accepted) writes_.take(token);
    return accepted;
  }
  ToShard& there = to(layout_.loop_of(partition));
  const size_t bytes = command.key.size() + command.value.size() + command.body.size() +
                       command.conditions.if_value.value_or("").size();
  if (there.write_bytes > 0 && there.write_bytes + bytes > options_.loop_frame_bytes_max) {
    SOMETIMES(shard_was_not_given_a_write);
    writes_.take(token);
    return fail(ErrorCode::kOverloaded,
                "the event loop of the partition has more to write than it takes at a time");
  }
  there.write_bytes += bytes;
  there.writes.push_back({partition, std::move(command), token});
  return {};
}

Result<> Shards::read(ReadRequest request, Reader reader) {
  const Token token = reads_.add(std::move(reader));
  if (!is_near(request.partition)) {
    to(layout_.loop_of(request.partition)).reads.emplace_back(token, std::move(request));
    return {};
  }
  auto accepted = near_->read(std::move(request), token);
  if (!accepted) reads_.take(token);
  return accepted;
}

Result<> Shards::transfer(PartitionId partition, NodeId node, Moved done) {
  const Token token = transfers_.add(std::move(done));
  if (is_near(partition)) {
    auto accepted = near_->transfer(partition, node, token);
    if (!accepted) transfers_.take(token);
    return accepted;
  }
  to(layout_.loop_of(partition)).calls.push_back([partition, node, token](Shard& shard) {
    auto accepted = shard.transfer(partition, node, token);
    if (!accepted) shard.on_transfer(token, fail(std::move(accepted.error())));
  });
  return {};
}

void Shards::on_write(Token token, Result<partition::Reply> reply) {
  if (Written done = writes_.take(token)) done(std::move(reply));
}

Result<> Shards::admit(Token token) {
  Reader* reader = reads_.find(token);
  return reader && reader->admit ? reader->admit() : Result<>();
}

void Shards::on_read(Token token, Result<ReadAnswer> answer) {
  if (Reader reader = reads_.take(token); reader.done) reader.done(std::move(answer));
}

void Shards::on_transfer(Token token, Result<> moved) {
  if (Moved done = transfers_.take(token)) done(std::move(moved));
}

// --- the cluster ---

void Shards::receive(NodeId peer, const wire::PeerBatch& batch, ByteView bytes) {
  concerned_.assign(loops(), false);
  auto concern = [&](const auto* list) {
    if (list)
      for (const auto* m : *list) concerned_[layout_.loop_of(PartitionId(m->group()))] = true;
  };
  if (loops() > 1) {
    for (PackedReader packed(as_bytes(view_of(batch.packed()))); packed.next();)
      concerned_[layout_.loop_of(packed.group())] = true;
    concern(batch.messages());
    concern(batch.heartbeats());
    concern(batch.heartbeat_replies());
    concern(batch.snapshot_parts());
    concern(batch.snapshot_replies());
  }
  for (size_t loop = 1; loop < loops(); ++loop) {
    if (!concerned_[loop]) continue;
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

void Shards::hand_over(Callback<void()> done) {
  struct Leaving {
    size_t left;
    Callback<void()> done;
  };
  auto leaving = std::make_shared<Leaving>(loops(), std::move(done));
  auto one = [leaving](Result<>) {
    if (--leaving->left == 0) leaving->done();
  };
  for (size_t loop = 1; loop < loops(); ++loop)
    to(loop).calls.push_back([one](Shard& shard) { shard.hand_over(one); });
  near_->hand_over(one);
}

void Shards::flush(Callback<void()> done) {
  near_->groups()->saver().flush(std::move(done));
}

journal::ScrubReport Shards::scrub(Suspend suspend, size_t loop) {
  return await<journal::ScrubReport>(suspend, [&](Callback<void(journal::ScrubReport)> done) {
    if (loop == 0) return near_->scrub(std::move(done));
    to(loop).calls.push_back(
        [done = std::move(done)](Shard& shard) mutable { shard.scrub(std::move(done)); });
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
  size_t expected = 0;
  Callback<void(std::vector<LoopStatus>)> done;
  void end() {
    if (done) std::exchange(done, nullptr)(std::move(found));
  }
};

void Shards::collect_status(Callback<void(std::vector<LoopStatus>)> done) {
  auto collection = std::make_shared<Collection>();
  collection->found.push_back(near_->status());
  collection->expected = loops();
  collection->done = std::move(done);
  if (loops() == 1 || !started_) return collection->end();
  for (size_t loop = 1; loop < loops(); ++loop) {
    to(loop).calls.push_back([collection](Shard& shard) mutable {
      shard.answer([collection = std::move(collection), status = shard.status()]() mutable {
        collection->found.push_back(std::move(status));
        if (collection->found.size() == collection->expected) collection->end();
      });
    });
  }
  host_.clock->call_at(host_.clock->now() + kStatusPatience, [collection] { collection->end(); });
}

void Shards::publish(ReplicaEvent event) {
  // Each loop reports the changes of its own disk; subscribers get those of the node.
  if (const auto* disk = std::get_if<DiskFull>(&event))
    if ((disk->why.empty() ? --full_loops_ : full_loops_++) != 0) return;
  events_.publish(event);
}

// --- from other loops ---

void Shards::ask_write(std::shared_ptr<const engine::WriteBatch>) {
  UNREACHABLE("replicas of the home loop write to the engine themselves");
}
void Shards::ask_flush() {
  UNREACHABLE("replicas of the home loop flush the engine themselves");
}

void Shards::write_for(size_t loop, std::shared_ptr<const engine::WriteBatch> batch) {
  engine_queue_->start_write(
      std::move(batch), [this, loop](Result<> result) { to(loop).written = std::move(result); });
}

void Shards::flush_for(size_t loop) {
  engine_queue_->flush([this, loop](Result<> result) { to(loop).flush_ended = std::move(result); });
}

void Shards::ask_timestamp_for(size_t loop, uint64_t question) {
  auto done = [this, loop, question](Timestamp timestamp) {
    if (loop == 0) return near_->groups()->proposer().on_timestamp(question, timestamp);
    to(loop).timestamps.emplace_back(question, timestamp);
  };
  time_->request(done, Time::max());
}

void Shards::receive_batch(ToHome batch) {
  high_water_.observe(batch.heard);
  // Damage to the engine must be recorded before the node stops, so it replaces other failures.
  const auto is_failure = [](bool of_engine) {
    return [of_engine](const ReplicaEvent& event) {
      const auto* failed = std::get_if<StorageFailed>(&event);
      return failed && failed->is_engine_damaged == of_engine;
    };
  };
  if (std::ranges::any_of(batch.events, is_failure(true)))
    std::erase_if(batch.events, is_failure(false));
  for (ReplicaEvent& event : batch.events) {
    if (const auto* change = std::get_if<LeaderChanged>(&event))
      leaders_[change->partition] = change->leader;
    publish(std::move(event));
  }
  for (const PeerFrame& frame : batch.frames) peers_->send_frame(frame.peer, as_bytes(frame.bytes));
  for (auto& [token, reply] : batch.replies) on_write(token, std::move(reply));
  for (auto& [token, answer] : batch.answers) on_read(token, std::move(answer));
  for (auto& [token, moved] : batch.moved) on_transfer(token, std::move(moved));
  for (auto& call : batch.calls) call();
  if (batch.write) write_for(batch.loop, std::move(batch.write));
  if (batch.wants_flush) flush_for(batch.loop);
  for (uint64_t request : batch.timestamp_requests) ask_timestamp_for(batch.loop, request);
}

}  // namespace kahuna::node
