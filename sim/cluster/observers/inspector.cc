#include "sim/cluster/observers/inspector.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/node/api/meta.h"
#include "kahuna/partition/indexes/transactions.h"
#include "runtime/probe.h"
#include "sim/etcd/workload.h"

namespace kahuna::sim {
namespace {

// Whether these have a leader by the members that the best log of theirs knows.
bool can_elect(const std::vector<const raft::Replica*>& replicas) {
  auto end = [](const raft::Replica* r) {
    return std::pair(r->status().last.term, r->status().last.index);
  };
  auto best = std::max_element(replicas.begin(), replicas.end(),
                               [&](auto* a, auto* b) { return end(a) < end(b); });
  if (best == replicas.end() || !(*best)->status().configuration->known()) return false;
  const raft::Members members(*(*best)->status().configuration);
  raft::MemberSet votes = 0;
  for (const raft::Replica* replica : replicas) {
    const size_t slot = members.slot_of(replica->status().self);
    if (slot < members.size()) votes |= raft::MemberSet{1} << slot;
  }
  return members.is_quorum(votes);
}

}  // namespace

PartitionId Inspector::partition_of(std::string_view key) const {
  return lineage_.owner_of(partition::position_of(key));
}

std::vector<std::string> Inspector::keys_in(const std::vector<PartitionId>& partitions) const {
  std::map<PartitionId, std::string> keys;
  constexpr size_t kTriesEach = 200;
  const size_t count = lineage_.living().size() - 1;
  for (uint64_t i = 0; keys.size() < count && i < count * kTriesEach; ++i) {
    std::string key = fmt::format("live{}/k", i);
    keys.try_emplace(partition_of(key), key);
  }
  std::vector<std::string> list;
  for (PartitionId id : partitions)
    if (keys.contains(id)) list.push_back(keys[id]);
  return list;
}

bool Inspector::all_booted(const std::vector<size_t>& nodes) const {
  return std::all_of(nodes.begin(), nodes.end(), [&](size_t node) {
    return disks_[node].lost || members_[node].vacant ||
           (nodes_.is_ready(node) && !nodes_[node].stopping);
  });
}

std::vector<PartitionId> Inspector::hosted_by(const std::vector<size_t>& nodes) {
  std::vector<PartitionId> hosted;
  // A new leader needs a timestamp, so no partition owes progress while meta cannot have a leader.
  if (beyond_repair(node::kMetaPartition, nodes)) return hosted;
  for (const PartitionId id : lineage_.living()) {
    if (id == node::kMetaPartition) continue;
    if (options_.repartitions.on) {  // misplaced() checks the places
      hosted.push_back(id);
      continue;
    }
    size_t count = 0;
    for (size_t node : nodes) {
      if (nodes_[node].node && nodes_[node].node->replica(id)) {
        ++count;
      } else if (!disks_[node].lost) {
        run_.report("lost-replica",
                    fmt::format("{} does not run partition {}", nodes_[node].name, id.value()));
        return {};
      }
    }
    if (count > members_.count() / 2 && !beyond_repair(id, nodes)) hosted.push_back(id);
  }
  return hosted;
}

bool Inspector::settled(const std::vector<size_t>& nodes,
                        const std::vector<PartitionId>& partitions) const {
  std::map<PartitionId, raft::Status> first;
  for (size_t node : nodes) {
    if (disks_[node].lost) continue;
    if (!nodes_.is_ready(node)) return false;
    for (PartitionId id : partitions) {
      const raft::Replica* replica = nodes_[node].node->replica(id);
      if (!replica || !belongs(node, id)) continue;
      raft::Status status = replica->status();
      if (status.stateless || !nodes_[node].node->state(id)) return false;
      auto [other, is_first] = first.try_emplace(id, status);
      const raft::Status& one = other->second;
      if (status.applied != status.commit || status.applied != one.applied ||
          status.last != one.last || status.last.index != status.commit)
        return false;
    }
  }
  return true;
}

std::optional<std::string> Inspector::differences(const std::vector<size_t>& nodes,
                                                  const std::vector<PartitionId>& partitions) {
  for (const PartitionId id : partitions) {
    std::optional<uint64_t> first;
    size_t first_node = 0;
    for (size_t node : nodes) {
      const raft::Replica* replica = nodes_[node].node ? nodes_[node].node->replica(id) : nullptr;
      if (!replica || disks_[node].lost || !belongs(node, id)) continue;
      auto digest = nodes_.state_digest(node, id);
      // Nobody has read it before: the node would stop, and start with a new engine.
      if (!digest && digest.error().code == ErrorCode::kDamaged && disks_[node].engine_damaged)
        continue;
      if (!digest)
        return fmt::format("{}: its rows cannot be read: {}", nodes_[node].name,
                           digest.error().text);
      if (!first) first = *digest, first_node = node;
      if (*first == *digest) continue;
      return fmt::format("partition {} at applied index {}: {} holds other rows than {}",
                         id.value(), replica->status().applied.value(), nodes_[node].name,
                         nodes_[first_node].name);
    }
  }
  return std::nullopt;
}

std::vector<std::pair<std::string_view, size_t>> Inspector::open_work(size_t node) const {
  auto work = nodes_[node].node->open_work();
  size_t intents = 0;
  for (const PartitionId id : lineage_.living())
    if (const partition::StateMachine* held = nodes_.state(node, id); held && belongs(node, id))
      intents += held->transactions().intents().size();
  work.emplace_back("intents", intents);
  if (!workload_.workload.etcd) return work;
  // The etcd frontend of each loop always has one request open, which waits for new keyspaces.
  // A request that has crossed to another loop is open on both.
  size_t loops = 0, entries = 0;
  for (const size_t other : nodes_.all()) {
    if (members_[other].vacant) continue;
    const size_t its_loops = world_.loops(nodes_[other].handle);
    loops += its_loops;
    if (other == node) entries = its_loops;
  }
  const size_t copies = entries > 1 ? 2 : 1;
  const raft::Replica* directory = nodes_.replica(node, partition_of(etcd::directory_key()));
  const bool leads = directory && directory->role() == raft::Role::kLeader;
  for (auto& [table, size] : work) {
    if (table == "requests") size -= std::min(size, copies * (leads ? loops : entries));
    if (table == "requests to replicas" && leads) size -= std::min(size, loops);
  }
  return work;
}

const Nodes::Slot* Inspector::machine_of(NodeId id) const {
  for (const size_t node : nodes_.all())
    if (nodes_[node].id == id) return &nodes_[node];
  return nullptr;
}

std::string Inspector::describe() const {
  std::string text;
  for (const size_t node : nodes_.all()) {
    text += fmt::format(
        "  {}: {}{}{}{}{}", nodes_[node].name,
        members_[node].vacant                ? "vacant"
        : !nodes_[node].node                 ? "down"
        : world_.paused(nodes_[node].handle) ? "paused"
        : nodes_[node].node->booted()        ? "up"
                                             : "booting",
        nodes_[node].frozen ? ", frozen" : "", members_[node].joins ? ", joined" : "",
        members_[node].leaving  ? ", leaving"
        : members_[node].rises  ? ", to vote"
        : members_[node].learns ? ", to learn"
                                : "",
        nodes_[node].last_fatal.empty() ? "" : ", last stopped by: " + nodes_[node].last_fatal);
    if (nodes_.is_ready(node)) {
      for (PartitionId id : nodes_[node].node->partitions()) {
        const raft::Replica* replica = nodes_[node].node->replica(id);
        if (!replica) continue;
        raft::Status s = replica->status();
        auto names = [&](const std::vector<ReplicaId>& list) {
          std::string all;
          for (ReplicaId each : list) {
            const Nodes::Slot* at = machine_of(each.node);
            all += " " + (at ? at->name : std::to_string(each.node.value()));
          }
          return all;
        };
        text += fmt::format(
            "\n    p{}: {} term {} base {} last {}.{} commit {} applied {} durable {}{}{}",
            id.value(),
            s.role == raft::Role::kLeader     ? "leader"
            : s.role == raft::Role::kFollower ? "follower"
                                              : "candidate",
            s.hard_state.term.value(), s.base.index.value(), s.last.term.value(),
            s.last.index.value(), s.commit.value(), s.applied.value(), s.durable.value(),
            s.quiet       ? ", quiet"
            : s.stateless ? ", its state is being replaced"
                          : "",
            !members_.changed() && !options_.repartitions.on
                ? ""
                : fmt::format(", voters{}, outgoing{}, learners{}", names(s.configuration->voters),
                              names(s.configuration->outgoing), names(s.configuration->learners)));
        if (const partition::StateMachine* held = nodes_[node].node->state(id);
            held && options_.repartitions.on)
          text += fmt::format(", generation {}{}{}", held->descriptor().generation,
                              held->is_frozen() ? ", frozen" : "",
                              lineage_.life(id).absorbed ? ", absorbed" : "");
      }
    }
    text += '\n';
  }
  return text;
}

bool Inspector::has_garbled_log() const {
  for (const size_t node : nodes_.all()) {
    if (!disks_[node].was_garbled || members_[node].vacant) continue;
    if (!nodes_.is_ready(node)) return true;
    for (const PartitionId id : lineage_.living())
      if (nodes_.replica(node, id) && !nodes_.replica(node, id)->is_whole() && belongs(node, id))
        return true;
  }
  return false;
}

bool Inspector::is_harmed() const {
  // A journal that distrusts tears counts a torn write as lost.
  for (size_t node = 0; node < nodes_.size() && options_.distrust_tears; ++node)
    for (const PartitionId id : lineage_.living())
      if (nodes_.replica(node, id) && !nodes_.replica(node, id)->is_whole() && belongs(node, id))
        return true;
  return disks_.rotten() > 0 || std::ranges::any_of(nodes_.all(), [this](size_t node) {
           return disks_[node].damaged || disks_[node].engine_damaged || disks_[node].lost;
         });
}

bool Inspector::reports_damage() const {
  if (options_.repartitions.on && !is_harmed()) return false;  // new replicas have no state either
  for (const size_t node : nodes_.all()) {
    if (disks_[node].lost) return true;
    if (!nodes_.is_ready(node)) continue;
    for (const PartitionId id : lineage_.living()) {
      const raft::Replica* replica = nodes_[node].node->replica(id);
      if (!belongs(node, id)) continue;
      if (replica && (!replica->is_whole() || replica->status().stateless)) return true;
    }
  }
  return false;
}

bool Inspector::waits_for_lost_data() const {
  for (const size_t node : nodes_.all())
    if (disks_[node].lost && disks_[node].engine_damaged &&
        nodes_.disk(node).open("engine.only", OpenOptions{}))
      return true;
  std::vector<size_t> all(nodes_.size());
  for (size_t i = 0; i < all.size(); ++i) all[i] = i;
  return std::ranges::any_of(lineage_.living(),
                             [&](PartitionId id) { return beyond_repair(id, all); });
}

bool Inspector::repaired(const std::vector<size_t>& nodes) const {
  for (const PartitionId id : lineage_.living()) {
    bool whole = true;
    for (size_t node : nodes) {
      const raft::Replica* replica = nodes_[node].node ? nodes_[node].node->replica(id) : nullptr;
      whole = whole && (!replica || replica->is_whole() || !belongs(node, id));
    }
    if (!whole && !beyond_repair(id, nodes)) return false;
  }
  return true;
}

bool Inspector::beyond_repair(PartitionId id, const std::vector<size_t>& nodes) const {
  std::vector<const raft::Replica*> replicas, whole;
  for (size_t node : nodes) {
    const raft::Replica* replica = nodes_[node].node ? nodes_[node].node->replica(id) : nullptr;
    if (!replica) continue;
    replicas.push_back(replica);
    if (replica->is_whole() && !replica->status().stateless) whole.push_back(replica);
  }
  if (can_elect(whole) || (options_.repartitions.on && !is_harmed())) return false;
  auto has = [](const raft::Replica& replica, raft::LogPosition position) {
    raft::Status status = replica.status();
    if (position.index <= status.base.index) return !status.stateless;
    return replica.term_at(position.index) == position.term ||
           (replica.tail().intact_at(position.index) &&
            replica.tail().term_at(position.index) == position.term);
  };
  for (const raft::Replica* replica : replicas) {
    const raft::FaultyTail& tail = replica->tail();
    raft::Status status = replica->status();
    // The lost state was committed, so another state or log must reach as far.
    if (status.stateless && std::none_of(replicas.begin(), replicas.end(), [&](auto* other) {
          raft::Status held = other->status();
          return !held.stateless && held.last.index >= status.base.index;
        })) {
      SOMETIMES(sim_state_beyond_repair);
      return true;
    }
    // An uncertain vote counts only together with that of the lost node.
    const auto is_replaced = [&](ReplicaId voter) { return !machine_of(voter.node); };
    const bool lacks_a_voter =
        disks_.has_lost_a_node() ||
        (options_.distrust_tears && std::ranges::any_of(status.configuration->voters, is_replaced));
    if (status.hard_state.is_uncertain && lacks_a_voter) return true;
    // A tail that all replicas lack is taken as torn.
    if (tail.empty() || (tail.may_be_torn() && replicas.size() == nodes_.size() && !lacks_a_voter))
      continue;
    for (Index i = tail.first().index; i <= tail.last().index; i = i.next()) {
      raft::LogPosition lost{i, *tail.term_at(i)};
      if (!tail.intact_at(i) && std::none_of(replicas.begin(), replicas.end(),
                                             [&](auto* other) { return has(*other, lost); })) {
        SOMETIMES(sim_damage_beyond_repair);
        return true;
      }
    }
  }
  return false;
}

}  // namespace kahuna::sim
