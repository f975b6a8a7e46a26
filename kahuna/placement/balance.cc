// Moves replicas from full members to empty ones, and away from members that share too many.
#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

// A member may hold so much of the mean, and of any other member's load.
constexpr uint64_t kOfMeanPercent = 110, kOfOtherPercent = 115;
// Two members may share 1.5 times the mean number of partitions, or so many.
constexpr int64_t kSharedFloor = 4;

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
    if (!waits_ && !coarse_) scatter();
  }

 private:
  uint64_t load(const Member* member) const { return draft_.load(member->id); }

  bool is_uneven(uint64_t more, uint64_t less) const {
    return more * 100 > less * kOfOtherPercent ||
           (more * 100 > mean_ * kOfMeanPercent && less < mean_);
  }

  void sort_members() {
    std::ranges::stable_sort(members_, {}, [this](const Member* each) { return load(each); });
  }

  bool move_one() {
    sort_members();
    for (auto from = members_.rbegin(); from != members_.rend(); ++from) {
      for (const Member* to : members_) {
        if (!is_uneven(load(*from), load(to))) break;
        if (!is_open(*to)) continue;
        if (const Partition* best = choose(**from, *to))
          return move(*best, **from, *to,
                      "they held " + share(**from) + " and " + share(*to) + " of the mean");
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
    // Among partitions of a similar size, the one whose move scatters the replicas most.
    const auto rank = [&](const Partition* each) {
      return std::pair(gap_after(each) / draft_.mean_weight(), -scatter_gain(*each, from, to));
    };
    const Partition* best = nullptr;
    for (const Partition* each : movable_[from.id]) {
      if (!may_move(*each, from, to)) continue;
      // The margin keeps an error in the estimate of bytes from undoing the move.
      if (draft_.weight(*each) * 4 > gap * 3) {
        if (may_split(*each) && (!coarse_ || each->bytes > coarse_->bytes)) coarse_ = each;
      } else if (each->just_moved || !draft_.is_free(*each) || !draft_.may_copy(*each, to.id)) {
        waits_ = true;
      } else if (!best || rank(each) < rank(best)) {
        best = each;
      }
    }
    return best;
  }

  bool may_move(const Partition& partition, const Member& from, const Member& to) const {
    return !has(partition.wanted, to.id) && partition.leader && !partition.overdue &&
           (from.zone == to.zone ||
            draft_.zone_mates(to, partition.wanted) <= draft_.zone_mates(from, partition.wanted));
  }

  // Positive if the move lowers the sum of PL6.
  int64_t scatter_gain(const Partition& partition, const Member& from, const Member& to) const {
    return draft_.overlap(from.id, partition.wanted) - draft_.overlap(to.id, partition.wanted) +
           draft_.shared(from.id, to.id) - int64_t(partition.wanted.size() - 1);
  }

  // Both halves of a split stay on the same members, so a cluster that grows evenly needs this.
  void scatter() {
    const int64_t shared_max = std::max(kSharedFloor, 3 * draft_.mean_shared() / 2);
    for (const Member* from : std::vector(members_.rbegin(), members_.rend())) {
      const auto is_too_close = [&](NodeId peer) {
        return draft_.shared(from->id, peer) > shared_max;
      };
      for (const Partition* each : movable_[from->id]) {
        if (each->just_moved || std::ranges::none_of(each->wanted, is_too_close)) continue;
        const Member* to = draft_.is_free(*each) ? scatter_target(*each, *from) : nullptr;
        if (!to) continue;
        if (!move(*each, *from, *to, from->name + " shared too many partitions with one member"))
          return;
        sort_members();
        break;
      }
    }
  }

  const Member* scatter_target(const Partition& partition, const Member& from) const {
    const uint64_t weight = draft_.weight(partition);
    const uint64_t least = std::min(load(members_.front()), load(&from) - weight);
    for (const Member* to : members_) {
      if (is_uneven(std::max(load(members_.back()), load(to) + weight), least)) break;
      if (is_open(*to) && may_move(partition, from, *to) && draft_.may_copy(partition, to->id) &&
          2 * scatter_gain(partition, from, *to) >= draft_.overlap(from.id, partition.wanted))
        return to;
    }
    return nullptr;
  }

  // The halves must be too large to be merged again.
  bool may_split(const Partition& partition) const {
    const Policy& policy = draft_.policy;
    return policy.split_bytes > 0 && !partition.refuses && draft_.is_free(partition) &&
           partition.bytes > std::max({policy.little_bytes / 8, 8 * policy.merge_bytes,
                                       draft_.weight(partition) / 2});
  }

  std::string share(const Member& member) const {
    return std::to_string(load(&member) * 100 / std::max<uint64_t>(mean_, 1)) + "%";
  }

  bool move(const Partition& partition, const Member& from, const Member& to,
            const std::string& cause) {
    Nodes nodes = partition.wanted;
    std::ranges::replace(nodes, from.id, to.id);
    std::ranges::sort(nodes);
    return draft_.place(partition, nodes,
                        "moved from " + from.name + " to " + to.name + ": " + cause);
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
