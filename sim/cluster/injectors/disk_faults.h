// Damages the nodes' disks, remembers the damage, and reports the errors that it does not explain.
// A member that leaves takes copies along that the atlas counts on. So a run has either damage or
// changes of members, whichever comes first.
#pragma once

#include "sim/cluster/injectors/cluster_damage.h"
#include "sim/cluster/nodes/members.h"
#include "sim/faults/fault_plan.h"

namespace kahuna::sim {

class DiskFaults {
 public:
  struct Slot {
    bool damaged = false;  // by the plan
    bool lost = false;     // ... so that it refuses to boot
    bool forgot = false;   // ... so that it has forgotten its promises, and may not serve
    bool engine_damaged = false, was_garbled = false;
    std::vector<std::string> damage_reports;  // all that the node has made
    uint64_t crashes = 0;
    std::optional<DiskImage> image;     // of an earlier boot,
    uint64_t image_boot = 0;            // this one
    std::optional<DiskImage> snapshot;  // taken while it ran
    bool awaits_wipe = false;           // its operator is about to give it an empty directory
    bool was_reinstalled = false;       // ... and has done so
  };

  DiskFaults(World& world, const ClusterOptions& options, RandomStream& random, RunState& run,
             Nodes& nodes, const Members& members)
      : world_(world),
        options_(options),
        random_(random),
        run_(run),
        nodes_(nodes),
        members_(members) {}

  const Slot& operator[](size_t node) const { return slots_[node]; }
  uint64_t rotten() const { return rotten_; }
  // The plan has damaged data that a node cannot start without, noticed or not.
  bool is_damaged() const { return std::ranges::any_of(slots_, &Slot::damaged); }
  bool has_lost_a_node() const { return std::ranges::any_of(slots_, &Slot::lost); }
  bool has_rolled_back() const { return rolled_back_; }
  bool was_chosen() const { return harmed_; }  // the run has damage, or will have

  // Faults of the plan, as far as the atlas allows. A node is wiped only when all have booted once,
  // since it would found another cluster. It is rolled back only when all others have a later boot
  // on record, since they could not notice it otherwise.
  bool damage(size_t node, FaultKind kind, RandomStream& dice, std::string& text);
  bool may_forget(size_t node, FaultKind kind, bool has_clones);
  void forget(size_t node, FaultKind kind);
  void damage_founder(size_t node, uint64_t how);
  bool claim(size_t node) { return may_damage() && atlas_.take(node); }  // the right to damage it

  // These ignore the atlas, and need a node that is down. False: there is nothing to damage.
  // A written sector of the journal, or of its newest batch, rots or becomes unreadable.
  bool damage(size_t node, bool newest = false);
  bool lose_newest(size_t node, uint64_t batches = 1);  // both copies
  void rot_newest(size_t node, RandomStream& dice);
  void lose_journals(size_t node);
  bool rot_engine(size_t node, RandomStream& dice);  // one bit
  bool damage_engine_of(size_t node, size_t bits);
  // Afterwards the node may refuse to boot, or wait.
  void wipe(size_t node);
  void roll_back(size_t node, const DiskImage& image);
  // The node may run. A written sector of a journal rots; the body of a batch with this entry rots.
  bool rot(size_t node);
  bool lose_entry(size_t node, PartitionId partition, raft::LogPosition entry);

  // Takes a snapshot if there is none. True: all other members can prove that it is outdated.
  bool has_outdated_snapshot(size_t node);
  node::OpenEngine fill_disk_of_a_salvage(size_t node, node::OpenEngine open);
  void reinstall_if_due(size_t node);
  void after_crash(size_t node, uint64_t boot);  // may keep an image, and damage the disk
  void drop_images(size_t node) { slots_[node].image = slots_[node].snapshot = std::nullopt; }
  void on_restored(size_t node) {
    Slot& slot = slots_[node];
    slot.lost = slot.forgot = slot.damaged = slot.engine_damaged = false;
  }
  void check_fatal(size_t node, const Error& error);
  void on_damage_report(size_t node, std::string_view text);

 private:
  bool may_harm();
  // Without an atlas these exclude each other: damage might erase all records of a later boot.
  bool may_damage();
  bool may_roll_back();
  bool note_damage(size_t node);  // returns true
  std::optional<std::string> damage_journal_of(size_t node, Damage how, RandomStream& dice);
  bool arm_misdirection(size_t node, RandomStream& dice, std::string& text);
  // The boot of `of` that the node's replica of meta has on record.
  std::optional<uint64_t> boot_known(size_t node, NodeId of);
  void founded_without(size_t node);

  World& world_;
  const ClusterOptions& options_;
  RandomStream& random_;
  RunState& run_;
  Nodes& nodes_;
  const Members& members_;
  RandomStream imaging_ = world_.random("images");
  // Any three nodes may come to be the voters of a partition.
  FaultAtlas atlas_{options_.atlas, options_.repartitions.on ? std::min<size_t>(options_.nodes, 3)
                                                             : options_.nodes};
  std::vector<Slot> slots_{options_.nodes};
  uint64_t rotten_ = 0;
  bool harmed_ = false, damaged_ = false, rolled_back_ = false;
  int salvages_to_fill_ = 3;  // so many times the disk fills while a node sets up a new engine
};

}  // namespace kahuna::sim
