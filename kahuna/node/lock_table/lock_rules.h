// The kinds of locks, and what a request does when it meets one. Locks make transactions wait that
// would otherwise restart. Correctness rests on validation at commit alone.
//
//   LR1 a firm lock is never preempted: it expires or is released. Its session never waits;
//   LR2 an older transaction silently takes an explicit lock from a younger one (wound-wait). The
//       younger one's write then waits for it;
//   LR3 automatic locks form no cycle. Claims go in the order of partitions. A read waits only for a
//       lock that is at least as deep in its transaction, and a write that waits holds none;
//   LR4 an automatic lock refuses only a transaction that restarts by itself. A claim that has
//       lasted kShortLock also refuses the prepare of a younger one that validates reads;
//   LR5 an automatic lock waits for an explicit one for kShortLock at most, and then lies beside
//       it. A write that waits for such an explicit lock does not restart before that lock ends;
//   LR6 a conditional write passes a turn that may be its client's. So does each such prepare, whose
//       other intents the turn may wait for. A new turn joins one that its reader holds; all unknown
//       readers count as one. Turns that have waited go one by one, unless one
//       conflict has earned both;
//   LR7 a reservation and a barrier are granted at once, and delay only writes. A write waits only for
//       an older reservation, so there is no cycle;
//   LR8 of all writes only a prepare restarts, since its anchor records the abort. Any other write
//       may be a retry of one that has been applied, and only the log knows that.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

inline constexpr Duration kShortLock = Duration::millis(250);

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
  kRead,   // automatic, in the order of a program's reads
  kClaim,  // automatic, before an attempt
  kTurn,   // automatic, from a plain read to a conditional write
  kWrite,  // a proposed commit or an intent. A plain write waits its turn, and holds nothing
  // Wide locks (wide_locks.h):
  kReservation,  // of a large transaction
  kBarrier       // of a read-only transaction, while it takes its snapshot
};
constexpr bool is_automatic(LockKind kind) {
  return kind == LockKind::kRead || kind == LockKind::kClaim || kind == LockKind::kTurn;
}
constexpr bool is_wide(LockKind kind) {
  return kind == LockKind::kReservation || kind == LockKind::kBarrier;
}

// All turns have this owner, since a pool sends the write on another connection than the read.
inline constexpr LockOwner kTurnOwner{0, 1};

// The depth of a transaction's last claim: every read may wait for it.
inline constexpr uint32_t kLastClaimDepth = 1000;

struct LockTerms {
  LockKind kind = LockKind::kExplicit;
  LockOwner owner;  // of a write: its operation
  Timestamp age;    // of the first attempt, or of the request's arrival
  Duration lasts = Duration::seconds(15);
  uint32_t depth = 0;      // LR3. Of a read: the locks that its transaction held before
  bool has_locks = false;  // a claim: in earlier partitions
  bool no_wait = false;
  bool is_speculative = false;  // a claim of a transaction that has not written yet
  bool has_waited = false;      // the table sets it
  bool yields = false;          // an explicit or firm lock that others take
  uint64_t client = 0;          // that reads under a turn, or sends a write; 0: unknown
  // Of a write:
  LockOwner session;       // whose explicit locks it ends
  bool may_wound = false;  // its age is that of a transaction
  bool validates = false;  // it fails after another write of its keys
  bool restarts = false;   // as in txn::Transaction
  bool is_prepare = false;
  bool is_piece = false;  // of a large transaction, whose reservation stands for its locks
  bool is_ephemeral = false;
  bool is_of_other_protocol = false;  // it creates no key of Redis, and passes the locks of a flush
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
};

// Ordered: the highest one over all locks is the request's.
enum class LockVerdict : uint8_t { kPass, kPreempt, kWait, kRestart };

bool is_own_lock(const LockTerms& request, const LockTerms& held);
// For another's lock that overlaps, where one of the two is exclusive. `is_old`: it was granted kShortLock ago.
LockVerdict meet_lock(const LockTerms& request, bool exclusive, const LockTerms& held, bool is_old);
// LR2. Whether the write of a session passes this lock only while the session has its own there.
bool needs_own_lock(const LockTerms& request, const LockTerms& held);
// LR4. For a write that cannot pass a claim.
LockVerdict meet_claim(const LockTerms& write, bool is_old);
// Whether a wide lock on its keys delays the request.
bool waits_for_wide_lock(const LockTerms& request, LockKind kind, Timestamp age);
// Whether the request passes a lock with that end, although the lock covers its key.
bool is_spared(const LockTerms& request, std::string_view to);
// For a free key that an older request waits for, together with another one.
LockVerdict meet_waiter(const LockTerms& request);

}  // namespace kahuna::node
