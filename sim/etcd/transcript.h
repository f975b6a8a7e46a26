// The record of all requests, replies and watch events of a keyspace. It is the checker's only input.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/keyspace/messages.h"
#include "runtime/time.h"

namespace kahuna::sim::etcd {

using keyspace::Compare;
using keyspace::Event;
using keyspace::Field;
using keyspace::Keys;
using keyspace::Pair;
using keyspace::Refusal;
using keyspace::Selection;
using keyspace::Step;
using keyspace::StepReply;

struct Moment {
  static constexpr uint64_t kNever = UINT64_MAX;
  uint64_t order = kNever;  // rises in true time
  Duration clock;           // World::fastest_clock(): true time, unless a node's clock is fast
  bool operator<(const Moment& other) const { return order < other.order; }
};

enum class Rpc : uint8_t {
  kStep,
  kCompact,
  kGrant,
  kKeepAlive,
  kRevoke,
  kTimeToLive,
  kLock,
  kUnlock,
  kCampaign,
  kResign,
  kLeader,
  kProclaim,  // the value of `step`
  kSerializableRange,
  kHash,
  kListLeases
};

struct Request {
  Rpc rpc = Rpc::kStep;
  Step step;
  std::string name;  // of a lock or an election
  int64_t lease = 0;
  int64_t revision =
      0;  // kCompact, kHash; kResign, kProclaim: at which the leader's key was created
  int64_t seconds = 0;       // kGrant
  bool is_streamed = false;  // a range comes in chunks, by RangeStream
};

// A refused or failed request has had no effect, except for kLock and kCampaign.
enum class Outcome : uint8_t { kUnknown, kOk, kRefused, kFailed, kMalformed };

struct Answer {
  Outcome outcome = Outcome::kUnknown;
  Refusal refusal = Refusal::kNone;
  std::string error;
  int64_t revision = 0;  // of the header
  // kTimeToLive: the attached keys. Locks and elections: the first key.
  StepReply step;
  int64_t lease = 0;
  int64_t seconds = 0;  // that were granted; 0: the lease is gone
  int64_t hash = 0;
  std::vector<int64_t> leases;  // kListLeases
};

struct Call {
  uint32_t operation = 0;  // its number in the History
  Request request;
  Answer answer;
  Moment begun, ended;
  bool is_ok() const { return answer.outcome == Outcome::kOk; }
};

// One response of a watch.
struct Notice {
  enum class What : uint8_t { kCreated, kEvents, kProgress, kCompacted };
  What what = What::kEvents;
  int64_t revision = 0;  // of the header, or the compact revision
  std::vector<Event> events;
  Moment at;
};

// One watch on one connection.
struct Watch {
  Keys keys;
  int64_t start = 0;  // 0: after the revision of kCreated
  bool wants_previous = false, omits_puts = false, omits_deletions = false;
  bool requests_progress = false;
  std::vector<Notice> notices;

  bool shows(const Pair& change) const;
  bool shows_everything() const;
  // The first revision that it owes after the notice, if it owed `next` before.
  static int64_t next_after(const Notice& notice, int64_t next);
};

// A client believes that it has got a lock, or has won an election, between two moments.
struct Claim {
  std::string name;
  int64_t lease = 0;
  Moment begun, ended;
};

// One stream of an election's leaders. Each notice has the leader as its only event.
struct Observation {
  std::string name;
  std::vector<Notice> notices;
};

// The whole file of a call of Snapshot.
struct SavedSnapshot {
  std::string file;
  Moment begun;
};

struct Transcript {
  int64_t history_seconds = 0;
  std::deque<Call> calls;  // in the order of their beginnings
  std::deque<Watch> watches;
  std::vector<Claim> claims;
  uint64_t moments = 0;
  std::deque<Observation> observations;
  std::vector<SavedSnapshot> snapshots;
  std::vector<std::string> mismatches;  // of lifecycle.h and maintenance.h
};

Keys all_keys();
bool is_everything(const Keys& keys);

// --- the steps of locks and elections, as in etcd's package `concurrency` ---
Keys contenders(const std::string& name);
std::string contender(const std::string& name, int64_t lease);
Step oldest_contender(const std::string& name);
// Creates the contender's key, or reads it if it exists.
Step contend(const std::string& name, int64_t lease);

}  // namespace kahuna::sim::etcd
