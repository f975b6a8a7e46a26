// Writes the data directories of a new cluster from pages of records. All calls block.
//
//   N1 the cluster and its nodes have new ids, so no node of the earlier cluster is let in;
//   N2 a directory gets its identity last. Until then it holds "unfinished-restore", and a server refuses it;
//   N3 the logs begin above the founding's index, so no replica takes an empty state for their start;
//   N4 records keep their versions, and the timeline goes on above them and above the time of the restore;
//   N5 fencing tokens and the revisions of keyspaces go on at the floors of that time (partition/restored.h).
#pragma once

#include "kahuna/backup/archive.h"
#include "runtime/host.h"

namespace kahuna::backup {

class Place;

struct Target {
  std::string directory;
  // 1 to 9. A single founder gets the directory itself, and several get one each inside it.
  std::vector<std::pair<std::string, Address>> founders = {};
  size_t partitions = 16;
  uint64_t skipped_tokens = 0;   // the next fencing token of every lock rises by at least so much
  uint64_t skipped_numbers = 0;  // of every sequence that does not cycle

  std::string home_of(const std::string& name) const {
    return founders.size() == 1 ? directory : directory + "/" + name;
  }
};

struct Founded {
  ClusterId cluster = {};
  Timestamp at = {};
  uint64_t records = 0;
  bool has_users = false;
  bool is_clock_behind = false;  // of this machine, behind `at`: N5 may not hold
  // Sequences that may give out numbers again, and those that Target::skipped_numbers has used up.
  std::vector<std::string> repeating_sequences = {}, exhausted_sequences = {};
};

class NewCluster {
 public:
  explicit NewCluster(Target target);
  ~NewCluster();

  // kInUse: a directory is not empty.
  Result<> begin();
  // A directory for the caller's own files. It goes with this object.
  std::string scratch() const { return staging(0) + "/scratch"; }
  Result<bool> has(std::string_view position);
  // Adds some records of a page that was read `late_ms` after the restored moment.
  Result<> add(const partition::DumpPage& page, const partition::DumpPage::Records& records,
               int64_t late_ms);
  // No record is newer than `at`.
  Result<Founded> finish(Timestamp at);

 private:
  std::string staging(size_t founder) const;
  // The record's value in the new cluster; nullopt: it stays.
  Result<std::optional<std::string>> moved_ahead(std::string_view position,
                                                 const partition::RecordRow& record);
  std::optional<std::string> skip_numbers(std::string_view name, std::string_view value);
  Revision next_token(Revision in_backup) const;
  Result<> write_states();
  Result<> write_identities();

  const Target target_;
  OpenFile lock_;
  bool has_begun_ = false;
  Timestamp now_;  // no clock of the old cluster was ahead of it when the restore began
  std::unique_ptr<Place> store_;
  partition::StateRow state_;  // of every partition
  Founded founded_;
};

}  // namespace kahuna::backup
