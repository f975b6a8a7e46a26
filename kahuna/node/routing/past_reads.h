// Reads of the past apply the retention by the node's last timestamp (RUL4 of
// partition/format/retention_rules.h). On an idle node that one is old, so they wait for a new one.
#pragma once

#include "kahuna/node/api/request.h"
#include "kahuna/partition/format/retention_rules.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::node {

inline bool needs_new_timestamp(const Request& read, const partition::SharedRetention* retention,
                                const Clock& clock) {
  const bool is_history = read.kind() == partition::kind_of(partition::RequestKind::History);
  const bool may_name_a_revision = read.kind() == partition::kind_of(partition::RequestKind::Read);
  if (read.at == kLatest && !is_history && !may_name_a_revision) return false;
  if (!retention || read.ephemeral || partition::properties_of(read.kind()).is_of_nodes ||
      !retention->is_outdated(Timestamp(), clock.now()))
    return false;
  if (is_history || (read.at != kLatest && retention->is_outdated(read.at, clock.now())))
    return true;
  if (!may_name_a_revision) return false;
  const auto body = Body<keys::Read>::read(read.command.body);
  return body && (*body)->revision() >= 0;
}

}  // namespace kahuna::node
