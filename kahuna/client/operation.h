// One operation of a client, over all its attempts, and the rule that turns an error of one attempt
// into what to do next.
//
// 1. An operation is paused, queued (it waits for its session to be ready), held (for credit) or sent.
// 2. An attempt sends one copy of the request. A refusal speaks only for its copy, unless the cluster
//    has stored it under the operation's id. So a write is in doubt until every copy is refused (C2).
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <variant>

#include "kahuna/client/client.h"
#include "kahuna/client/internal/credit.h"
#include "runtime/deadline.h"
#include "runtime/random.h"
#include "schemas/wire_generated.h"

namespace kahuna::client {

using Completion = std::variant<std::monostate, Callback<void(Result<WriteReply>)>,
                                Callback<void(Result<std::optional<Value>>)>,
                                Callback<void(Result<ExistsReply>)>, Callback<void(Result<Page>)>,
                                Callback<void(Result<std::string>)>, Callback<void(Result<>)>,
                                Callback<void(Result<Reply>)>>;

// Calls whichever callback `done` holds with the error.
void complete_with_error(Completion done, const Error& error);

inline constexpr size_t kNoNode = std::numeric_limits<size_t>::max();

struct Operation {
  enum class State : uint8_t { kFree, kPaused, kQueued, kHeld, kSent };

  State state = State::kFree;
  // Reused slots: (generation << kSlotBits) | slot; never 0 while in use.
  uint64_t number = 0;

  wire::RequestKind kind = wire::RequestKind::None;
  std::string key;                 // scan: the bucket; move leader, scrub: the node
  PartitionId partition;           // move leader
  std::string value;               // set
  std::string body;                // of kinds that have one
  bool is_write = false;           // of a kind that has no name here
  std::string cursor;              // scan
  uint32_t limit = 0;              // scan
  Timestamp at = kLatest;          // reads
  Timestamp age;                   // of a transaction, or a write's place in a queue
  SetOptions options;              // set: conditions
  std::string position;            // where it is routed to
  uint64_t sequence = 0;           // writes; of the operation id
  std::optional<Watermark> birth;  // writes: fixed by the first attempt
  Deadline deadline;
  bool may_wait = false;   // Request::waits
  Time sent_at;            // of the present attempt
  Credit::Spent credit;    // likewise
  Duration copy_after;     // without progress, until the next copy is sent
  uint8_t attempt = 0;     // number of the present attempt, modulo 256
  size_t node = kNoNode;   // queued, sent: on that session
  size_t target = kNoNode;  // status, scrub: the node in question; any other `node` relays
  bool has_relay_failed = false;
  uint32_t moves = 0;      // away from silent sessions
  size_t avoid = kNoNode;  // the node that failed us last
  uint32_t hops = 0;       // tries elsewhere since the last pause
  uint32_t pauses = 0;
  uint32_t open_copies = 0;     // of a write, from earlier attempts: their answers may still come
  bool maybe_executed = false;  // a copy of a write has ended without a refusal
  std::optional<Error> last_error;
  Completion done;

  // Of one node, once.
  bool asks_a_node() const {
    return kind == wire::RequestKind::Status || kind == wire::RequestKind::Scrub;
  }
  bool writes() const {
    return kind == wire::RequestKind::Set || kind == wire::RequestKind::Delete ||
           kind == wire::RequestKind::Members || is_write;
  }
  // Apart from the present attempt.
  bool is_in_doubt() const { return maybe_executed || open_copies > 0; }
  // C11. A read may be sent until the end, and so may a write that asks for its outcome.
  Time last_send() const {
    return writes() && !maybe_executed ? deadline.end_of_wait() : deadline.end();
  }
  bool needs_credit() const;
};

enum class Next : uint8_t {
  kFinish,     // with this error
  kElsewhere,  // another node, now
  kPause,      // back off; the node may be the right one
  kPauseElsewhere,
  kRefresh,  // never executed: take a new operation id, born now
};

// Nobody repeats a refused release, and a late renewal loses its lock. A watch has one request at a
// time, and would repeat a refused one without a pause.
bool is_urgent(wire::RequestKind kind);

// Whether this error proves that one copy of a write was not executed, and never will be.
bool refuses_copy(ErrorCode code);

// What an error answer to the present attempt means. `maybe_executed` is updated.
Next judge(Operation& operation, ErrorCode code);

// The error of an operation whose time is up or whose client closes; `code` when provably not done.
// Without `reason` it has that of the last attempt.
Error give_up(const Operation& operation, ErrorCode code, std::string_view why, Reason reason = {});

}  // namespace kahuna::client
