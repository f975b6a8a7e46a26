#include "kahuna/node/balancer/reconciler.h"

#include "kahuna/partition/format/split_merge_tables.h"
#include "kahuna/partition/state/split_merge.h"

namespace kahuna::node {

void Reconciler::open(const Founding& founding, NodeId self) {
  self_ = self;
  map_.open(founding);
  on_map_record({});
}

Wanted Reconciler::wanted(PartitionId partition) const {
  const MapRecord* record = map_.record(partition);
  return record ? wanted_by(peers_.roster(), partition, record->replicas) : Wanted();
}

bool Reconciler::hosts(PartitionId partition) const {
  const MapRecord* record = map_.record(partition);
  // Only a local replica can have reported a partition without a record.
  return !record ||
         (wanted(partition).has(self_) && shards_.range_owners().has(record->descriptor));
}

void Reconciler::on_roster() {
  std::vector<PartitionId> partitions;
  for (const partition::Descriptor& each : map_.recorded()) partitions.push_back(each.id);
  place(partitions);
  const RosterMember* self = find_member(peers_.roster(), self_);
  if (self && self->state != MemberState::kRemoved) return;
  constexpr size_t kSuccessors = 3;
  Wanted successors{.voters = wanted_by(peers_.roster()).voters};
  successors.voters.resize(std::min(successors.voters.size(), kSuccessors));
  for (size_t loop = 0; loop < shards_.loops(); ++loop)
    shards_.on_loop(loop, [successors](Shard& shard) { shard.groups()->reassign_to(successors); });
}

void Reconciler::on_map_record(const std::string& key) {
  const auto changed = map_.read(key);
  if (!changed) {
    map_unread_ = true;
    return schedule_check();
  }
  place(*changed);
  on_map_();
}

void Reconciler::place(const std::vector<PartitionId>& partitions) {
  std::map<size_t, std::vector<std::pair<PartitionId, Placement>>> by_loop;
  for (const PartitionId id : partitions) {
    const partition::Descriptor* recorded = map_.recorded().find(id);
    Placement placement{.wanted = wanted(id), .absorbed = !recorded};
    if (recorded) placement.recorded = *recorded;
    sole_.erase(id);
    if (const auto& voters = placement.wanted.voters; voters.size() == 1 && voters[0].node == self_)
      sole_.insert(id);
    by_loop[shards_.loop_of(id)].emplace_back(id, std::move(placement));
  }
  for (auto& [loop, placements] : by_loop)
    shards_.on_loop(loop, [its = std::move(placements)](Shard& shard) mutable {
      for (auto& [id, placement] : its) shard.groups()->place(id, std::move(placement));
    });
  schedule_check();
}

void Reconciler::subscribe(ReplicaEvents& events) {
  events.subscribe<MapRecordWritten>([this](const auto& event) { on_map_record(event.key); });
  events.subscribe<PartitionAbsorbed>([this](const auto& event) { on_absorbed(event.partition); });
  events.subscribe<PartitionFrozen>(
      [this](const auto& event) { merges_.complete(event.descriptor); });
  events.subscribe<RangeChanged>([this](const RangeChanged& event) {
    if (map_.learn(event.descriptor)) on_map_();
    schedule_check();
  });
  events.subscribe<SplitSaved>([this](const SplitSaved& event) {
    shards_.on_loop(shards_.loop_of(event.split.right.id),
                    [event](Shard& shard) { shard.open_child(event); });
    schedule_check();
  });
}

std::vector<NodeId> Reconciler::possible_leaders(PartitionId partition, bool widely) const {
  // A stalled node does not learn that its replicas have moved.
  if (hosts(partition) && !shards_.disk_health(self_).is_stalled) return {};
  std::vector<NodeId> connected = peers_.dialers().connected(), voters;
  for (const ReplicaId voter : wanted(partition).voters)
    if (std::ranges::find(connected, voter.node) != connected.end()) voters.push_back(voter.node);
  return widely || voters.empty() ? connected : voters;
}

void Reconciler::on_absorbed(PartitionId partition) {
  shards_.on_loop(shards_.loop_of(partition), [partition](Shard& shard) {
    shard.groups()->place(partition, {.absorbed = true});
  });
}

// --- unneeded replicas ---

void Reconciler::schedule_check() {
  if (!timer_.is_pending()) timer_.start_after(kCheckInterval, [this] { check_strays(); });
}

void Reconciler::check_strays() {
  if (std::exchange(map_unread_, false)) on_map_record({});
  // A node that was removed keeps its replicas until it stops (departure.h).
  const RosterMember* self = find_member(peers_.roster(), self_);
  const bool is_member = self && self->state != MemberState::kRemoved;
  const std::vector<partition::Descriptor> claims = shards_.range_owners().claims();
  next_claim_ += kQueriesMax;
  for (size_t i = 0; i < claims.size(); ++i) {
    const partition::Descriptor& claim = claims[(next_claim_ + i) % claims.size()];
    if (map_.map().is_absorbed(claim))
      on_absorbed(claim.id);
    else if (is_member && map_.record(claim.id) && !wanted(claim.id).has(self_))
      query_leader(claim.id);
    else
      continue;
    schedule_check();
  }
}

void Reconciler::query_leader(PartitionId stray) {
  if (queried_.size() == kQueriesMax || !queried_.insert(stray).second) return;
  const auto answered = [this, stray](Response&& response) {
    queried_.erase(stray);
    const auto body = Body<split_merge::Replicas>::read(response.body);
    if (!response.ok() || !body) return;
    const raft::LogPosition at{Index((*body)->index()), Term((*body)->term())};
    shards_.on_loop(shards_.loop_of(stray),
                    [stray, at, members = text_of((*body)->members())](Shard& shard) {
                      shard.groups()->lifecycle().dismiss(stray, members, at);
                    });
  };
  router_.send(split_merge_request(stray, {.kind = partition::kReplicas}),
               host_.clock->now() + Merges::kTimeout, answered);
}

}  // namespace kahuna::node
