// The relations between the fields of different owners. The simulator checks them after each step of a
// replica. The parts check G1 to G8 of groups.h where they act, in every build.
#pragma once

#include "kahuna/node/replica/state/group.h"
#include "runtime/check.h"

namespace kahuna::node {

inline void check_invariants(const Group& group) {
  const raft::Status status = group.replica.status();
  CHECK_EQ(static_cast<bool>(group.install), status.stateless);  // G6
  if (group.install) return;
  CHECK(static_cast<bool>(group.claim));
  CHECK_LE(group.applied(), status.commit);
  if (const auto& waiting = group.apply->waiting; !waiting.empty())
    CHECK_LE(waiting.back().index, status.commit);
  if (!group.leads()) return;

  const Proposals& proposals = *group.leadership->proposals;
  if (!proposals.writes.empty()) {
    CHECK_LT(group.applied(), proposals.writes.front().at.index);  // G4
    CHECK_EQ(proposals.writes.front().at.term, group.leadership->term);
    CHECK_LE(proposals.writes.back().at.index, status.last.index);
  }
  if (proposals.has_timestamp) CHECK(proposals.held.empty());  // G4
  const EphemeralState& ephemeral = *group.leadership->ephemeral;
  const bool has_store = ephemeral.store || ephemeral.is_opening();
  if (ephemeral.transfer) CHECK(has_store);
  // EPH4: no planned change of leader begins before the attempt to log the store has ended.
  if (has_store && group.replica.transferring())
    CHECK(ephemeral.transfer && ephemeral.transfer->outcome);
}

}  // namespace kahuna::node
