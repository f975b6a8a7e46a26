// Holds the lock tables of transactions (txn/lock_table.h) and their waiters, for the partitions that this node
// leads. A table starts empty after a change of leader, and in the child of a split. Lives on the partition's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/api/request.h"
#include "kahuna/txn/lock_table.h"
#include "runtime/callback.h"
#include "runtime/timer.h"

namespace kahuna::node {

class TxnLocks {
 public:
  static constexpr Duration kWriteWaits = Duration::seconds(10);
  static constexpr Duration kLasts = Duration::seconds(15), kLastsMax = Duration::seconds(300);
  using Done = Callback<void(Response&&)>;

  // `owner_of`: the partition of a position; `leads`: whether it is led here.
  TxnLocks(Host& host, std::function<PartitionId(std::string_view position)> owner_of,
           std::function<bool(PartitionId)> leads)
      : host_(host), owner_of_(std::move(owner_of)), leads_(std::move(leads)) {}

  // Serves `txn-lock` and `txn-unlock`. A waiting request is answered when the lock is granted, or at its timeout.
  void serve(Request&& request, Done done);
  bool has_any(PartitionId partition) const { return tables_.contains(partition); }
  // Whether the command may be proposed now. A commit that passes releases its transaction's locks in the partition.
  bool passes(PartitionId partition, const partition::Command& command);
  // For a command that does not pass: `resume` runs when it should be retried. False: too many wait already.
  bool await(PartitionId partition, const partition::Command& command, Callback<void()> resume);
  // Ends the locks and waits at positions that have another leader or another partition now.
  void leader_changed();

  // The locks of ephemeral keys lie in the same partitions, at positions that no persistent key has.
  static std::string ephemeral_position(std::string position);
  // For passes(): a write of the ephemeral key, and those of a transaction over ephemeral keys.
  static partition::Command ephemeral_write(std::string_view key);
  static std::vector<partition::Command> ephemeral_writes(const partition::Command& commit);
  size_t tables() const { return tables_.size(); }
  size_t waiters() const { return waiters_.size(); }

 private:
  struct Waiter {
    PartitionId partition;
    std::string position;
    Done done;                // of a lock
    Callback<void()> resume;  // of a write
    Time until;
    uint64_t session = 0;
  };
  void changed(PartitionId partition);
  void resolve_all();
  void answer(uint64_t number, Response&& response);
  void arm();
  void on_timer();

  Host& host_;
  const std::function<PartitionId(std::string_view)> owner_of_;
  const std::function<bool(PartitionId)> leads_;
  std::map<PartitionId, txn::LockTable> tables_;  // none is empty
  std::map<uint64_t, Waiter> waiters_;
  uint64_t next_ = 1;
  Timer timer_{*host_.clock};
  Lifetime lifetime_;
};

}  // namespace kahuna::node
