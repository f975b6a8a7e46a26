// The ledger makes the placer's writes to meta: the records of the partition map (partition_map.h), and the placement
// settings of operators (Orders). It lives on the main loop, for one term of meta's leader.
//
//   __kahuna:placement   the Orders (schemas/placement.fbs); until the record exists, the founding supplies them
//
//   LDG1 every write names the revision that it replaces, and a key has at most one write in flight;
//   LDG2 the recorded descriptors leave no gap: a child is recorded before its narrowed parent. Otherwise a starting
//        node would take an absorbed initial partition in the gap for alive.
#pragma once

#include <set>

#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/placement/policy.h"
#include "runtime/timer.h"

namespace kahuna::node {

// A choice of an operator, which the planner leaves alone for a time.
enum class Pin : uint8_t { kStart = 0, kReplicas = 1, kLeader = 2 };

struct Orders {
  static constexpr size_t kPinsMax = 1024;  // beyond it the pin that would end first goes

  size_t factor = 0;           // 0: all members
  PartitionId next_partition;  // the first unallocated id
  std::set<NodeId> drained = {};
  std::map<std::pair<PartitionId, Pin>, WallTime> pins = {};  // with their expiry
  placement::Leaders leaders = {};
  Revision revision = {};  // of the record

  bool is_stored() const { return revision != Revision(); }
  size_t factor_of(const MapRecord& record) const {
    return record.factor < 0 ? factor : size_t(record.factor);
  }
  bool is_pinned(PartitionId partition, Pin pin, WallTime now) const;
  void pin(PartitionId partition, Pin pin, WallTime now, Duration lasts);
};
Result<Orders> read_orders(Meta& meta, const Founding& founding, const placement::Policy& policy);

// Whether a reported descriptor is recorded now, after its child (LDG2), or never.
enum class Recording : uint8_t { kNow, kLater, kNever };
Recording when_to_record(const partition::Map& recorded, const partition::Descriptor& reported);

class Ledger {
 public:
  static constexpr size_t kWritesMax = 128;  // in flight

  // `client` is for operation ids. `deliver` gets the completion of each proposed write, and runs it later.
  Ledger(Meta& meta, uint64_t client, std::function<void(Callback<void()>)> deliver)
      : meta_(meta), client_(client), deliver_(std::move(deliver)) {}

  // A write may be dropped, so callers read meta again later. `written` runs only if this write has taken effect.
  void write(const MapRecord& record, Callback<void()> written = {});
  void write(const Orders& orders, Callback<void()> written = {});
  // Deletes the records of absorbed partitions. True: there are none.
  bool sweep(const partition::Map& recorded);
  bool is_writing() const { return !writing_.empty(); }

 private:
  void propose(partition::Command command, Revision replaced, Callback<void()> written);

  Meta& meta_;
  const uint64_t client_;
  const std::function<void(Callback<void()>)> deliver_;
  uint64_t sequence_ = 0;
  Watermark stamp_;  // the highest in a reply
  std::set<std::string> writing_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
