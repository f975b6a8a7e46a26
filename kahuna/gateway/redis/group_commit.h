// Runs the multi-partition transactions of pipelines, one at a time on this node. Commands that
// arrive meanwhile share the next transaction, so they do not conflict and they share its cost.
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
  explicit GroupCommit(ServerContext& context) : context_(context) {}

  // Executes all entries atomically, and replies to them. False: nothing was done, because of
  // conflicts, their size, or too long a wait.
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
  // Runs one transaction for the waiting groups.
  void lead(Suspend s);
  Groups take();
  bool run(Suspend s, const Groups& groups);

  ServerContext& context_;
  std::deque<std::shared_ptr<Group>> waiting_;
  bool is_busy_ = false;
};

}  // namespace kahuna::gateway::redis
