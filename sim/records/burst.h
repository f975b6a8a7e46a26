// A few actors of one client host that work at the same time, and their connections.
//
//   BST1 a round has one burst at a time. Later bursts, of any host, continue it until it is full;
//   BST2 a round is full after a few writes without an outcome, since each doubles the search.
#pragma once

#include "kahuna/client/watch.h"
#include "sim/records/draws.h"

namespace kahuna::sim::records {

class Burst {
 public:
  // `on_end` runs on the fiber of the last actor, so it must not destroy the burst.
  Burst(Issuer& issuer, const Family* family, uint64_t arrival, RandomStream random,
        std::function<void()> on_end);

  // Random calls on one round, and then an audit.
  void start_calls(Transcript& transcript);
  void start_last_audits(Transcript& transcript);
  // Ends the actors and their open calls. A crash of the host destroys the burst without it.
  void stop();

 private:
  void spawn(Round& round, std::function<void(Actor&)> body, bool is_operator = false);
  void make_calls(Actor& actor);
  void audit_next_round();
  void watch(Round& round);

  Issuer& issuer_;
  const Family* const family_;
  const uint64_t arrival_;
  RandomStream random_;
  const std::function<void()> on_end_;
  Mix mix_;
  std::vector<Round*> rounds_;
  size_t spawned_ = 0, running_ = 0;
  size_t calling_ = 0;                            // the actors that still make random calls
  std::unique_ptr<client::Client> other_client_;  // shares no observed version with the host's
  std::optional<client::Watch> watch_;
  redis::Pool redis_{issuer_};
  http::Caller http_;
  Fibers fibers_;  // last, since its fibers use the other members
};

}  // namespace kahuna::sim::records
