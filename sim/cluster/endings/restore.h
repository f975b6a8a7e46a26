// The fault `restore`. A chain of backups is taken while faults strike, with puts and deletions between
// them. When all other checks of the run have passed, the cluster is destroyed and restored from that
// chain on the same addresses, to its end or to a moment between its last two backups. Checked:
//
//   - the backups that the retention has left are whole;
//   - the chain has the same live records as a full backup at that moment;
//   - keys have the values that reads of the old cluster showed at the backup's timestamp;
//   - no fencing token, skipped number or revision of a keyspace is given out again, also by a second restore;
//   - a sequence that has skipped nothing refuses until its next number is set;
//   - a reset takes the cluster's clock back to that of its machines;
//   - clients and watch tokens of the old cluster get an error.
//
// The workloads do not run on the restored cluster, since their checkers know of no restore.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/backup/restore.h"
#include "kahuna/client/keys.h"
#include "kahuna/partition/state/dump.h"
#include "sim/cluster/endings/operator_machine.h"

namespace kahuna::sim {

using BackupPages = std::vector<partition::DumpPage>;

// A chain of backups, and the expected state after its restore.
struct TakenBackup {
  Timestamp at;
  backup::Source source;
  BackupPages full;  // at the same timestamp
  std::map<std::string, std::optional<client::Value>> values;
  uint64_t skipped_numbers = 0;  // more than all clusters since the backup have given out
  bool sequences_wait = false;   // they skip nothing, and the operator sets their next numbers
  bool resets_clock = false;
};

// Writes the directories of a new cluster on these machines, on which no process runs (restore_store.cc).
Result<> write_restored_stores(World& world, Cluster& cluster, const std::vector<size_t>& founders,
                               const TakenBackup& backup);

class Restore {
 public:
  // Adds the operator's machine to the world. All three outlive this object.
  Restore(World& world, Cluster& cluster, WorkloadState& workload);
  ~Restore();
  Restore(const Restore&) = delete;
  Restore& operator=(const Restore&) = delete;

  // The backup is tried until it succeeds. False: one has begun before, or members are too old for it.
  bool begin_backup();
  // `core`: healed nodes that serve all partitions. Does nothing without begin_backup().
  std::optional<Violation> run(std::vector<size_t> core);

 private:
  class Operator;

  bool has_right_clock(size_t node);
  Result<> restore_and_check(const std::vector<size_t>& founders);

  World& world_;
  Cluster& cluster_;
  WorkloadState& workload_;
  OperatorMachine machine_;
  std::unique_ptr<Operator> operator_;
};

}  // namespace kahuna::sim
