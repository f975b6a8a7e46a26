// Carries out transactions that one entry of one partition cannot: their keys lie in several, or they rest on
// very many. Whoever leads the partition of a transaction's anchor coordinates it:
//
//   prepare all partitions; take the commit time; check that what was read is still the newest then; have the
//   anchor decide; answer; settle.
//
//   D1 the commit time is asked for after the last partition has prepared, so it is above all that was read
//      or written there before;
//   D2 the anchor's answer to Decide is the outcome, whatever was asked for;
//   D3 a client that has lost an answer sends its operation again, perhaps to another coordinator. Each run has
//      an id of its own, and intents of its own; the anchor lets one of them count;
//   D4 keys that a partition refuses as out of its range are grouped anew, by the map of that moment.
//
// Lives on the home loop; each transaction is a fiber.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/intent_resolver.h"
#include "kahuna/node/transactions/read_check.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/map.h"

namespace kahuna::node {

class Coordinator {
 public:
  static constexpr Duration kSeesToPatience = Duration::seconds(5);
  using Done = Callback<void(Response&&)>;

  // All outlive it.
  Coordinator(Host& host, Fibers& fibers, Service& service, Router& router, Timestamps& timestamps,
              TxnMessages& messages, const partition::Map& map, size_t bytes_max)
      : host_(host),
        fibers_(fibers),
        service_(service),
        timestamps_(timestamps),
        messages_(messages),
        map_(map),
        settler_(host, router, map),
        client_(host.random("coordinator").next() | 1),
        bytes_max_(bytes_max) {}

  // A `commit`, a `txn-confirm`, or a `txn-read` whose earlier reads lie in several partitions.
  static bool serves(partition::CommandKind kind) {
    return kind == partition::kCommit || kind == partition::kTxnConfirm ||
           kind == partition::kTxnRead;
  }
  // `request.timeout` says how long it may take.
  void ask(Request&& request, Done done);
  // An intent or a record that was left (txn::Intent; without a key: a record).
  void see_to(std::string_view left);

 private:
  struct Work;
  Response run(Suspend s, Request& request);
  Result<> read(const Request& request, Work& work);
  // Of a transaction that is known beforehand: reads what it needs, and makes it one that reads and writes.
  // `at` 0: at a new timestamp.
  Result<> resolve(Suspend s, Work& work, Timestamp at);
  // ... and that writes nothing.
  Response read_plan(Suspend s, Work& work);
  Result<> begin(Suspend s, Work& work);
  Response check_alone(Suspend s, Work& work);
  Response read_near(Suspend s, const Request& request);
  Result<bool> prepare(Suspend s, Work& work);
  Result<bool> check(Suspend s, Work& work, Timestamp commit);
  ReadCheck new_check(Timestamp age, Time deadline);
  void tidy(Suspend s, const TxnRef& txn);

  Host& host_;
  Fibers& fibers_;
  Service& service_;
  Timestamps& timestamps_;
  TxnMessages& messages_;
  const partition::Map& map_;
  Settler settler_;
  const uint64_t client_;  // of its runs' ids
  uint64_t sequence_ = 0;
  const size_t bytes_max_;
  std::set<partition::TransactionName> tidied_;  // at present
};

}  // namespace kahuna::node
