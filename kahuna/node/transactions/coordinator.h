// The coordinator runs two-phase commit for transactions that do not fit one log entry of one partition: their keys
// lie in several partitions, they have read very many, or some are ephemeral (ephemeral_commit.h). The leader of the
// anchor's partition coordinates. Each transaction is a fiber on that partition's loop, with these steps:
//
//   prepare all partitions; take the commit time; validate the reads at that time; have the anchor decide; reply;
//   resolve the intents.
//
//   TXC1 the commit time is requested after the last partition has prepared, so it is above all earlier reads and
//        writes there;
//   TXC2 the anchor's reply to Decide is the outcome, whatever the coordinator proposed;
//   TXC3 a client that has lost a reply sends its operation again, perhaps to another coordinator. Each run has its
//        own id and intents, and the anchor commits at most one run;
//   TXC4 keys that a partition refuses as out of its range are regrouped by the current map.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/intent_resolver.h"
#include "kahuna/node/transactions/read_check.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::node {

struct Uploaded;

class Coordinator {
 public:
  static constexpr Duration kRecoveryTimeout = Duration::seconds(5);

  // All outlive it.
  Coordinator(Host& host, Fibers& fibers, Service& service, Router& router, Timestamps& timestamps,
              TxnMessages& messages, TxnLocks& locks, const partition::Map& map, size_t bytes_max)
      : host_(host),
        fibers_(fibers),
        service_(service),
        timestamps_(timestamps),
        messages_(messages),
        locks_(locks),
        map_(map),
        resolver_(host, router, map),
        ids_(host, "coordinator"),
        bytes_max_(bytes_max) {}

  // `request.timeout` bounds the whole transaction.
  void commit(Call&& call);
  // For a transaction in pieces (large_commit.h). Null: they are lost.
  void commit(Call&& call, std::shared_ptr<const Uploaded> uploaded);
  // Whether it is such a run of this coordinator, and has made a step lately.
  bool is_progressing(const OperationId& run) const;
  void read(Call&& call);
  void confirm(Call&& call);
  // Recovers the transaction of an abandoned intent or record (txn::Intent; without a key: a record).
  void recover(std::string_view left);
  // The ids of all its runs have this client.
  uint64_t client() const { return client_; }

 private:
  struct Work;
  void serve(Call&& call, auto respond);
  Response run(Suspend s, Request& request);
  Result<> read(const Request& request, Work& work);
  Result<> begin(Suspend s, Work& work);
  Response check_read_only(Suspend s, Work& work);
  Response serve_txn_read(Suspend s, const Request& request);
  Result<bool> prepare(Suspend s, Work& work);
  Result<bool> prepare_persistent(Suspend s, Work& work);
  Result<bool> check(Suspend s, Work& work, Timestamp commit);
  static void drop_guarded_reads(Work& work);
  ReadCheck new_check(Timestamp age, Time deadline);
  void resolve_abandoned(Suspend s, const TxnRef& txn);

  Host& host_;
  Fibers& fibers_;
  Service& service_;
  Timestamps& timestamps_;
  TxnMessages& messages_;
  TxnLocks& locks_;
  const partition::Map& map_;
  IntentResolver resolver_;
  OperationIds ids_;  // of its runs
  const uint64_t client_ = ids_.next({}).client;
  const size_t bytes_max_;
  std::map<uint64_t, Time> progress_;                // the last step of each run in pieces
  std::set<partition::TransactionName> recovering_;  // transactions
};

}  // namespace kahuna::node
