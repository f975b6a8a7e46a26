// Finds the keys that an earlier import has left, and that the source has deleted since.
//
// A cut-over ends the hold of its keys. So the next import cannot tell them from the keys of other
// Redis clients, and names both kinds instead of deleting them.
#pragma once

#include <functional>
#include <string>

#include "kahuna/follow/target.h"

namespace kahuna::follow {

// Describes each key of Redis that was last written before `began`, when the load of a snapshot began.
Result<> find_left_over_keys(Target& target, Timestamp began,
                             const std::function<void(const std::string& text)>& on_key);

}  // namespace kahuna::follow
