// WATCH: reads the states of keys, and takes the turn (watch_turns.h) of a client that has lost.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/gateway/redis/execution/watch_turns.h"
#include "runtime/fiber.h"

namespace kahuna::gateway::redis {

// The state of a connection that outlasts its watches. Its commands' fibers share it.
struct Watcher {
  uint64_t client = 0;  // names it in WatchTurns
  // Its own turns that have failed in a row, and are not charged yet (WT4).
  struct Failures {
    int count = 0;
    Timestamp age;
    Time began;  // the first one's claim
    Duration wasted;
  } failures;
  std::optional<Turn> turn;  // its claim is held
};

// The fiber's charge is abandoned when the client has gone. The watcher may have a turn afterwards,
// also after an error.
Result<std::vector<Watched>> watch(Suspend s, ServerContext& context, Watcher& watcher,
                                   int database, std::span<const std::string_view> keys);
// Releases the watcher's turn, if it has one.
void end_turn(ServerContext& context, Watcher& watcher);
// Runs the unit of an EXEC that has watched keys, with the watcher's turn.
Result<Replies> submit_watched(Suspend s, ServerContext& context, Watcher& watcher, Unit& unit);

}  // namespace kahuna::gateway::redis
