// Checks the queues of queues.h. A pure function of the transcript.
//
//   RQ1 a popped element was pushed to that queue, by a push that had begun and was not refused;
//   RQ2 no element is popped twice;
//   RQ3 an element leaves before those that were pushed after it, and before a pop finds the queue
//       empty or takes from a later one of its keys. The final read is such a pop, so no element is
//       lost;
//   RQ4 a pop of unknown outcome may take as many elements as it asked for, at any later moment;
//   RQ5 the destination of BLMOVE holds each moved element once, and no others.
#pragma once

#include "sim/checkers/checker.h"
#include "sim/frontends/redis/transcript.h"

namespace kahuna::sim::redis {

Judgement check_queues(const Transcript& transcript);

}  // namespace kahuna::sim::redis
