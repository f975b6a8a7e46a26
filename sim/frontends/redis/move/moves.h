// An import follows a Redis (source.h) into the database of a round (round.h), while importers are
// killed or overlap, and connections break.
//
//   MOV1 a reader of the followed keys sees whole transactions, and none that the source lacks;
//   MOV2 after the cut-over the database has each write of the source once, and its own keys unchanged;
//   MOV3 a key whose time is over stays until the cut-over, and no longer;
//   MOV4 no client changes a followed key before the cut-over, and every client may afterwards;
//   MOV5 an importer's batch that arrives after the cut-over changes nothing.
#pragma once

#include "runtime/timer.h"
#include "sim/frontends/redis/caller.h"
#include "sim/frontends/redis/move/source.h"

namespace kahuna::sim::redis {

class Moves {
 public:
  explicit Moves(Caller& caller) : caller_(caller) {}

  void round(Suspend s, uint64_t arrival, RandomStream& random);
  // Not from inside a fiber.
  void cancel() {
    timer_.cancel();
    importers_.cancel_all();
  }

 private:
  class MoveRound;

  Caller& caller_;
  Timer timer_{*caller_.issuer.host().clock};
  Fibers importers_{*caller_.issuer.host().clock, *caller_.issuer.host().scheduler};
};

}  // namespace kahuna::sim::redis
