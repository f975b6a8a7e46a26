// Compares each reply on private keys with the model (model.h). A pure function of the transcript.
//
// It follows all states that the keys may be in:
//
//   RK1 a write whose outcome is unknown takes effect once at any later moment, or never;
//   RK2 a command with any other error has no effect;
//   RK3 a key may expire once the fastest clock has passed its time to live, and not before;
//   RK4 no EXEC runs behind a refused WATCH.
//
// It does not check that a key expires in time. It leaves a session when more than kUnknownWritesMax
// writes have an unknown outcome, since their orders are too many. It also leaves at an unknown write whose
// effect only its reply would show (has_chosen_effect()).
#pragma once

#include "sim/checkers/checker.h"
#include "sim/frontends/redis/transcript.h"

namespace kahuna::sim::redis {

inline constexpr size_t kUnknownWritesMax = 4;

// Judgement::checked counts the replies that were compared.
Judgement check_replies(const Transcript& transcript);

}  // namespace kahuna::sim::redis
