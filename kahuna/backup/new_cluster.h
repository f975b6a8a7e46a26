// Writes the data directories of a new cluster from pages of records. All calls block.
//
//   NC1 the cluster and its nodes have new ids, so no node of the earlier cluster is admitted;
//   NC2 a directory gets its identity last. Until then servers refuse it for "unfinished-restore".
#pragma once

#include "kahuna/backup/archive.h"
#include "kahuna/backup/restored_state.h"

namespace kahuna::backup {

class Place;

class NewCluster {
 public:
  explicit NewCluster(Target target);
  ~NewCluster();

  // kInUse: a directory is not empty.
  Result<> begin();
  // A directory for the caller's own files. It is removed with this object.
  std::string scratch() const { return staging(0) + "/scratch"; }
  Result<bool> has(std::string_view position);
  // Adds some records of a page.
  Result<> add(const partition::DumpPage& page, const partition::DumpPage::Records& records,
               PageTime read);
  // No record is newer than `at`.
  Result<Founded> finish(Timestamp at);

 private:
  std::string staging(size_t founder) const;
  Result<> write_identities();

  const Target target_;
  OpenFile lock_;
  bool has_begun_ = false;
  std::unique_ptr<Place> store_;
  std::optional<RestoredState> state_;  // since begin()
};

}  // namespace kahuna::backup
