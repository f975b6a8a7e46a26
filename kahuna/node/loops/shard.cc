#include "kahuna/node/loops/shard.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {
// A turn's messages to one peer are cut into frames of about this size.
constexpr size_t kFrameBytesMax = 1024 * 1024;

// Adds the partitions that are pinned to `loop`: the founded ones, and those that engine or journal know.
Result<> add_groups(Groups& groups, const Shard::Start& start, size_t loop,
                    RecoveredGroups& recovered) {
  std::vector<ReplicaId> founders;
  for (const FoundingMember& m : start.founding.members)
    founders.push_back({m.node, m.incarnation});
  std::sort(founders.begin(), founders.end());
  std::map<PartitionId, partition::Descriptor> known;
  for (const auto& [id, group] : recovered) known[id] = {.id = id, .generation = 0};
  for (const partition::Descriptor& each : start.partitions) known[each.id] = each;
  groups.set_founders(founders);
  for (const auto& [id, descriptor] : known) {
    if (start.layout.loop_of(id) != loop) continue;
    RETURN_IF_ERROR(groups.lifecycle().add(descriptor, start.alone, start.promise, std::move(recovered[id])));
  }
  recovered.clear();
  return {};
}

}  // namespace

Shard::Shard(Host& host, const ReplicaOptions& options, Observer* observer, HighWater& high_water,
             MainLoop& home)
    : host_(host),
      options_(options),
      observer_(observer),
      home_(home),
      high_water_(high_water),
      loop_(host.loops ? host.loops->self() : 0),
      fibers_(*host.clock, *host.scheduler) {}

Shard::~Shard() {
  fibers_.cancel_all();
  groups_.reset();
  journal_.reset();
}

// --- boot ---

void Shard::spawn(const char* name, Callback<Result<>(Suspend)> work, Done done) {
  fibers_.spawn(name, [this, work = std::move(work), done = std::move(done)](Suspend s) mutable {
    Result<> result = work(s);
    answer([done = std::move(done), result = std::move(result)]() mutable {
      done(std::move(result));
    });
  });
}

RecoveredGroups take_groups_of(size_t loop, const Layout& layout, RecoveredGroups& groups) {
  RecoveredGroups taken;
  for (auto at = groups.begin(); at != groups.end();) {
    auto next = std::next(at);
    if (layout.loop_of(at->first) == loop) taken.insert(groups.extract(at));
    at = next;
  }
  return taken;
}

void Shard::close_journal() {
  journal_.reset();
  recovered_.clear();
}

void Shard::open(journal::Options options, Done done) {
  auto work = [this, options = std::move(options)](Suspend s) mutable -> Result<> {
    ASSIGN_OR_RETURN(journal_,
                     journal::Journal::open(s, host_, fibers_, std::move(options),
                                            [this](Error error) { publish(StorageFailed{std::move(error)}); }));
    recovered_ = journal_->take_recovered();
    return {};
  };
  spawn("open journal", std::move(work), std::move(done));
}

void Shard::adopt(RecoveredGroups groups, Done done) {
  CHECK(recovered_.empty());
  recovered_ = std::move(groups);
  spawn(
      "adopt", [this](Suspend s) { return journal_->adopt(s, recovered_); }, std::move(done));
}

void Shard::share_journal(RecoveredGroups recovered) {
  auto shared = std::make_unique<ShardJournal>(
      options_.journal, [this](JournalRequest request) { home_.send_to_journal(std::move(request)); },
      [this](const Error& error) {
        if (groups_) groups_->on_journal_refused(error);
      });
  shared_journal_ = shared.get();
  journal_ = std::move(shared);
  recovered_ = std::move(recovered);
}

