// The replicas of a stopped node, with their whole logs applied to its engine. Entries beyond the
// known commit index count too, since their leader may have acknowledged them.
#pragma once

#include <deque>
#include <functional>
#include <set>

#include "kahuna/backup/recovery/traces.h"
#include "kahuna/journal/journal.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::backup {

class SurvivingStore {
 public:
  using Write = std::function<Result<>(const engine::WriteBatch&)>;

  struct Replica {
    // Whether the state has the intent or the version of a transaction that has committed.
    bool has_write(const Trace& trace, const std::string& position) const;

    partition::StateMachine state;
    SurvivingStore* store;
    // The state had this version before the replay. A later one may stem from a deposed leader.
    Timestamp stored_version = {};
    // The intents that the state has had since then.
    std::set<std::pair<partition::TransactionName, std::string>> intents = {};
  };

  // The engine outlives it. `write` writes to that engine. `limits` are those of the old nodes, since
  // some of them decide how an entry applies. Only the simulator varies these.
  SurvivingStore(engine::Engine& engine, Write write, partition::Limits limits = {})
      : engine_(engine), write_(std::move(write)), limits_(std::move(limits)) {}
  SurvivingStore(const SurvivingStore&) = delete;
  SurvivingStore& operator=(const SurvivingStore&) = delete;

  // `partitions` is their number at the cluster's founding. The open transactions go to `traces`.
  Result<> replay(size_t partitions, const journal::RecoveredGroups& logs, Traces& traces);

  std::deque<Replica>& replicas() { return replicas_; }
  // The highest version of all replicas, which shows when the node last received a write.
  Timestamp newest() const { return newest_; }
  size_t damaged_logs() const { return damaged_logs_; }
  engine::Engine& engine() { return engine_; }
  Result<> write(const engine::WriteBatch& batch) { return write_(batch); }

 private:
  Result<std::vector<partition::Descriptor>> stored_partitions(size_t partitions);
  Result<> replay(const partition::Descriptor& descriptor, const journal::RecoveredGroups& logs,
                  Traces& traces);
  Result<> save(partition::StateMachine& state);

  engine::Engine& engine_;
  const Write write_;
  const partition::Limits limits_;
  std::deque<Replica> replicas_;
  Timestamp newest_;
  size_t damaged_logs_ = 0;
};

}  // namespace kahuna::backup
