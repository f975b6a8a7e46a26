// The ephemeral store of a partition holds keys and locks in the leader's memory. It runs the ordinary state machine
// (partition/state/state_machine.h) without log and disk. It lives on the partition's loop, and ends with the leader's
// term.
//
//   EPH1 a request is served after leadership was confirmed, like a read;
//   EPH2 the partition counts its lost stores, and each new store starts with revisions above all earlier ones;
//   EPH3 the stores of one loop share a memory limit (memory.h). The least recently used keys are evicted first. A held
//        lock is never evicted: new keys are refused instead;
//   EPH4 a leader that hands its partition over stops serving the store, and logs it (parts_writer.h). The successor
//        takes over the held locks and the most recently used keys. Both work in short steps;
//   EPH5 a forgotten name continues above its last revision. A new name starts at 0 while the table of forgotten
//        names is complete (partition/indexes/forgotten_names.h), and otherwise above all of them. A lost store or full
//        memory discards the table;
//   EPH6 an intent (../transactions/ephemeral_commit.h) counts against the memory. Neither it nor its key is evicted,
//        and the successor takes both over;
//   EPH7 the replies are lost with a store. So its successor refuses every operation from before the loss: a late copy
//        of an acknowledged delete would otherwise remove a newer value. A client that still waits takes a new id.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/node/api/reading.h"
#include "kahuna/node/ephemeral/memory.h"
#include "kahuna/node/ephemeral/parts_reader.h"
#include "kahuna/node/ephemeral/parts_writer.h"
#include "kahuna/node/expiry/expiry.h"
#include "kahuna/partition/indexes/forgotten_names.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Ephemeral {
 public:
  // `level` is the cluster's. `losses` counts the partition's earlier stores. The partition's `downtime_ms` does not
  // change while the store lives. `parts` are those of the former leader, and are joined. `log_time` is the leader's
  // clock. `ended` gets the names of expired locks. All outlive it.
  Ephemeral(Host& host, EphemeralMemory& memory, const partition::Descriptor& descriptor,
            SemanticLevel level, uint64_t losses, uint64_t downtime_ms,
            std::optional<PartsReader> parts, std::function<LogTime()> log_time,
            std::function<void(std::string)> ended);
  ~Ephemeral() { close(); }
  Ephemeral(const Ephemeral&) = delete;

  // One step of taking over. True: the store is open, and the other functions may be called.
  bool load();
  // One step of freeing the memory, after which the store serves no more. True: little is left.
  bool free_some();

  // For a store that begins empty after a loss (EPH7). `known` is the highest watermark of its node.
  void refuse_earlier_operations(Watermark known);
  Result<ReadAnswer> serve(const ReadRequest& request);
  void set_level(SemanticLevel level) { level_ = level; }
  void set_token_floor(Revision floor) { state_.share_token_floor(floor); }
  Timestamp last_version() const { return state_.last_version(); }
  // No later write draws a lower version.
  void observe(Timestamp version);
  bool empty() const { return uses_.empty() && !has_intents(); }
  bool has_intents() const { return intent_bytes_ > 0; }
  size_t bytes() const { return uses_.bytes() + intent_bytes_; }  // as EphemeralMemory counts them
  size_t held_locks() const { return uses_.held_locks().size(); }
  size_t reply_bytes() const;  // of the stored replies, which evict no key
  // One txn::Intent of each transaction whose intents are older than `age`; `count` at most.
  std::vector<std::string> old_intents(Duration age, size_t count) const;

  // Pauses expiry. No request may be served until resume(), which ends the use of the writer.
  PartsWriter hand_over(PartsLimits limits);
  void resume() { arm(); }

 private:
  void load_rows();
  void close();
  Result<partition::Reply> apply(const partition::Command& command);
  Result<> make_room(const partition::Command* command);
  Result<ReadAnswer> with_cause(Result<ReadAnswer> answer, const OperationId& id) const;
  Result<ReadAnswer> write(const partition::Command& command);
  Result<ReadAnswer> run(const ScriptTurn& script);
  void evict(const std::vector<std::string>& positions);
  bool has_due_keys();
  bool expire(const partition::Command& command);
  void expire_for(const ReadRequest& request);
  void arm();
  void save();
  void note_changes();

  Host& host_;
  EphemeralMemory& memory_;
  partition::Descriptor descriptor_;  // with the id of the partition that created the store
  SemanticLevel level_;               // the cluster's
  const uint64_t losses_, downtime_ms_;
  std::optional<PartsReader> parts_;  // until its rows are in the engine
  bool has_names_ = false;            // they had a table of forgotten names
  std::unique_ptr<engine::Engine> engine_;
  partition::ForgottenNames forgotten_;
  size_t forgotten_bytes_ = 0;  // at the last call of EphemeralMemory::account()
  size_t intent_bytes_ = 0;     // likewise, of account_intents()
  partition::StateMachine state_;
  Expiry expiry_;
  const std::function<LogTime()> log_time_;
  const std::function<void(std::string)> ended_;
  Index last_;
  Watermark lost_below_;  // only a lost store can have executed an operation that was born below it
  Timer timer_{*host_.clock};
  KeyUses uses_;
};

}  // namespace kahuna::node
