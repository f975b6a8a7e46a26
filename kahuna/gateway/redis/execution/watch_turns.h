// Decides which WATCH gets a turn: it claims its keys until its EXEC, as the retry of a transaction
// does. Otherwise a loop of WATCH would always lose to the writers that queue.
//
//   WT1 each EXEC that has failed for a watched key earns one turn. Any connection of the node may
//       take it, since a pool hands out another one. The loser's own connection always has one;
//   WT2 a turn claims all keys of that EXEC at once, so further WATCH commands need no claim;
//   WT3 a turn without a write blocks further turns at its keys for kBackoff times its length.
//       The losers' own turns and those of other connections back off apart, so an idle watcher
//       does not take the turns of a writing one. Together they waste a tenth of a key's time;
//   WT4 an older transaction may take a turn's keys. So the loser's next two turns keep that age,
//       and only the third failure in a row is charged, for all three.
//
// The loops of a node share one. It sends no request.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::gateway::redis {

struct Turn {
  std::set<std::string> keys;  // with the prefixes of their databases
  bool is_own = false;         // of the connection that has lost
  // From the grant of its claim:
  Timestamp age;
  Time since;
  Time began;        // of its claim, or of the first one with its age
  Duration lasts;    // at most
  Duration backoff;  // that its keys are charged with
};

class WatchTurns {
 public:
  static constexpr size_t kKeysMax = 256, kBytesMax = size_t{1} << 20;
  static constexpr Duration kLossLasts = Duration::seconds(10);
  static constexpr int64_t kBackoff = 19;

  // The keys that the EXEC has watched and would have written, kKeysMax at most.
  void on_lost(std::set<std::string> keys, Time now);
  // None: this WATCH claims nothing. `has_lost`: the last EXEC of its connection has failed.
  std::optional<Turn> take(const std::set<std::string, std::less<>>& watched, bool has_lost,
                           Time now);
  // The claim was granted. The turn counts as wasted until settle(), so one whose client stays
  // silent needs no timer. False: an earlier turn was wasted meanwhile, and this one must end.
  bool begin(Turn& turn, Time now);
  // Replaces the turn's charge. `wasted` is 0 for a turn that writes.
  void settle(Turn& turn, Duration wasted);

 private:
  struct Key {
    std::shared_ptr<const std::set<std::string>> lost;  // the keys of the last such EXEC
    Time lost_until;
    size_t turns = 0;
    Time own_from, others_from;  // WT3

    Time& free_from(const Turn& turn) { return turn.is_own ? own_from : others_from; }
  };

  Key& entry(const std::string& key);
  bool is_blocked(const Turn& turn, Time now);
  void trim(Time now);

  std::mutex mutex_;
  std::map<std::string, Key, std::less<>> keys_;
  size_t bytes_ = 0;  // added since the last trim, with the keys that it has kept
};

}  // namespace kahuna::gateway::redis
