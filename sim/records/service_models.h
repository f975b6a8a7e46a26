// The models of a lock, a lease and a sequence. They share no logic with the server.
//
//   SVM1 each new holder of a lock gets a token above all earlier ones;
//   SVM2 a hold or a lease may end at any moment after its time to live may have passed;
//   SVM3 a reply reports the end of a lease only after the last of its keys has gone;
//   SVM4 a sequence gives the next numbers. One with blocks may leave whole steps out.
#pragma once

#include "sim/records/transcript.h"

namespace kahuna::sim::records {

// The server and the transcript both count whole milliseconds.
inline constexpr int64_t kRoundingMs = 2;

// A time to live, as it was set, and its earliest end.
struct Lifetime {
  int64_t ttl_ms = 0, due_ms = kNever;

  bool may_be_over(int64_t now_ms) const { return due_ms - kRoundingMs <= now_ms; }
  bool may_leave(int64_t left_ms, const Call& call) const {
    return left_ms <= ttl_ms + kRoundingMs && left_ms + kRoundingMs >= due_ms - call.ended_ms;
  }
  friend bool operator==(const Lifetime&, const Lifetime&) = default;
};

// run() applies a step. It returns the part of the reply that contradicts the model, or nothing.
struct LockModel {
  struct Hold {
    Lifetime life;
    int64_t token = 0;  // its lower bound, until a reply shows it
    bool is_shown = false;
    friend bool operator==(const Hold&, const Hold&) = default;
  };
  std::array<std::optional<Hold>, kOwners> holds;
  int64_t next_token = 0;  // its lower bound

  std::string_view run(const LockStep& step, const Call& call);
  bool is_held_with(int64_t token) const;
  friend bool operator==(const LockModel&, const LockModel&) = default;
};

struct LeaseModel {
  // A lease that is ending loses its keys one by one, and may still take a put.
  enum class Phase : uint8_t { kLive, kEnding, kEnded };
  Phase phase = Phase::kLive;
  Lifetime life;

  std::string_view run(const LeaseStep& step, const Call& call, bool has_keys);
  // False: it cannot have ended by then.
  bool end_by(int64_t now_ms);
  friend bool operator==(const LeaseModel&, const LeaseModel&) = default;
};

struct SequenceModel {
  // The numbers of an idempotency key.
  struct Kept {
    int64_t first = 0, last = 0, count = 0, due_ms = 0;
    bool is_shown = false;
    friend bool operator==(const Kept&, const Kept&) = default;
  };
  bool exists = false, cycle = false, gapless = false, exhausted = false;
  int64_t next = 0;  // the last number that was given out, if it is exhausted
  int64_t increment = 0, min = 0, max = 0;
  std::array<std::optional<Kept>, kIdempotencyKeys> kept;

  std::string_view run(const SequenceStep& step, const Call& call);
  friend bool operator==(const SequenceModel&, const SequenceModel&) = default;
};

// For reports.
std::string describe(const LockModel& lock);
std::string describe(const LeaseModel& lease);
std::string describe(const SequenceModel& sequence);

}  // namespace kahuna::sim::records
