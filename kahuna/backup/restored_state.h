// Turns pages of records into the rows of a new cluster's store. It touches no file, so the simulator uses it too.
//
//   NC3 the logs begin above the founding index, so no replica takes an empty state for a start;
//   NC4 records keep their versions. The timeline continues above them and the restore's time;
//   NC5 fencing tokens and keyspace revisions continue at that time's floors
//      (partition/format/restored.h);
//   NC6 a reset of the clock lowers all later versions to the restore's time. It lowers no token and
//       no revision: those above their floor rise with the time, as the floor does;
//   NC7 the schedule of backups is paused, so that a trial writes nothing to the old cluster's target;
//   NC8 keys lose the backup's age, and then the time until the new cluster's start. Locks and leases
//       keep the time that they had left.
#pragma once

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/partition/state/dump.h"
#include "runtime/host.h"

namespace kahuna::backup {

inline constexpr uint64_t kSkippedNumbersMax = 1'000'000'000'000;

struct Target {
  std::string directory;
  // 1 to 9. A single founder gets the directory itself, and several get one each inside it.
  std::vector<std::pair<std::string, Address>> founders = {};
  size_t partitions = 16;
  uint64_t skipped_tokens = 0;  // the next fencing token of every lock rises by at least so much
  // Of every sequence that does not cycle. None: they wait (SQ3 of partition/format/sequence.h).
  std::optional<uint64_t> skipped_numbers = {};
  bool resets_clock = false;  // NC6
  bool keeps_ttls = false;    // keys too keep the time that they had left

  std::string directory_of(const std::string& name) const {
    return founders.size() == 1 ? directory : directory + "/" + name;
  }
};

struct Founded {
  ClusterId cluster = {};
  Timestamp at = {};
  uint64_t records = 0;
  uint64_t expired_keys = 0;  // NC8; they are among the records
  bool has_users = false;
  std::optional<size_t> replicas = {};  // the old cluster's factor; older backups lack it
  node::BackupSchedule schedule = {};   // NC7
  bool is_clock_behind = false;         // this machine's clock is behind `at`: NC5 may fail
  Timestamp reset_to = {};              // 0: the timeline continues above `at`
  // Sequences that wait for their next number, and those that Target::skipped_numbers has used up.
  std::vector<std::string> repeating_sequences = {}, exhausted_sequences = {};
};

// When a page was read.
struct PageTime {
  int64_t late_ms = 0;                  // after the restored moment
  std::optional<int64_t> wall_ms = {};  // since 1970; none: unknown
};

class RestoredState {
 public:
  // `host` gives the cluster's id and the time of the restore.
  RestoredState(Target target, Host& host);

  // Adds to `batch` some records of a page.
  Result<> add(const partition::DumpPage& page, const partition::DumpPage::Records& records,
               PageTime read, engine::WriteBatch& batch);
  // Adds the last rows. No record is newer than `at`.
  const Founded& finish(Timestamp at, engine::WriteBatch& batch);
  // Without members.
  node::Founding founding() const;

 private:
  // The record's value in the new cluster; nullopt: unchanged.
  Result<std::optional<std::string>> moved_ahead(std::string_view position,
                                                 const partition::RecordRow& record);
  std::optional<std::string> skip_numbers(std::string_view name, std::string_view value);
  Revision next_token(Revision in_backup) const;
  uint64_t next_ephemeral_token(Timestamp at) const;
  bool is_reset(Timestamp version) const { return target_.resets_clock && version > now_; }
  // The earliest true time of a version. One from the future may be of any age.
  Timestamp earliest(Timestamp version) const { return is_reset(version) ? Timestamp() : version; }

  const Target target_;
  int64_t wall_ms_ = 0;        // when the restore began
  Timestamp now_;              // no clock of the old cluster was ahead of it when the restore began
  partition::StateRow state_;  // of every partition
  Founded founded_;
};

}  // namespace kahuna::backup
