// The requests of the transaction protocol, as calls for fibers. Each call goes to the leader of a key, and is
// retried until a reply or the deadline (router.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/client/router.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/request_sender.h"
#include "runtime/backoff.h"
#include "runtime/fiber.h"

namespace kahuna::txn {
struct Id;  // schemas/txn.fbs
}

namespace kahuna::node {

// As the limit of a `txn-show`: the anchor's leader responds with kOrphaned if another node or an earlier boot has
// begun the transaction, and with kProgressing while it sends the pieces of a large one.
inline constexpr uint32_t kShowOrphan = 1;
inline constexpr std::string_view kOrphaned = "orphaned", kProgressing = "progressing";

// Identifies a transaction, from one of its intents or from its record.
struct TxnRef {
  OperationId id;
  std::string anchor;
  Timestamp age;
  std::string key;  // where the intent lies (../api/ephemeral_intents.h); empty: of a record

  // From txn::Intent.
  static TxnRef read(std::string_view body);
};

struct TxnOutcome {
  partition::Verdict verdict = partition::Verdict::kUndecided;
  Timestamp commit;               // of a committed one
  std::vector<std::string> keys;  // of its record, if there is one
  std::string note;               // of a committed one
  // Set by decide(): this run has committed, and not an earlier run of the same operation.
  bool is_this_run = false;
  partition::PositionRange extent;  // of its record, in place of the persistent `keys`

  bool is_decided() const { return verdict != partition::Verdict::kUndecided; }
};

class TxnMessages {
 public:
  // All outlive it.
  TxnMessages(Host& host, Router& router) : host_(host), router_(router) {}

  Router& cluster() { return router_; }

  // Reads the anchor's record. nullopt: no reply.
  std::optional<TxnOutcome> show(Suspend s, const TxnRef& txn, Time deadline);
  // kOrphaned, kProgressing or empty.
  std::string coordinator_state(Suspend s, const TxnRef& txn, Time deadline);
  // Proposes a commit, or an abort if `commit` is 0. The anchor's reply is the outcome; nullopt: unknown. `of` is the
  // client's operation, which gets the same outcome.
  std::optional<TxnOutcome> decide(Suspend s, const OperationId& id, const std::string& anchor,
                                   Timestamp commit, Time deadline, std::string_view note = {},
                                   const OperationId& of = {},
                                   std::span<const txn::Receipt> receipts = {});
  // Commits or removes the transaction's intents at these keys. False: some may remain.
  bool resolve(Suspend s, const OperationId& id, const TxnOutcome& outcome,
               const std::vector<std::string>& keys, Time deadline);
  bool forget(Suspend s, const OperationId& id, const std::string& anchor, Time deadline);

 private:
  Host& host_;
  Router& router_;
};

// The pauses of a fiber that waits for a newer map, after partitions have refused keys.
class Regrouping {
 public:
  explicit Regrouping(Time deadline) : deadline_(deadline) {}
  // kTimeout: the deadline comes first.
  Result<> pause(Suspend s);

 private:
  const Time deadline_;
  Backoff backoff_{Router::kPauseMin, Router::kPauseMax};
};

// The client's response after decide(). `valid` and `refusal` say why this run has aborted.
Response commit_response(const std::optional<TxnOutcome>& outcome, Result<bool> valid,
                         const std::string& note, const std::string& refusal);
// Between the steps of long work on a loop.
void let_others_run(Suspend s);
// The same, now and then, in a loop that has passed so many keys.
void let_others_run(Suspend s, size_t keys);

txn::Id txn_id_of(const OperationId& id);
Request txn_request(partition::CommandKind kind, const OperationId& id, std::string key,
                    std::string body);

}  // namespace kahuna::node
