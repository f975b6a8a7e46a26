// Finds the commands that full disks refuse.
#pragma once

#include "kahuna/partition/state/command.h"

namespace kahuna::partition {

// True: the command may store a client's value, or begins a split or a merge. Locks, leases and
// sequences do not count: their records are small, and their holders must go on.
bool adds_data(const Command& command);

}  // namespace kahuna::partition
