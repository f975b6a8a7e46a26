// Reads that follow the writes of a round. The checker compares them with the model, and so with
// each other.
#pragma once

#include "sim/records/actor.h"

namespace kahuna::sim::records {

// Gets each key that was written, and then reads them in a transaction or a listing.
void audit(Actor& actor);
// Also waits until short holds, and keys with a short time to live or an ended lease, are gone.
// False: a read has failed. Other checks decide whether the cluster must serve it.
bool audit_after_healing(Actor& actor);
// Compares DBSIZE with KEYS. No client may write meanwhile.
void audit_key_count(Actor& actor);

}  // namespace kahuna::sim::records
