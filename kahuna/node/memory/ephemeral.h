// The ephemeral half of a partition: keys and locks in the memory of its leader, by the same code as the
// other half (partition/state_machine.h), without log and disk. It ends with the leader's term.
//
//   E1 what is asked is served after leadership was confirmed, like a read;
//   E2 the partition counts how often it has lost its ephemeral half, and each begins with revisions above
//      all of the former ones;
//   E5 a forgotten name goes on above its last revision. A new name begins at 0 while the table of
//      forgotten names is complete (partition/forgotten_names.h), and otherwise above all of them.
//      A loss or a full memory discards the table;
//   E4 a leader that gives its partition away leaves its half in the log, and serves nothing of it any more.
//      The next one takes it over: locks that are held, and what was used last;
//   E3 the halves of one loop share a bound of memory. The least recently used keys go first, but
//      never a lock that is held: then what is new is refused.
//
// Lives on the loop of its partition.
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
#include "kahuna/node/memory/expiry.h"
#include "kahuna/partition/forgotten_names.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Ephemeral;

// The keys and locks of one loop's halves, the most recently used first.
class EphemeralMemory {
 public:
  explicit EphemeralMemory(size_t bytes_max) : bytes_max_(bytes_max) {}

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

  // New keys find no room while only held locks are here.
  bool is_full() const { return bytes_ > bytes_max_; }
  // Drops what was used least recently, until it is not full. False: only held locks are left.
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

  const size_t bytes_max_;
  Uses uses_;
  std::vector<Table> tables_;  // those that take memory
  size_t bytes_ = 0;
  uint64_t dropped_ = 0;     // keys, since the start
  bool only_locks_ = false;  // as far as make_room() found, and nothing else has come since
};

class Ephemeral {
 public:
  static constexpr size_t kUnsavedMax = 2'000;
  static constexpr uint32_t kRevisions = 4;  // kept of each key

  static constexpr size_t kLeftBytesMax = size_t{16} << 20;

  // `level` is the cluster's. `losses`: how many halves the partition had before. `log_time` is the leader's clock. `ended` is told
  // of locks whose holder's time was over. All outlive it.
  Ephemeral(Host& host, EphemeralMemory& memory, const partition::Descriptor& descriptor,
            SemanticLevel level, uint64_t losses, const std::vector<std::string>& parts,
            std::function<LogTime()> log_time, std::function<void(std::string)> ended);
  ~Ephemeral();
  Ephemeral(const Ephemeral&) = delete;

  Result<ReadAnswer> serve(const ReadRequest& request);
  bool empty() const { return uses_.empty(); }
  // Those that are held locks stay; the others are gone. How many.
  size_t drop(const std::vector<std::string>& positions);
  // The state for the next leader, in parts of about that size; at least one. `level` is the
  // cluster's present one.
  std::vector<std::string> leave(size_t part_bytes, SemanticLevel level = kCurrentSemanticLevel);

 private:
  Result<partition::Reply> apply(const partition::Command& command);
  Result<> make_room();
  Result<ReadAnswer> run(const ScriptTurn& script);
  void take_over(const std::vector<std::string>& parts, uint64_t losses);
  void expire();
  void arm();
  void save();
  void note_changes();

  Host& host_;
  EphemeralMemory& memory_;
  partition::Descriptor descriptor_;  // with the id of the partition in which the half has begun
  const SemanticLevel level_;         // the cluster's
  std::unique_ptr<engine::Engine> engine_;
  partition::ForgottenNames forgotten_;
  size_t forgotten_bytes_ = 0;  // at the last call of EphemeralMemory::account()
  partition::StateMachine state_;
  Expiry expiry_;
  const std::function<LogTime()> log_time_;
  const std::function<void(std::string)> ended_;
  Index last_;
  Timer timer_{*host_.clock};
  std::unordered_map<std::string_view, EphemeralMemory::Uses::iterator> uses_;  // by position
};

}  // namespace kahuna::node
