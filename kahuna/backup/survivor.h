// The replicas of a stopped node, with their whole logs applied to a copy of its engine. Entries beyond
// the known commit index count too, since their leader may have acknowledged them. All calls block.
#pragma once

#include <deque>

#include "kahuna/backup/place.h"
#include "kahuna/node/cluster/journals.h"

namespace kahuna::backup {

class Survivor {
 public:
  struct Replica {
    partition::StateMachine state;
    Place* store;
  };

  // Locks the directory. kInUse: its server runs.
  Result<> open(const std::string& directory, const std::string& scratch);
  ClusterId cluster() const { return directory_->identity().founding()->cluster; }
  std::deque<Replica>& replicas() { return replicas_; }
  size_t damaged_logs() const { return damaged_logs_; }
  // Closes the copy, and ends replicas().
  void close_store();
  // No server starts on the directory afterwards. open() still reads it.
  Result<> retire();

 private:
  Result<std::vector<partition::Descriptor>> stored_partitions();
  Result<> replay(const partition::Descriptor& descriptor);
  Result<> save(partition::StateMachine& state);

  std::unique_ptr<Place> directory_, store_;
  node::RecoveredGroups logs_;
  std::deque<Replica> replicas_;
  size_t damaged_logs_ = 0;
};

}  // namespace kahuna::backup
