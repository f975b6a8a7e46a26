#include "sim/cluster/nodes/members.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::sim {

Members::Members(World& world, const ClusterOptions& options, const RunState& run, Nodes& nodes,
                 Clients& clients)
    : world_(world), options_(options), run_(run), nodes_(nodes), clients_(clients) {
  for (size_t node = founders(); node < slots_.size(); ++node) slots_[node].vacant = true;
}

size_t Members::voters() const {
  return static_cast<size_t>(std::count_if(
      slots_.begin(), slots_.end(), [](const Slot& slot) { return !slot.vacant && !slot.learns; }));
}

bool Members::have_all_founders_served() const {
  return std::ranges::all_of(nodes_.all() | std::views::take(founders()), [this](size_t node) {
    return nodes_[node].booted_once || nodes_.is_ready(node) || slots_[node].joins;
  });
}

void Members::remove_member(size_t node, bool dead) {
  Slot& slot = slots_[node];
  CHECK(bool(nodes_[node].id) && !slot.leaving);
  members_changed_ = true;
  slot.leaving = true;
  SOMETIMES(sim_member_removed);
  if (slot.learns) SOMETIMES(sim_learner_removed);
  if (dead) {
    SOMETIMES(sim_dead_member_removed);
    nodes_.crash(node, CrashKind::kPower);
    slot.departed = true;
  }
  const NodeId id = nodes_[node].id;
  clients_.ask(
      fmt::format("remove {} {}", nodes_[node].name, id.value()),
      [this, node, id] { return nodes_[node].id == id && slots_[node].leaving; },
      [this, node] {
        slots_[node].removed = true;
        if (slots_[node].departed) nodes_.restart(node);
      });
}

void Members::promote_member(size_t node) {
  Slot& slot = slots_[node];
  CHECK(slot.learns && bool(nodes_[node].id) && !slot.rises);
  SOMETIMES(sim_learner_promoted);
  slot.rises = true;
  const NodeId id = nodes_[node].id;
  learners_.asked_to_vote(id);
  clients_.ask(
      fmt::format("promote {} {}", nodes_[node].name, id.value()),
      [this, node, id] { return nodes_[node].id == id && !slots_[node].leaving; },
      [this, node] { slots_[node].learns = slots_[node].rises = false; });
}

// Its operator sees what it calls itself, once it waits.
void Members::ask_to_add(size_t node) {
  const Slot& slot = slots_[node];
  const NodeId id = nodes_[node].node ? nodes_[node].node->id() : NodeId();
  if (!id) {
    world_.call_at(world_.now() + Clients::kAskAgain, [this, node] {
      if (!run_.violation()) ask_to_add(node);
    });
    return;
  }
  if (slot.learns) learners_.let_in(id);
  clients_.ask(
      fmt::format("join {} {} {} {}", id.value(), nodes_[node].name,
                  to_string(nodes_[node].address), slot.learns ? "learner" : "voter"),
      [] { return true; }, [this, node] { slots_[node].added = true; });
}

void Members::add_member(size_t node) {
  CHECK(std::exchange(slots_[node].vacant, false));
  SOMETIMES(sim_member_comes_in_addition);
  comes(node);
  nodes_.restart(node);
}

// Another node is about to start there.
void Members::comes(size_t node) {
  Slot& slot = slots_[node];
  nodes_.empty_directory(node);
  RandomStream dice = nodes_.dice("coming", node);
  constexpr Coming kWays[] = {Coming::kAsks, Coming::kWaits, Coming::kLearns, Coming::kLearns};
  slot.coming = options_.joins_wait ? kWays[dice.below(std::size(kWays))] : Coming::kAsks;
  if (slot.next) slot.coming = *std::exchange(slot.next, std::nullopt);
  slot.joins = true;
  slot.learns = slot.coming == Coming::kLearns;
  slot.rises = false;
  slot.added = slot.coming == Coming::kAsks || slot.coming == Coming::kAsFounder;
  if (!slot.added) {
    SOMETIMES(sim_member_waits_to_be_added);
    world_.call_at(world_.now() + Clients::kAskAgain, [this, node] { ask_to_add(node); });
  }
  if (!options_.joins_elsewhere) return;
  give_address(node);
}

void Members::give_address(size_t node) {
  nodes_.change_port(node);
  clients_.set_addresses(nodes_.addresses());
}

void Members::move(size_t node) {
  CHECK(!nodes_.up(node));
  moved_ = true;
  give_address(node);
}

void Members::swap_addresses(size_t one, size_t other) {
  CHECK(!nodes_.up(one) && !nodes_.up(other));
  moved_ = true;
  nodes_.swap_hosts(one, other);
}

void Members::calm_down() {
  RandomStream promoting = world_.random("promoting");
  for (const size_t node : nodes_.all()) {
    const Slot& slot = slots_[node];
    if (slot.vacant && promoting.chance(1, 2)) add_member(node);
    if (slot.learns && !slot.rises && nodes_[node].id && !slot.leaving && promoting.chance(1, 2))
      promote_member(node);
  }
  if (members_changed_ || moved_) clients_.renew_checker();
}

bool Members::may_start(size_t node) {
  Slot& slot = slots_[node];
  if (slot.vacant) return false;
  if (!slot.departed) return true;
  if (!slot.removed) return false;
  slot.leaving = slot.departed = slot.removed = false;
  if (slot.next == Coming::kNobody) {
    SOMETIMES(sim_member_leaves_for_good);
    slot.next.reset();
    slot.learns = slot.rises = false;
    slot.vacant = true;
    nodes_.empty_directory(node);
    return false;
  }
  SOMETIMES(sim_member_replaced);
  comes(node);
  return true;
}

// A joining node learns the members' addresses once. So the members keep their addresses, and no
// node joins after a member has moved.
void Members::move_at_restart(size_t node) {
  if (!options_.restarts_elsewhere || run_.is_calm() || members_changed_ || nodes_.size() < 3)
    return;
  // Until a node belongs to the cluster, the others look for it where --founders says.
  if (!nodes_[node].booted_once) return;
  const size_t mover = world_.random("mover").below(nodes_.size());
  RandomStream dice = world_.random("moves", nodes_[node].starts);
  if (node != mover || nodes_[node].starts == 0 || !dice.chance(1, 2)) return;
  SOMETIMES(sim_member_restarts_elsewhere);
  move(node);
}

}  // namespace kahuna::sim
