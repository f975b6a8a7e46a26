// Members that leave, and their successors. The machine of a removed node gets an empty disk, and
// joins as another node of the same name, or stays vacant for a while. Members change one at a time,
// so that a majority stays. Some join as learners, and are then promoted, removed, or left so.
#pragma once

#include "sim/cluster/nodes/clients.h"
#include "sim/cluster/nodes/cluster_learners.h"
#include "sim/cluster/nodes/nodes.h"

namespace kahuna::sim {

// How a successor joins: it asks by itself; it waits until it is added, as a voter or as a learner;
// or there is none. kAsFounder: it has the founders' settings, as a pod of a StatefulSet does.
enum class Coming : uint8_t { kAsks, kWaits, kLearns, kNobody, kAsFounder };

class Members {
 public:
  struct Slot {
    bool joins = false;   // it is no founder
    bool vacant = false;  // no member is there, or on the way
    Coming coming = Coming::kAsks;
    std::optional<Coming> next;
    bool added = true;      // it waits for no operator
    bool learns = false;    // let in as a learner
    bool rises = false;     // ... and asked to vote, which is not recorded yet
    bool leaving = false;   // is being removed
    bool removed = false;   // ... which is recorded
    bool departed = false;  // ... and the node has stopped permanently
  };

  Members(World& world, const ClusterOptions& options, const RunState& run, Nodes& nodes,
          Clients& clients);

  const Slot& operator[](size_t node) const { return slots_[node]; }
  size_t founders() const { return std::min(slots_.size() - options_.vacancies, raft::kVotersMax); }
  size_t count() const { return std::ranges::count(slots_, false, &Slot::vacant); }
  bool have_all_founders_served() const;
  size_t voters() const;
  bool changed() const { return members_changed_; }
  bool has_moved() const { return moved_; }  // some founder has another address now
  const Learners& learners() const { return learners_; }

  // A successor joins afterwards. `dead`: the member is lost at once, with its disk. No other change
  // may be under way on that machine.
  void remove_member(size_t node, bool dead);
  void comes_next(size_t node, Coming how) { slots_[node].next = how; }  // in place of a drawn way
  void add_member(size_t node);                                          // on a vacant machine
  void promote_member(size_t node);
  // While they are down: the node gets another address; two get each other's.
  void move(size_t node);
  void swap_addresses(size_t one, size_t other);
  void calm_down();  // fills some vacancies, and promotes some learners

  // The node has stopped because it is no member any more.
  void on_removed(size_t node) { slots_[node].departed |= slots_[node].leaving; }
  bool may_start(size_t node);  // prepares a successor, if one is due
  void move_at_restart(size_t node);

 private:
  void ask_to_add(size_t node);
  void comes(size_t node);
  void give_address(size_t node);

  World& world_;
  const ClusterOptions& options_;
  const RunState& run_;
  Nodes& nodes_;
  Clients& clients_;
  std::vector<Slot> slots_{options_.nodes};
  Learners learners_;
  bool members_changed_ = founders() < slots_.size();
  bool moved_ = false;
};

}  // namespace kahuna::sim
