#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

bool copies_much(const Partition& partition, NodeId to) {
  // Every member has meta already.
  return !partition.is_meta() && partition.bytes > kLightBytes && !has(partition.voters, to);
}

bool is_light(const Partition& partition, const Nodes& nodes) {
  return std::ranges::none_of(nodes, [&](NodeId to) { return copies_much(partition, to); });
}

}  // namespace

Draft::Draft(const View& its_view, const Policy& its_policy) : view(its_view), policy(its_policy) {
  uint64_t bytes = 0, replicas = 0;
  for (const Partition& each : view.partitions) {
    in_place_steps_ += each.busy && each.leader;
    if (each.moving && each.leader && !each.overdue) note_move(each, each.wanted);
    if (each.is_meta()) continue;
    if (!each.recorded.empty()) count_pairs(each.wanted, 1);
    bytes += each.bytes * each.wanted.size();
    replicas += each.wanted.size();
  }
  replicas = std::max<uint64_t>(replicas, 1);
  const uint64_t padded = std::max(bytes, policy.little_bytes * view.members.size());
  padding_ = (padded - bytes) / replicas + 1;
  mean_weight_ = padded / replicas + 1;
  for (const Member& each : view.members) {
    members_[each.id] = &each;
    loads_[each.id] = 0;
  }
  for (const Partition& each : view.partitions)
    for (const NodeId node : each.wanted) loads_[node] += weight(each);
  count_ephemeral_bytes();
}

// A member's report may be older than those of its partitions, and any open request may be a
// hand-over to it.
void Draft::count_ephemeral_bytes() {
  std::map<NodeId, uint64_t> led, leaving;
  uint64_t all_leaving = 0;
  for (const Partition& each : view.partitions) {
    if (each.ephemeral_bytes == 0) continue;
    led[each.leader] += each.ephemeral_bytes;
    if (!each.busy) continue;
    leaving[each.leader] += each.ephemeral_bytes;
    all_leaving += each.ephemeral_bytes;
  }
  for (const Member& each : view.members)
    ephemeral_bytes_[each.id] =
        std::max(each.load.ephemeral_bytes, led[each.id]) + all_leaving - leaving[each.id];
}

bool Draft::has_room(const Partition& partition, const Member& to) const {
  const uint64_t bytes = partition.ephemeral_bytes;
  return bytes == 0 || (bytes <= kMovedEphemeralBytesMax &&
                        ephemeral_bytes_.at(to.id) + bytes <= to.load.ephemeral_bytes_max / 4 * 3);
}

const Member* Draft::member(NodeId id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : found->second;
}

std::string Draft::names(const Nodes& nodes) const {
  std::set<std::string> sorted;
  for (const NodeId node : nodes) sorted.insert(member(node)->name);
  std::string text;
  for (const std::string& name : sorted) text += (text.empty() ? "" : ",") + name;
  return text;
}

size_t Draft::zone_mates(const Member& member, const Nodes& nodes) const {
  if (member.zone.empty()) return 0;
  return size_t(std::ranges::count_if(nodes, [&](NodeId node) {
    return node != member.id && members_.at(node)->zone == member.zone;
  }));
}

void Draft::count_pairs(const Nodes& nodes, int64_t change) {
  for (const NodeId one : nodes)
    for (const NodeId other : nodes)
      if (one < other) shared_[{one, other}] += change;
}

int64_t Draft::shared(NodeId one, NodeId other) const {
  const auto found = shared_.find(std::minmax(one, other));
  return found == shared_.end() ? 0 : found->second;
}

int64_t Draft::mean_shared() const {
  int64_t sum = 0;
  for (const auto& [pair, count] : shared_) sum += count;
  const int64_t open = std::max<int64_t>(std::ranges::count_if(view.members, is_open), 2);
  const int64_t pairs = open * (open - 1) / 2;
  return (sum + pairs - 1) / pairs;
}

int64_t Draft::overlap(NodeId node, const Nodes& nodes) const {
  int64_t sum = 0;
  for (const NodeId other : nodes) sum += shared(node, other);
  return sum;
}

bool Draft::may_copy(const Partition& partition, NodeId to) const {
  return !copies_much(partition, to) || std::ranges::none_of(copies_, [&](const Copy& copy) {
    return copy.partition != partition.id && (copy.from == partition.leader || copy.to == to);
  });
}

void Draft::note_move(const Partition& partition, const Nodes& nodes) {
  light_moves_ += is_light(partition, nodes);
  for (const NodeId to : nodes)
    if (copies_much(partition, to)) copies_.push_back({partition.id, partition.leader, to});
}

bool Draft::place(const Partition& partition, const Nodes& nodes, std::string reason, bool on_all) {
  if (steps.size() >= 4 * kMovesMax) return false;
  if (nodes != partition.wanted) {
    // A move that changes its target keeps its turn.
    const bool has_turn = partition.moving && !partition.overdue;
    const bool is_copying = has_turn && !is_light(partition, partition.wanted);
    const auto may_begin = [&](NodeId to) { return is_copying || may_copy(partition, to); };
    if (!has_turn && light_moves_ >= kMovesMax && is_light(partition, nodes)) return false;
    if (!std::ranges::all_of(nodes, may_begin)) return false;
    note_move(partition, nodes);
  }
  for (const NodeId node : partition.wanted) loads_[node] -= weight(partition);
  for (const NodeId node : nodes) loads_[node] += weight(partition);
  if (!partition.is_meta() && !partition.recorded.empty()) count_pairs(partition.wanted, -1);
  if (!partition.is_meta() && !on_all) count_pairs(nodes, 1);
  take(partition);
  steps.push_back({Step::Kind::kPlace, partition.id, on_all ? Nodes() : nodes, std::move(reason)});
  return true;
}

bool Draft::send(Step step) {
  const bool splits =
      step.kind == Step::Kind::kSplitBySize || step.kind == Step::Kind::kSplitByLoad;
  if (in_place_steps_ >= kInPlaceStepsMax || (splits && splits_ >= view.room)) return false;
  ++in_place_steps_;
  splits_ += splits;
  taken_.insert(step.partition);
  steps.push_back(std::move(step));
  return true;
}

bool Draft::lead(const Partition& partition, const Member& to, const std::string& cause) {
  const uint64_t after = ephemeral_bytes_.at(to.id) + partition.ephemeral_bytes;
  const uint64_t left = std::max(to.load.ephemeral_bytes_max, after) - after;
  // All hand-overs under way may grow by half of the member's free memory together.
  const uint64_t bytes_max = partition.ephemeral_bytes + left / (2 * kInPlaceStepsMax);
  if (!send({Step::Kind::kLead,
             partition.id,
             {to.id},
             "led by " + to.name + ": " + cause,
             bytes_max}))
    return false;
  ephemeral_bytes_[to.id] = after;
  return true;
}

}  // namespace kahuna::placement
