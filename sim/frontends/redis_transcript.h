// The commands and replies on private keys. It is the only input of redis_checker.h.
#pragma once

#include <deque>

#include "runtime/time.h"
#include "sim/frontends/redis_protocol.h"

namespace kahuna::sim::redis {

// Commands that were sent together on one connection, which had no open MULTI or WATCH.
// A SCAN stands for all of its pages, and its reply is the list of their keys.
struct Pipeline {
  uint32_t operation = 0;  // its number in the History
  std::vector<Command> commands;
  std::vector<Value> replies;  // one for each command
  Duration sent, answered;     // by World::fastest_clock()
  int64_t wall_ms = 0;         // the client's time of day when it was sent
};

// The pipelines on one set of keys. Each begins after the one before it has ended.
struct Session {
  std::deque<Pipeline> pipelines;
  std::deque<Pipeline> final_reads;  // after healing; they may overlap each other
};

struct Transcript {
  // Wall clocks differ by less than kWallErrorMs, so the model can predict EXPIREAT and its like.
  bool has_right_clocks = false;
  std::deque<Session> sessions;
  // Counters that all client hosts share.
  int64_t appends = 0, list_pipelines = 0;
};

inline constexpr int64_t kWallErrorMs = 300'000;

}  // namespace kahuna::sim::redis
