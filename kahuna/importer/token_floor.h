// Raises all fencing tokens of a cluster above those of a cluster that it replaces.
#pragma once

#include "kahuna/client/client.h"
#include "runtime/fiber.h"

namespace kahuna::importer {

// The floor follows from the cluster's time, as that of a restore does (partition/format/restored.h).
// It needs admin on all keys, and kTokenFloorLevel. After an error, call it again.
Result<> raise_token_floor(Suspend s, client::Client& client);

}  // namespace kahuna::importer
