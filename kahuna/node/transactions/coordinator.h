// The coordinator runs two-phase commit (commit_run.h) for transactions that do not fit one log entry of one partition:
// their keys lie in several partitions, they have read very many, or some are ephemeral. The leader of the anchor's
// partition coordinates, with a fiber for each transaction on that partition's loop. It also recovers abandoned ones.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/commit_run.h"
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
        map_(map),
        world_{service, messages, timestamps, locks, map, bytes_max},
        resolver_(host, router, map),
        ids_(host, "coordinator") {}

  // `request.deadline` bounds the whole transaction.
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
  void serve(Call&& call, auto respond);
  Response serve_txn_read(Suspend s, const Request& request);
  ReadCheck new_check(Timestamp age, Time deadline);
  void resolve_abandoned(Suspend s, const TxnRef& txn);

  Host& host_;
  Fibers& fibers_;
  Service& service_;
  Timestamps& timestamps_;
  TxnMessages& messages_;
  const partition::Map& map_;
  const CommitWorld world_;
  IntentResolver resolver_;
  OperationIds ids_;  // of its runs
  const uint64_t client_ = ids_.next({}).client;
  std::map<uint64_t, Time> progress_;                // the last step of each run in pieces
  std::set<partition::TransactionName> recovering_;  // transactions
};

}  // namespace kahuna::node
