// Decides which WATCH gets a turn: it claims its keys until its EXEC, as the retry of a transaction
// does. Otherwise a loop of WATCH would always lose to the writers that queue.
//
//   WT1 an EXEC that has failed for a watched key leaves a loss (node/transactions/losses.h). A WATCH
//       takes its own connection's loss, or else any other;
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
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "kahuna/node/transactions/losses.h"
#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::gateway::redis {

struct Turn {
  txn::ClaimSet claims;
  bool is_own = false;  // of the connection that has lost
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
  static constexpr int64_t kBackoff = 19;

  // The keys that the EXEC has watched and would have written, with the prefixes of their databases.
  // `client` names the connection; the first loss assigns it.
  void on_lost(const std::set<std::string>& keys, uint64_t& client, Time now);
  // None: this WATCH claims nothing.
  std::optional<Turn> take(const std::set<std::string, std::less<>>& watched, uint64_t client,
                           Time now);
  // The claim was granted. The turn counts as wasted until settle(), so one whose client stays
  // silent needs no timer. False: an earlier turn was wasted meanwhile, and this one must end.
  bool begin(Turn& turn, Time now);
  // Replaces the turn's charge. `wasted` is 0 for a turn that writes.
  void settle(Turn& turn, Duration wasted);

 private:
  struct Key {
    Time own_from, others_from;  // WT3

    Time& free_from(const Turn& turn) { return turn.is_own ? own_from : others_from; }
  };

  bool is_blocked(const Turn& turn, Time now);
  void trim(Time now);

  std::mutex mutex_;
  node::Losses losses_;
  uint64_t clients_ = 0;
  std::map<std::string, Key, std::less<>> keys_;  // by position
  size_t bytes_ = 0;
};

}  // namespace kahuna::gateway::redis
