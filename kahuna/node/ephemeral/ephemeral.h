// The ephemeral store of a partition holds keys and locks in the leader's memory. It runs the ordinary state machine
// (partition/state/state_machine.h) without log and disk. It lives on the partition's loop, and ends with the leader's
// term.
//
//   EPH1 a request is served after leadership was confirmed, like a read;
//   EPH2 the partition counts its lost stores, and each new store starts with revisions above all earlier ones;
//   EPH3 the stores of one loop share a memory limit. The least recently used keys are evicted first. A held lock is
//        never evicted: new keys are refused instead;
//   EPH4 a leader that hands its partition over logs the store and stops serving it. The successor takes over the
//        held locks and the most recently used keys;
//   EPH5 a forgotten name continues above its last revision. A new name starts at 0 while the table of forgotten
//        names is complete (partition/indexes/forgotten_names.h), and otherwise above all of them. A lost store or full
//        memory discards the table;
//   EPH6 an intent (../transactions/ephemeral_commit.h) counts against the memory. Neither it nor its key is evicted,
//        and the successor takes both over.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/node/api/reading.h"
#include "kahuna/node/expiry/expiry.h"
#include "kahuna/partition/indexes/forgotten_names.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Ephemeral;

// The keys and locks of one loop's ephemeral stores, the most recently used first.
class EphemeralMemory {
 public:
  // The stores cache their heads in `heads`, if it is given.
  explicit EphemeralMemory(size_t bytes_max, std::shared_ptr<partition::HeadPool> heads = {})
      : heads(std::move(heads)), bytes_max_(bytes_max) {}

  const std::shared_ptr<partition::HeadPool> heads;

  struct Use {
    Ephemeral* owner;
    std::string position;
    size_t bytes;
  };
  using Uses = std::list<Use>;

  Uses::iterator add(Ephemeral& owner, std::string_view position, size_t bytes);
  void use(Uses::iterator it) { uses_.splice(uses_.begin(), uses_, it); }
  void resize(Uses::iterator it, size_t bytes);
  void remove(Uses::iterator it);
  // Counts the present size of a table of forgotten names. make_room() may discard the table.
  void account(partition::ForgottenNames& names);

  // The intents of one store have changed their size.
  void account_intents(size_t before, size_t now);

  void set_limit(size_t bytes_max) { bytes_max_ = bytes_max; }
  // New keys find no room while only held locks and intents are here.
  bool is_full() const { return bytes_ > bytes_max_; }
  // Evicts the least recently used keys until the memory is not full. False: nothing is left to evict.
  bool make_room();
  const Uses& uses() const { return uses_; }
  size_t bytes() const { return bytes_; }
  uint64_t dropped() const { return dropped_; }

 private:
  struct Table {
    partition::ForgottenNames* names;
    size_t bytes;
  };
  void discard_tables();

  size_t bytes_max_;
  Uses uses_;
  std::vector<Table> tables_;  // those that take memory
  size_t bytes_ = 0;
  uint64_t dropped_ = 0;     // keys, since the start
  bool only_locks_ = false;  // as make_room() found; reset by any change
};

class Ephemeral {
 public:
  static constexpr size_t kUnsavedMax = 2'000;
  static constexpr uint32_t kRevisions = 4;  // kept of each key

  static constexpr size_t kHandOverBytesMax = size_t{16} << 20;

  // `level` is the cluster's. `losses` counts the partition's earlier stores. `log_time` is the leader's clock.
  // `ended` gets the names of expired locks. All outlive it.
  Ephemeral(Host& host, EphemeralMemory& memory, const partition::Descriptor& descriptor,
            SemanticLevel level, uint64_t losses, const std::vector<std::string>& parts,
            std::function<LogTime()> log_time, std::function<void(std::string)> ended);
  ~Ephemeral();
  Ephemeral(const Ephemeral&) = delete;

  Result<ReadAnswer> serve(const ReadRequest& request);
  void set_level(SemanticLevel level) { level_ = level; }
  Timestamp last_version() const { return state_.last_version(); }
  // No later write draws a lower version.
  void observe(Timestamp version);
  bool empty() const { return uses_.empty() && !has_intents(); }
  bool has_intents() const { return intent_bytes_ > 0; }
  size_t bytes() const { return key_bytes_ + intent_bytes_; }  // as EphemeralMemory counts them
  // One txn::Intent of each transaction whose intents are older than `age`; `count` at most.
  std::vector<std::string> old_intents(Duration age, size_t count) const;
  // Evicts these positions, except held locks and keys with intents. Returns the number evicted.
  size_t drop(const std::vector<std::string>& positions);
  // The state for the next leader, in parts of about that size; at least one. `level` is the
  // cluster's present one.
  std::vector<std::string> hand_over(size_t part_bytes,
                                     SemanticLevel level = kCurrentSemanticLevel);

 private:
  friend class EphemeralMemory;  // maintains key_bytes_

  Result<partition::Reply> apply(const partition::Command& command);
  Result<> make_room();
  Result<ReadAnswer> write(const partition::Command& command);
  Result<ReadAnswer> run(const ScriptTurn& script);
  void take_over(const std::vector<std::string>& parts, uint64_t losses);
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
  std::unique_ptr<engine::Engine> engine_;
  partition::ForgottenNames forgotten_;
  size_t forgotten_bytes_ = 0;  // at the last call of EphemeralMemory::account()
  size_t intent_bytes_ = 0;     // likewise, of account_intents()
  size_t key_bytes_ = 0;        // the sum over uses_
  partition::StateMachine state_;
  Expiry expiry_;
  const std::function<LogTime()> log_time_;
  const std::function<void(std::string)> ended_;
  Index last_;
  Timer timer_{*host_.clock};
  std::unordered_map<std::string_view, EphemeralMemory::Uses::iterator> uses_;  // by position
};

}  // namespace kahuna::node
