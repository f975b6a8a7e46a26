// Sessions whose node is gone, has forgotten them, or does not know itself what has become of their commit. The
// partition of the anchor remembers every commit that was carried out. If it knows of none, a last word takes the place
// of the session's commit, which will never be carried out then.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/compat/cluster.h"

namespace kahuna::gateway::compat {

// The anchor's note of a session that was given up so.
inline constexpr std::string_view kGivenUp = "given up";

// kCommitted, or kAborted. kErrored: the anchor does not answer, or does not remember so much any more.
End end_orphan(Cluster& cluster, Suspend s, const Within& session, const std::string& anchor);

}  // namespace kahuna::gateway::compat
