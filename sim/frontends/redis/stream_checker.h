// Checks the calls on shared streams, each of which has one consumer group.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

// For each stream, against its state after healing:
//
//   RS1 it has each acknowledged entry once, and no refused one. Ids rise in real time;
//   RS2 a read returns consecutive entries. A short XREAD includes all entries added before it;
//   RS3 the group delivers no entry twice. Each entry that the group has passed is pending until it
//       is acknowledged. A short XREADGROUP has passed all entries added before it;
//   RS4 a pending entry has one consumer.
Judgement check_streams(const Transcript& transcript);

}  // namespace kahuna::sim::redis