void Shard::start(Start start, Done done) {
  auto work = [this, start = std::move(start)](Suspend) mutable -> Result<> {
    self_ = start.self;
    layout_ = start.layout;
    if (!journal_) share_journal(std::move(start.recovered));
    if (loop_ != 0)
      engine_ = std::make_unique<ShardEngine>(*start.engine, std::move(start.writer),
                                              std::move(start.applied), *host_.offload, home_);
    engine::Engine& engine = engine_ ? *engine_ : *start.engine;
    auto groups =
        std::make_unique<Groups>(host_, *this, *journal_, engine, self_, options_, observer_,
                                 start.range_owners);
    RETURN_IF_ERROR(add_groups(*groups, start, loop_, recovered_));
    groups_ = std::move(groups);
    for (PartitionId id : groups_->ids())
      if (partition::StateMachine* state = groups_->state(id)) high_water_.observe({state->last_stamp(), state->last_version()});
    return {};
  };
  spawn("start", std::move(work), std::move(done));
}

LoopStatus Shard::status() const {
  LoopStatus status;
  status.loop = loop_;
  if (links_.describe) links_.describe(status);
  if (journal_) status.journal = journal_->statistics();
  if (!groups_) return status;
  status.replicas = groups_->statuses();
  status.damaged = groups_->damaged();
  status.counters = groups_->counters();
  return status;
}

// --- from the home loop ---

void Shard::set_level(SemanticLevel level) {
  if (!groups_) return;
  level_ = std::max(level_, level);
  groups_->set_level(level);
}

void Shard::open_child(SplitSaved saved) {
  if (engine_)
    engine_->set_applied(saved.split.right.id, {saved.split.index, raft::kFoundingBase.term});
  groups_->lifecycle().open_child(std::move(saved));
}

void Shard::hand_over(Done done) {
  CHECK(groups_ != nullptr);
  groups_->transfers().hand_over([this, done = std::move(done)]() mutable {
    answer([done = std::move(done)]() mutable { done({}); });
  });
}

void Shard::flush(Done done) {
  auto flushed = [this, done = std::move(done)]() mutable {
    answer([done = std::move(done)]() mutable { done({}); });
  };
  groups_ ? groups_->flush(std::move(flushed)) : flushed();
}

void Shard::scrub(size_t bytes_per_second, Callback<void(journal::ScrubReport)> done) {
  CHECK(groups_ != nullptr);
  fibers_.spawn("scrub", [this, bytes_per_second, done = std::move(done)](Suspend s) mutable {
    auto report = journal_->scrub(s, bytes_per_second);
    answer([done = std::move(done), report = std::move(report)]() mutable {
      done(std::move(report));
    });
  });
}

void Shard::take(ToShard batch) {
  for (auto& call : batch.calls) call(*this);
  for (const LeaderChanged& change : batch.leaders) {
    note_leader(change);
    links_.events->publish(change);
  }
  link_choice_.note_synced(batch.journal.synced, batch.journal.shared);
  if (shared_journal_) shared_journal_->receive(std::move(batch.journal));
  if (!groups_) return;
  for (const PeerFrame& frame : batch.frames)
    receive(frame.peer, *flatbuffers::GetRoot<wire::PeerBatch>(frame.bytes.data()));
  for (NodeId peer : batch.disconnected) groups_->peer_disconnected(peer);
  for (PartitionId partition : batch.wanted) groups_->wake(partition);
  if (batch.flushed) {
    engine_->set_flushed(std::move(*batch.flushed));
    groups_->on_flushed();
  }
  if (batch.flush_ended) engine_->flush_ended(std::move(*batch.flush_ended));
}

void Shard::receive(NodeId peer, const wire::PeerBatch& batch) {
  if (!has_begun_) return;
  if (!view_of(batch.packed()).empty() || batch.messages() || batch.heartbeats() ||
      batch.heartbeat_replies()) {
    groups_->disk_policy().note_peer(peer, DiskHealth::of_rank(batch.disk()));
    groups_->memory_policy().note_peer(batch.disk() >> kMemoryPressureShift);
  }
  auto is_ours = [&](uint64_t group) { return is_here(PartitionId(group)); };
  for (PackedReader packed(as_bytes(view_of(batch.packed()))); packed.next();)
    if (is_ours(packed.group().value())) groups_->receive(packed.message(peer, self_));
  // A node of 0.5.0 sends these three lists while its replica of meta is behind.
  if (batch.messages())
    for (const auto* m : *batch.messages())
      if (is_ours(m->group())) groups_->receive(to_message(*m, peer, self_));
  if (batch.heartbeats())
    for (const auto* h : *batch.heartbeats())
      if (is_ours(h->group())) groups_->receive(to_message(*h, false, peer, self_));
  if (batch.heartbeat_replies())
    for (const auto* h : *batch.heartbeat_replies())
      if (is_ours(h->group())) groups_->receive(to_message(*h, true, peer, self_));
  if (batch.snapshot_parts())
    for (const auto* p : *batch.snapshot_parts())
      if (is_ours(p->group())) groups_->receive(to_part(*p, peer, self_));
  if (batch.snapshot_replies())
    for (const auto* r : *batch.snapshot_replies())
      if (is_ours(r->group())) groups_->receive(to_reply(*r, peer, self_));
}

