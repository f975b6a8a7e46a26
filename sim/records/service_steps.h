// Requests about a round's locks, leases and sequence, with the parts that their replies have shown.
// Each is a call of its own (transcript.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace kahuna::sim::records {

// The owners 'a' and 'b' hold a lock alone, and 'c' and 'd' share it.
inline constexpr size_t kOwners = 4;
inline constexpr char kAllOwners = 0;
constexpr bool shares(char owner) {
  return owner >= 'c';
}

struct SeenHold {
  char owner = 'a';
  std::optional<int64_t> token, left_ms;
};

struct LockStep {
  enum class Verb : uint8_t { kAcquire, kRenew, kRelease, kShow };

  Verb verb = Verb::kShow;
  char owner = 'a';  // a release may name kAllOwners
  int64_t ttl_ms = 0, wait_ms = 0;
  bool hangs_up = false;     // the client closes its connection while it waits
  bool may_be_last = false;  // others may wait ahead of it, so a free lock may refuse it

  // From the reply:
  std::optional<bool> is_done;
  std::vector<SeenHold> holds;  // the own one, or those that kShow has found
  bool shows_one = false;       // of several holders

  bool writes() const { return verb != Verb::kShow; }
};

struct LeaseStep {
  // kReportEnd is the second half of a successful kRevoke. Its keys go between the two.
  enum class Verb : uint8_t { kRenew, kRevoke, kShow, kReportEnd };

  Verb verb = Verb::kShow;
  size_t lease = 1;
  int64_t ttl_ms = 0;  // of kRenew; 0: the granted one

  // From the reply:
  std::optional<bool> is_done;  // false: the lease has ended
  std::optional<int64_t> granted_ms, left_ms;

  bool writes() const { return verb == Verb::kRenew || verb == Verb::kRevoke; }
};

// The fields that a request gives, or that a reply shows.
struct Terms {
  std::optional<int64_t> next, increment, min, max;
  std::optional<bool> cycle, gapless, exhausted;
};

inline constexpr size_t kIdempotencyKeys = 2;  // numbered from 1; 0 means none

struct SequenceStep {
  enum class Verb : uint8_t { kCreate, kNext, kAlter, kDelete, kShow };
  // kAbsent also stands for a name that kCreate finds taken. kUnfit: exhausted, or invalid.
  enum class Answer : uint8_t { kDone, kAbsent, kUnfit };

  Verb verb = Verb::kShow;
  Terms terms;
  int64_t count = 1;
  size_t idempotency_key = 0;
  bool may_skip = false;    // nodes reserve blocks of this sequence
  bool is_gapless = false;  // for the whole round

  // From the reply:
  std::optional<Answer> answer;
  std::optional<int64_t> first, last;

  bool writes() const { return verb != Verb::kShow; }
};

using ServiceStep = std::variant<LockStep, LeaseStep, SequenceStep>;

// For reports.
std::string verb_of(const ServiceStep& step);
std::string describe(const ServiceStep& step);

}  // namespace kahuna::sim::records
