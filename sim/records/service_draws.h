// Random requests about a round's locks, leases and sequence.
#pragma once

#include "sim/records/draws.h"

namespace kahuna::sim::records {

LockStep draw_lock_step(Actor& actor, const Mix& mix);
// The round has a lease.
LeaseStep draw_lease_step(Actor& actor);
SequenceStep draw_sequence_step(Actor& actor);
// Whether nodes reserve blocks of the round's sequence.
bool has_blocks(const Round& round);

// Grants those leases of the round that it lacks, until one request fails.
void grant_leases(Actor& actor);

}  // namespace kahuna::sim::records
