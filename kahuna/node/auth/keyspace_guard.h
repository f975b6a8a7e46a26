// Enforces the accounts of keyspaces on the native port of a cluster without users. With users, only
// administrators reach a keyspace there. Lives on one loop.
//
//   KSG1 a client reads or changes a protected keyspace only as an account with its role `root`;
//   KSG2 a request that reaches all records, such as a backup, needs that role in each protected keyspace;
//   KSG3 each check follows a read of the directory that began after the request arrived. So the
//        node keeps no copy, and a request fails while the directory's partition is down;
//   KSG4 a client enables accounts only as one of their roots. So it never locks itself out halfway.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "kahuna/accounts/protection.h"
#include "kahuna/node/client/keyspaces.h"
#include "kahuna/partition/state/dump.h"
#include "kahuna/partition/state/keyspaces.h"

namespace kahuna::node {

class Caller;

class KeyspaceGuard {
 public:
  using Protection = std::shared_ptr<const accounts::Protection>;

  // Both outlive it.
  KeyspaceGuard(Host& host, FrontendApi& service) : host_(host), service_(service) {}

  // Whether a request of that kind may need a check.
  static bool guards(partition::CommandKind kind) {
    return kind == partition::kKeyspaceWrite || kind == partition::kKeyspaceRead ||
           kind == partition::kKeyspaceAwait || kind == partition::kDump || kind == kSettingRequest;
  }
  // `request` stays valid until `done` runs, which may be at once.
  // Errors: kUnauthenticated, kDenied; kUnavailable and kOverloaded when the node cannot decide now.
  void check(std::shared_ptr<Caller> caller, const Request& request, Callback<void(Result<>)> done);
  // KSG3. Requests that wait together share one read.
  void read(Callback<void(Result<Protection>)> done);

 private:
  void read_for_waiting();

  Host& host_;
  FrontendApi& service_;
  std::optional<Keyspaces> keyspaces_;  // most nodes never need it
  bool is_reading_ = false;
  std::vector<Callback<void(Result<Protection>)>> waiting_;  // for the next read
};

}  // namespace kahuna::node
