// The events that replicas publish, and their subscribers on one loop.
//
// LeaderChanged goes to every loop, the four events of leaders stay on their loop, and all others go to the main loop.
// An event of the same loop reaches its subscribers at once, while its replica is on the stack. An event of
// another loop arrives with that loop's next batch. Subscribers run in the order of subscription.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "kahuna/node/api/disk_health.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::node {

// The term in which a replica follows a leader; 0: it follows none. The replica's loop stores it before any message of a
// later term leaves. So every loop may read it, and confirm a forwarded read with it.
using FollowedTerm = std::atomic<uint64_t>;

struct LeaderChanged {
  PartitionId partition;
  NodeId leader;  // none: no leader is known
  ReplicaId self = {};
  std::shared_ptr<const FollowedTerm> followed_term = {};
};
struct MetaServing {};  // this node has begun to lead meta, and may read and write it
struct MetaApplied {};  // this node's replica of meta has applied entries, or a snapshot
struct MapRecordWritten {
  std::string key;  // in meta; empty: a snapshot has replaced all records
};

// Leaders publish these four.
struct CollectionWritten {
  std::string key;  // its value is a collection now
};
struct LeaseExpired {
  std::string lease;
};
struct LockExpired {
  std::string lock;
  bool ephemeral = false;
};
struct AbandonedTransaction {
  std::string intent;  // a txn::Intent; without a key, it stands for the transaction's record
};

struct RangeChanged {
  partition::Descriptor descriptor;
};
// The engine has the state of a split's child.
struct SplitSaved {
  partition::RangeChange split;
  bool campaigns = false;  // the parent is led here
  PartitionId parent = {};
};
// A frozen partition is led here. The event repeats until the merge ends.
struct PartitionFrozen {
  partition::Descriptor descriptor;
};
// A replica here blocks the range of another one, and its partition was merged away.
struct PartitionAbsorbed {
  PartitionId partition;
};
struct ShapeChanged {};  // a leader here is new, or has applied another range or other members

// A replica has applied a request for its hash (replica/replica_hasher.h).
struct ReplicaHashed {
  enum class Stage : uint8_t { kBegun, kDone, kSkipped };
  PartitionId partition;
  Index index;
  Stage stage = Stage::kBegun;
  uint64_t hash = 0;
};

// The pause after each write of this loop's bulk loads (replica/memory_policy.h).
struct WritesSlowed {
  Duration interval;
  uint32_t percent_of_work = 0;  // is added; admission/demand.h estimates the work
  friend bool operator==(const WritesSlowed&, const WritesSlowed&) = default;
};

// Whether the process is near its limit of memory (replica/memory_policy.h).
struct MemoryShort {
  bool is_short;
};

// The node must stop.
struct StorageFailed {
  Error reason;
  bool is_engine_damaged = false;
};
// Of one loop (replica/disk/stall_detector.h).
struct DiskStalled {
  DiskStall::Level before = DiskStall::Level::kNone;
  DiskStall stall;
};
// These four carry a sentence for the node's log.
struct DiskFull {
  std::string why;  // empty: the disk has room again
};
struct DamageNotice {
  std::string text;
};
struct SlowDiskNotice {
  std::string text;
};
struct EphemeralLoss {
  std::string text;
};

// A note from a leader to its successor (replica/state/hand_over_notes.h).
struct HandOverNote {
  std::string subject;
  std::string body;  // not empty
};

using ReplicaEvent =
    std::variant<LeaderChanged, MetaServing, MetaApplied, MapRecordWritten, LeaseExpired,
                 LockExpired, AbandonedTransaction, CollectionWritten, RangeChanged, SplitSaved,
                 PartitionFrozen, PartitionAbsorbed, ShapeChanged, StorageFailed, DiskFull,
                 DiskStalled, DamageNotice, SlowDiskNotice, WritesSlowed, MemoryShort,
                 ReplicaHashed, EphemeralLoss>;

class ReplicaEvents {
 public:
  // Subscribe before the replicas start. `call` takes a const Event&.
  template <class Event, class Call>
  void subscribe(Call call) {
    subscribers_[index_of<Event>()].push_back(
        [call](const ReplicaEvent& event) { call(std::get<Event>(event)); });
  }
  void publish(const ReplicaEvent& event) const {
    for (const auto& subscriber : subscribers_[event.index()]) subscriber(event);
  }

 private:
  template <class Event, size_t kIndex = 0>
  static constexpr size_t index_of() {
    if constexpr (std::is_same_v<Event, std::variant_alternative_t<kIndex, ReplicaEvent>>)
      return kIndex;
    else
      return index_of<Event, kIndex + 1>();
  }

  using Subscribers = std::vector<std::function<void(const ReplicaEvent&)>>;
  std::array<Subscribers, std::variant_size_v<ReplicaEvent>> subscribers_;
};

}  // namespace kahuna::node
