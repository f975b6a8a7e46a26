// What the parts of a transaction's protocol ask partitions for, in direct style: each function asks whoever
// leads a key, until there is an answer or the deadline has passed (router.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/routing/router.h"
#include "kahuna/partition/transactions.h"
#include "runtime/backoff.h"
#include "runtime/fiber.h"

namespace kahuna::node {

// A transaction as others know it: from an intent, or from its record.
struct TxnRef {
  OperationId id;
  std::string anchor;
  Timestamp age;
  std::string key;  // where the intent lies; empty: of a record

  // From txn::Intent.
  static TxnRef read(std::string_view body);
};

struct TxnOutcome {
  partition::Verdict verdict = partition::Verdict::kUndecided;
  Timestamp commit;               // of a committed one
  std::vector<std::string> keys;  // of its record, if there is one
  std::string note;               // of a committed one
  bool is_this_run =
      false;  // ... by decide(): the run that asked, and no earlier one of its operation

  bool is_decided() const { return verdict != partition::Verdict::kUndecided; }
};

class TxnMessages {
 public:
  // All outlive it.
  TxnMessages(Host& host, Router& router) : host_(host), router_(router) {}

  // The answers are in the order of the requests.
  std::vector<Response> ask_all(Suspend s, std::vector<Request> requests, Time deadline);
  Response ask(Suspend s, Request request, Time deadline);

  // What the anchor knows; nothing: it does not answer.
  std::optional<TxnOutcome> show(Suspend s, const TxnRef& txn, Time deadline);
  // `commit` 0: abort. The anchor's answer is the outcome, whatever was asked; nothing: not known. `of`: the
  // client's operation that it carries out, whose outcome it is then.
  std::optional<TxnOutcome> decide(Suspend s, const OperationId& id, const std::string& anchor,
                                   Timestamp commit, Time deadline, std::string_view note = {},
                                   const OperationId& of = {});
  // Intents of that transaction there become what they say, or go. False: not all of them, as far as is
  // known.
  bool settle(Suspend s, const OperationId& id, const TxnOutcome& outcome,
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

Request txn_request(partition::CommandKind kind, const OperationId& id, std::string key,
                    std::string body);

}  // namespace kahuna::node
