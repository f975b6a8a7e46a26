// Moves replicas from full members to empty ones.
#include "kahuna/placement/draft.h"
#include "runtime/probe.h"

namespace kahuna::placement {
namespace {

// A member may hold so much of the mean, and of any other member's load.
constexpr uint64_t kOfMeanPercent = 110, kOfOtherPercent = 115;

class Balancer {
 public:
  explicit Balancer(Draft& draft) : draft_(draft) {
    for (const Member& each : draft.view.members) {
      if (each.presence != Presence::kUp || each.drained) continue;
      members_.push_back(&each);
      mean_ += draft.load(each.id);
    }
    mean_ /= std::max<size_t>(members_.size(), 1);
    for (const Partition& each : draft.view.partitions) {
      // Moving a tiny partition gains almost nothing.
      if (each.recorded.empty() || each.factor == 0 || each.keeps_replicas ||
          draft.weight(each) * 10 < draft.mean_weight())
        continue;
      for (const NodeId node : each.wanted)
        if (!each.keeps_leader || each.leader != node) movable_[node].push_back(&each);
    }
  }

  void run() {
    while (move_one()) {
    }
    if (coarse_ && !waits_ && !draft_.has_moves() && !draft_.has_in_place_steps())
      draft_.send(
          {Step::Kind::kSplitBySize, coarse_->id, {}, "it was too large to even out the members"});
  }

 private:
  uint64_t load(const Member* member) const { return draft_.load(member->id); }

  bool is_uneven(uint64_t more, uint64_t less) const {
    if (MUTANT(balance_never_rests)) return more > less;
    return more * 100 > less * kOfOtherPercent ||
           (more * 100 > mean_ * kOfMeanPercent && less < mean_);
  }

  bool move_one() {
    std::ranges::stable_sort(members_, {}, [this](const Member* each) { return load(each); });
    for (auto from = members_.rbegin(); from != members_.rend(); ++from) {
      for (const Member* to : members_) {
        if (!is_uneven(load(*from), load(to))) break;
        if (!is_open(*to)) continue;
        if (const Partition* best = choose(**from, *to)) return move(*best, **from, *to);
      }
      // A move from a less full member might have to be compensated later.
      if (waits_) return false;
    }
    return false;
  }

  // The partition that leaves the smallest gap. Also notes partitions that would do later, or after a split.
  const Partition* choose(const Member& from, const Member& to) {
    const uint64_t gap = load(&from) - load(&to);
    const auto gap_after = [&](const Partition* each) {
      const uint64_t shift = 2 * draft_.weight(*each);
      return std::max(gap, shift) - std::min(gap, shift);
    };
    const Partition* best = nullptr;
    for (const Partition* each : movable_[from.id]) {
      if (has(each->wanted, to.id) || !each->leader || each->overdue) continue;
      if (from.zone != to.zone &&
          draft_.zone_mates(to, each->wanted) > draft_.zone_mates(from, each->wanted))
        continue;
      // The margin keeps an error in the estimate of bytes from undoing the move.
      if (draft_.weight(*each) * 4 > gap * 3 && !MUTANT(balance_never_rests)) {
        if (may_split(*each) && (!coarse_ || each->bytes > coarse_->bytes)) coarse_ = each;
      } else if (each->just_moved || !draft_.is_free(*each) || !draft_.may_copy(*each, to.id)) {
        waits_ = true;
      } else if (!best || gap_after(each) < gap_after(best)) {
        best = each;
      }
    }
    return best;
  }

  // The halves must be too large to be merged again.
  bool may_split(const Partition& partition) const {
    const Policy& policy = draft_.policy;
    return policy.split_bytes > 0 && !partition.refuses && draft_.is_free(partition) &&
           partition.bytes > std::max({policy.little_bytes / 8, 8 * policy.merge_bytes,
                                       draft_.weight(partition) / 2});
  }

  bool move(const Partition& partition, const Member& from, const Member& to) {
    Nodes nodes = partition.wanted;
    std::ranges::replace(nodes, from.id, to.id);
    std::ranges::sort(nodes);
    const auto share = [this](const Member& member) {
      return std::to_string(load(&member) * 100 / std::max<uint64_t>(mean_, 1)) + "%";
    };
    return draft_.place(partition, nodes,
                        "moved from " + from.name + " to " + to.name + ": they held " +
                            share(from) + " and " + share(to) + " of the mean");
  }

  Draft& draft_;
  std::vector<const Member*> members_;
  std::map<NodeId, std::vector<const Partition*>> movable_;
  uint64_t mean_ = 0;
  const Partition* coarse_ = nullptr;
  bool waits_ = false;
};

}  // namespace

void balance_replicas(Draft& draft) {
  Balancer(draft).run();
}

}  // namespace kahuna::placement
