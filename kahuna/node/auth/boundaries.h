// Hides key names in routes. A partition may begin just before a key, and its boundary then holds that key's name.
#pragma once

#include "kahuna/node/auth/caller.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::node {

// Moves each end of the range inwards until it names no key that the caller may not read. The range
// keeps the keys that the caller may read, so a client still routes by it. It may become empty.
void hide_boundaries(const Caller& caller, partition::Descriptor& range);

}  // namespace kahuna::node
