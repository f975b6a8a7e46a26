// Folds the repeated polls and renewals of each process into one line with a count and a span.
// A series is three or more calls of one shape. Any other calls may lie between them.
//
//   FOLD1 writes, notes and open calls are never folded;
//   FOLD2 a changed result ends a series, except for a time to live that counts down;
//   FOLD3 a write or a note ends the process's series of polls. A series of renewals ends only at a
//      write of its key, since the holder of a lock works while it renews. Such a series needs ten calls,
//      because its line hides their order with those writes;
//   FOLD4 a call that ends much later than the series' pace begins a new one, so that a pause shows;
//   FOLD5 series that alternate share a line, if that stays short.
#pragma once

#include <vector>

#include "sim/application/call.h"

namespace kahuna::sim {

// A series takes the place of its first call.
std::vector<TimelineEntry> fold_repeats(std::vector<TimelineEntry> entries);

}  // namespace kahuna::sim
