// The note of a receipt gives a unit that is sent again the outcome of its first run. The
// partition stores the outcome if it can (partition/format/notes.h). A longer one stays in the memory
// of the node that has run the unit, and the note names it. So only that node's failure loses it.
//
// A unit with an `origin`, its client's node, also leaves the outcome there before the commit.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/redis/cluster/unit.h"
#include "runtime/fiber.h"

namespace kahuna::gateway::redis {

void serve_kept_outcomes(ServerContext& context);

std::string make_note(ServerContext& context, const Outcome& outcome, NodeId origin);
// kInvalid: the outcome is lost.
Result<Outcome> outcome_of_note(Suspend s, ServerContext& context, std::string_view note,
                                NodeId origin);

}  // namespace kahuna::gateway::redis
