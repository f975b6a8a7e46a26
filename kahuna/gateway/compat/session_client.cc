#include "kahuna/gateway/compat/session_client.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/client/router_sender.h"
#include "kahuna/node/lock_table/lock_rules.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::gateway::compat {

void SessionClient::ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) {
  const auto kind = partition::CommandKind(request.kind);
  // A commit does not wait for locks either.
  if (kind == partition::kCommit && !passes_locks_) request.age = node::kNoWait;
  Time deadline = cluster_.deadline();
  const bool ends =
      kind == partition::kCommit || kind == partition::kTxnStage || kind == partition::kTxnUnlock;
  if (is_oldest_ && !request.writes) request.age = node::kOldestAge;
  if (!ends) deadline = std::min(deadline, until_);
  node::RouterSender client(
      cluster_.router, random_, operation_, [this] { return cluster_.next_operation(); },
      cluster_.service.view().marks().version, deadline, ephemeral_);
  // The steps that end a transaction return no data, and a full budget must not hold them up.
  if (!ends && kind != partition::kTxnConfirm) client.charge = charge;
  client.ask(std::move(request), std::move(done));
}

}  // namespace kahuna::gateway::compat
