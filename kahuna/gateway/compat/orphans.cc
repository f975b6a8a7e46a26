#include "kahuna/gateway/compat/orphans.h"

#include <utility>

#include "kahuna/gateway/compat/session_client.h"
#include "kahuna/gateway/compat/session_id.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/txn/attempt.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::gateway::compat {
namespace {

constexpr uint8_t kUnlock = 50;  // kahuna/partition/state/kinds.cc

// Those in the anchor's partition. Its other locks end with their time.
void free_locks(Suspend s, SessionClient& client, const Moment& session,
                const std::string& anchor) {
  txn::Request request{.kind = kUnlock, .writes = true, .key = anchor};
  request.body = make_body([&](auto& builder) {
    const auto position = bytes_in(builder, partition::position_of(anchor));
    return txn::CreateLock(builder, number_of(session), 0, position);
  });
  (void)await<Result<txn::Reply>>(
      s, [&](auto done) { client.ask(std::move(request), std::move(done)); });
}

}  // namespace

End end_orphan(Cluster& cluster, Suspend s, const SessionRef& session, const std::string& anchor) {
  SessionClient client(cluster, operation_of(session.session, session.coordinator_key),
                       /*ephemeral=*/false);
  txn::Attempt fence(client, {.one_partition = true});
  const auto outcome =
      fence.commit(s, {.anchor = anchor, .note = std::string(kGivenUp), .records_outcome = true});
  free_locks(s, client, session.session, anchor);
  if (!outcome) return {.type = Type::kErrored, .anchor = anchor};
  const bool is_committed = *outcome && (*outcome)->note != kGivenUp;
  return {.type = is_committed ? Type::kCommitted : Type::kAborted,
          .anchor = anchor,
          .committed = is_committed ? moment_of((*outcome)->version) : Moment()};
}

}  // namespace kahuna::gateway::compat
