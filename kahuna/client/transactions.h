// Transactions: reads and writes of any keys that take effect together, at one instant, or not at all.
//
//   run(host, client, {}, [](Transaction& t, Callback<void(Result<>)> end) { … }, done);
//
// The body may run several times: it restarts when another transaction has changed what it read,
// and older attempts have priority. So it should only read and write through `t`. Code on a fiber
// (runtime/fiber.h) passes its Suspend, and needs no callbacks.
//
//   CTX1 all reads of an attempt show one instant, and its own writes;
//   CTX2 a serializable transaction commits at one instant between its begin and its end, as if
//      alone. A snapshot transaction reads at one instant and writes at another, and no other
//      transaction writes the same keys in between;
//   CTX3 the error kUnknown means that it may have been committed. All others mean that it was not;
//   CTX4 serializable transactions, Plans and plain writes have one order, which is that of real
//      time. For that a transaction that only reads may have to restart too (docs/reference/guarantees.md).
//
// The client outlives its transactions. If it is destroyed while one runs, `done` is dropped.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/txn/attempt.h"
#include "runtime/fiber.h"

namespace kahuna::client {

using txn::Committed;
using txn::Isolation;
using txn::LockMode;
using txn::TransactionOptions;
using Transaction = txn::Attempt;

// Runs `body` and commits its writes. Retries conflicts until the timeout, then fails with
// kTimeout. An error of the body aborts the transaction. It is returned if the body's reads have
// held at one instant; otherwise the body runs again. `host` is the client's.
using TransactionBody = std::function<void(Transaction&, Callback<void(Result<>)> end)>;
void run(Host& host, Client& client, TransactionOptions options, TransactionBody body,
         Callback<void(Result<Committed>)> done);
Result<Committed> run(Suspend s, Host& host, Client& client, TransactionOptions options,
                      const std::function<Result<>(Suspend s, Transaction&)>& body);

// --- known beforehand: one request ---

struct Condition {
  enum class Of : uint8_t {
    kValue = 0,     // never holds when there is no such key
    kVersion = 1,   // when it was written last; 0: there is no such key
    kCreated = 2,   // ... when it was created; 0 likewise
    kWrites = 3,    // since its creation, inclusive; 0 likewise
    kRevision = 4,  // -1: there is no such key
    kLease = 5
  };
  enum class Relation : uint8_t { kEqual = 0, kNotEqual = 1, kLess = 2, kGreater = 3 };
  std::string key;
  Of of = Of::kValue;
  Relation relation = Relation::kEqual;
  int64_t number = 0;
  std::string value;  // kValue
};

struct Step {
  enum class What : uint8_t { kGet = 0, kPut = 1, kDelete = 2 };
  What what = What::kGet;
  std::string key;
  std::string value;
  std::optional<Duration> ttl;  // none or zero: the key does not expire
};

// Runs `then` if all conditions hold, else `otherwise`. Steps see earlier steps' effects. A key is
// written once.
struct Plan {
  std::vector<Condition> conditions;
  std::vector<Step> then, otherwise;
  // A retry whose first results are not stored succeeds without any, in place of kUnknown.
  bool accepts_lost_results = false;
};

struct PlanReply {
  struct Found {
    bool done = false;  // of a get: there is such a key; of a delete: there was
    Value value;        // of a get
    Timestamp created;
    Revision created_revision;
    Duration ttl = {};   // remaining; zero: it does not expire
    uint64_t lease = 0;  // 0: none
  };
  bool held = false;  // `then` ran
  Timestamp version;  // of the writes
  // The results of the steps that ran, in order.
  std::vector<Found> results;
  bool replayed = false;
};
void carry_out(Host& host, Client& client, Plan plan, std::optional<Duration> timeout,
               Callback<void(Result<PlanReply>)> done);
// The same without a copy of a large plan.
void carry_out_shared(Host& host, Client& client, std::shared_ptr<const Plan> plan,
                      std::optional<Duration> timeout, Callback<void(Result<PlanReply>)> done);

}  // namespace kahuna::client
