// Transactions over several partitions for pipelines: one at a time on this node. Commands that come meanwhile go into
// the next one, so they are not in each other's way, and many share its cost.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/cluster.h"
#include "kahuna/gateway/redis/entry.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

using Entries = std::vector<CountedPtr<Entry>>;

class GroupCommit {
 public:
  explicit GroupCommit(Cluster& cluster) : cluster_(cluster) {}

  // Carries out all of them at one moment, and answers them. False: nothing was done, since others were faster, it was too
  // much, or the lane is held up.
  bool execute(Suspend s, const Entries& entries);

 private:
  struct Group {
    explicit Group(const Entries& its_entries) : entries(its_entries) {}
    const Entries& entries;  // of a fiber that waits
    Notify changed;
    bool is_taken = false;  // its transaction is under way
    std::optional<bool> is_done;
  };
  using Groups = std::vector<std::shared_ptr<Group>>;
  // Carries out those that wait, for all of them.
  void lead(Suspend s);
  Groups take();
  bool run(Suspend s, const Groups& groups);

  Cluster& cluster_;
  std::deque<std::shared_ptr<Group>> waiting_;
  bool is_busy_ = false;
};

}  // namespace kahuna::gateway::redis
