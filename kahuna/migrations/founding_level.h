// What follows from the level at which a cluster was founded (node::Founding::level).
#pragma once

#include "runtime/ids.h"

namespace kahuna::migrations {

// Whether its leaders stay together until an operator decides. Those of older clusters stay spread.
bool gathers_leaders(SemanticLevel founded);
// Whether meta would record that a restore has founded it.
bool records_restores(SemanticLevel founded);

}  // namespace kahuna::migrations
