// The requests of the workload `contention`, with their replies.
//
// An account holds one integer. Each write adds kOneWrite and an amount, and the amounts of one
// request sum to zero. So a value shows both the number of its writes and a balance.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "sim/history/history.h"

namespace kahuna::sim::contention {

inline constexpr int64_t kOneWrite = 1'000'000;
inline int64_t writes_in(int64_t value) {
  return (value + kOneWrite / 2) / kOneWrite;
}

using Values = std::map<size_t, int64_t>;  // by account; a missing key has the value 0

struct Request {
  std::string_view kind;
  std::vector<size_t> keys;  // in the order of their use
  Values adds;
  Values found;                  // at its commit, before its writes; empty: the reply lacks them
  std::vector<Values> attempts;  // the reads of each one; none under explicit locks
  std::string pushed, popped;    // a job
  Completion completion = Completion::kOpen;
  std::string error;
  bool is_of_redis = false;  // then it may share its revisions (docs/reference/redis.md)
  bool stalls = false;       // its client pauses or vanishes, so it may fail or be overtaken
  bool uses_frontend = false;
  bool has_lost = false;      // its condition did not hold, so it has no `adds`
  bool is_pipelined = false;  // behind another request of its client
  size_t client = 0;          // its number in the round
  Duration body;              // for which a slow transaction pauses in each attempt
  Time began_at, ended_at;
  EventNumber began = 0, ended = UINT64_MAX;
  OperationNumber operation = 0;
};

// Revisions of one account, the oldest first. They may repeat, but none is left out.
struct Revisions {
  std::string_view source;
  size_t account = 0;
  std::vector<std::pair<int64_t, int64_t>> rows;  // revision and value
};

// Clients that share fresh keys. Two queues and a key for blind writes follow the accounts.
struct Round {
  std::string name;
  size_t accounts = 2, clients = 2;
  bool is_one_bucket = false, is_ephemeral = false;
  bool must_progress = false;
  std::deque<Request> requests;
  std::deque<Revisions> revisions;

  std::string prefix() const { return name + (is_one_bucket ? "/" : "-"); }
  std::string key(size_t number) const { return prefix() + std::to_string(number); }
};

struct Transcript {
  bool is_healthy = false;  // the run has no fault, and the product's default limits
  uint64_t requests_per_second = 0, requests = 0;
  std::deque<Round> rounds;
};

}  // namespace kahuna::sim::contention