uint64_t Shard::loops_of(const wire::PeerBatch& batch) const {
  static_assert(kLoopsMax <= 64);
  uint64_t loops = 0;
  const auto add = [&](PartitionId id) { loops |= uint64_t{1} << loop_of(id); };
  const auto add_all = [&](const auto* list) {
    if (list)
      for (const auto* message : *list) add(PartitionId(message->group()));
  };
  for (PackedReader packed(as_bytes(view_of(batch.packed()))); packed.next();) add(packed.group());
  add_all(batch.messages());
  add_all(batch.heartbeats());
  add_all(batch.heartbeat_replies());
  add_all(batch.snapshot_parts());
  add_all(batch.snapshot_replies());
  return loops;
}

// --- from the replicas ---

void Shard::publish(ReplicaEvent event) {
  const bool stays = std::holds_alternative<LeaseExpired>(event) ||
                     std::holds_alternative<LockExpired>(event) ||
                     std::holds_alternative<CollectionWritten>(event) ||
                     std::holds_alternative<WritesSlowed>(event) ||
                     std::holds_alternative<AbandonedTransaction>(event);
  if (stays || (loop_ != 0 && std::holds_alternative<LeaderChanged>(event)))
    links_.events->publish(event);
  if (!stays) home_.publish(std::move(event));
}

void Shard::request_timestamp(uint64_t request, bool after_election) {
  const auto done = [this, request](Timestamp issued) {
    groups_->proposer().on_timestamp(request, issued);
  };
  after_election ? links_.time->request_after_election(done)
                 : links_.time->request(done, Time::max());
}

void Shard::send(const raft::Message& message) {
  if (!FAULT_POINT(peer_message_is_lost)) send_to(message.to.node, message);
}

template <class Value>
void Shard::send_to(NodeId peer, const Value& value) {
  auto at = std::find_if(outboxes_.begin(), outboxes_.end(),
                         [&](const auto& outbox) { return outbox->peer == peer; });
  if (at == outboxes_.end()) {
    outboxes_.push_back(std::make_unique<Outbox>());
    outboxes_.back()->peer = peer;
    at = std::prev(outboxes_.end());
  }
  (*at)->messages.add(value);
  if ((*at)->messages.bytes() >= kFrameBytesMax) ship(**at);
}

void Shard::send(const SnapshotPart& part) {
  send_to(part.to.node, part);
}
void Shard::send(const SnapshotReply& reply) {
  send_to(reply.to.node, reply);
}

void Shard::messages_sent() {
  for (auto& outbox : outboxes_)
    if (!outbox->messages.empty()) ship(*outbox);
}

void Shard::ship(Outbox& outbox) {
  outbox.messages.disk_rank = groups_->disk_policy().health().rank() |
                              (groups_->memory_policy().pressure() << kMemoryPressureShift);
  high_water_.observe(groups_->proposer().high_water());
  const ByteView frame = outbox.messages.finish(self_, outbox.peer, high_water_.marks());
  if (shared_journal_ && link_choice_.uses_main_loop(host_.clock->now(), frame.size())) {
    SOMETIMES(loop_replicates_by_the_main_loops_link);
    home_.send_frame(outbox.peer, frame);
  } else {
    links_.peers->send_frame(outbox.peer, frame);
  }
  outbox.messages.clear();
}

}  // namespace kahuna::node
