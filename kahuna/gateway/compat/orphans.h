// Finds the outcome of a session whose node is gone, has forgotten it, or does not know the result
// of its commit. The anchor's partition remembers every applied commit. If it has none, an abort
// record takes the commit's place, so that the commit can never be applied later.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/compat/cluster.h"

namespace kahuna::gateway::compat {

// The note of the abort record.
inline constexpr std::string_view kGivenUp = "given up";

// kCommitted, or kAborted. kErrored: the anchor does not answer, or does not remember so much any more.
End end_orphan(Cluster& cluster, Suspend s, const SessionRef& session, const std::string& anchor);

}  // namespace kahuna::gateway::compat
