// The rules for a request that meets a lock (wound-wait with a grace). Locks make transactions wait that would
// otherwise restart. Correctness rests on validation at commit alone.
//
//   LR1 a request waits for the locks and the waiters that are older than it;
//   LR2 a request passes a younger lock. A write or an explicit lock ends that lock. An automatic lock lies beside it,
//       since its holder may never write. At an intent the request has the anchor abort (transactions/blocking_intents.h);
//   LR3 a younger lock first has a grace of kShortLock, if its holder is unlikely to wait in turn: an automatic lock
//       against another one, and a commit that has its locks already or would restart (LR4).
//
// So no cycle outlasts the grace. A transaction that restarts by itself avoids most cycles, and saves that time:
//
//   LR4 its prepare does not wait for an older lock. Its read does not wait for a lock of a lower depth, and its claims go
//       in the order of partitions. Of all writes only a prepare restarts: any other may be a retry of one that has been
//       applied, and only the log knows that.
//
// Three kinds of locks have documented terms of their own:
//
//   LR5 a program may hold an explicit lock for long, so an automatic lock waits only until that one is kShortLock old.
//       Any write or explicit lock takes a lock that yields;
//   LR6 a firm lock is never taken. Its session waits for no lock, and its reads and writes rank as the oldest;
//   LR7 a reservation and a barrier are granted at once, and delay only writes. A write waits only for an older reservation.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

inline constexpr Duration kShortLock = Duration::millis(250);

inline constexpr Timestamp kOldestAge{2};  // LR6. A request with the age 1 does not wait

struct LockOwner {
  uint64_t client = 0, session = 0;
  friend auto operator<=>(const LockOwner&, const LockOwner&) = default;
};
inline LockOwner automatic_owner(Timestamp age) {
  return {0, age.value()};
}

struct LockRange {
  std::string from, to;  // positions, [from, to); `to` empty: `from` alone
  bool exclusive = true;
};

enum class LockKind : uint8_t {
  kFirm,
  kExplicit,
  kAutomatic,  // of a read, a claim or a turn; its age names its owner
  kWrite,      // a proposed commit or an intent. A plain write waits its turn, and holds nothing
  // Wide locks (wide_locks.h):
  kReservation,  // of a large transaction
  kBarrier       // of a read-only transaction, while it takes its snapshot
};
constexpr bool is_explicit(LockKind kind) {
  return kind == LockKind::kFirm || kind == LockKind::kExplicit;
}
constexpr bool is_wide(LockKind kind) {
  return kind == LockKind::kReservation || kind == LockKind::kBarrier;
}

// The depth of a transaction's last claim: every read may wait for it.
inline constexpr uint32_t kLastClaimDepth = 1000;

struct LockTerms {
  LockKind kind = LockKind::kExplicit;
  LockOwner owner;  // of a write: its operation
  Timestamp age;    // of the first attempt, or of the request's arrival
  Duration lasts = Duration::seconds(15);
  bool no_wait = false;
  bool restarts = false;  // LR4. Of a read or a write
  bool yields = false;    // an explicit or firm lock that others take
  // Of an automatic lock:
  bool is_speculative = false;  // its holder has not shown that it writes
  bool is_turn = false;         // from a plain read to a conditional write
  uint32_t depth = 0;           // LR4. Of a read: the locks that its transaction held before
  uint64_t client = 0;          // that reads under a turn, or sends a write; 0: unknown
  // Of a write:
  Timestamp rank;          // the age of its turn, or by LR6; 0: none
  LockOwner session;       // whose explicit locks it ends
  bool validates = false;  // it fails after another write of its keys
  bool is_prepare = false;
  bool is_piece = false;  // of a large transaction, whose reservation stands for its locks
  bool is_ephemeral = false;
  bool is_of_other_protocol = false;  // it creates no key of Redis, and passes the locks of a flush

  // The age with which it meets other locks.
  Timestamp seniority() const { return rank ? rank : age; }
};

// It would fail after any wait, and could not claim its keys then.
inline bool is_optimistic(const LockTerms& write) {
  return write.validates && !write.restarts;
}

struct LockRequest {
  LockTerms terms;
  std::vector<LockRange> ranges;  // granted together
  std::string piece;              // the position that routed it to this partition
  Time until = Time::max();       // of its wait
  Time since = Time::max();       // of its wait; the table sets it
  bool replaces = false;          // the owner's other locks in this partition
};

// Ordered: the highest one over all locks is the request's.
enum class LockVerdict : uint8_t { kPass, kPreempt, kWait, kRestart };

bool is_own_lock(const LockTerms& request, const LockTerms& held);
// A younger holder may take its lock again, or commit under it. Neither prolongs the grace. But a write in an
// older turn is no younger holder: the request has waited for that turn rightly, so the grace begins with the prepare.
inline Time old_from(const LockRequest& request, const LockTerms& held, Time granted) {
  return request.terms.seniority() < held.seniority() ? std::min(granted, request.since) : granted;
}
// For another's lock that overlaps, where one of the two is exclusive. `is_old`: kShortLock has passed since
// old_from().
LockVerdict meet_lock(const LockTerms& request, bool exclusive, const LockTerms& held, bool is_old);
// Whether a wide lock on its keys delays the request.
bool waits_for_wide_lock(const LockTerms& request, LockKind kind, Timestamp age);
// Whether the request passes a lock with that end, although the lock covers its key.
bool is_spared(const LockTerms& request, std::string_view to);
// LR4. Whether the request may have to restart, whatever lock it waits for.
bool may_restart(const LockTerms& request);
// For a free key that an older request waits for, together with another one.
LockVerdict meet_waiter(const LockTerms& request);

}  // namespace kahuna::node
