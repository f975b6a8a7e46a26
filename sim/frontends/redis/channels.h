// The part of the workload `redis` that publishes and subscribes. A few subscribers stay until their
// connection ends, and new ones take their place.
//
// The events of a key count as the messages of one publisher. The key's name has the first number.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

class Channels {
 public:
  static constexpr std::string_view kPrefix = "redis-channel";

  explicit Channels(Caller& caller) : caller_(caller) {}

  // Starts a subscriber if there are few, and publishes on one connection.
  void round(Suspend s, uint64_t arrival, RandomStream& random);
  // After healing: waits until each subscriber has its messages or is disconnected.
  void settle(Suspend s, Issuer::Done done);

 private:
  void subscribe(Suspend s, uint64_t arrival, RandomStream& random);
  void publish(Suspend s, Connection& connection, uint64_t arrival, uint64_t publisher,
               RandomStream& random);
  // Changes a new key in several ways, and deletes it or lets it expire.
  void end_key(Suspend s, uint64_t arrival, RandomStream& random);
  // Subscribes to a private channel and leaves it again.
  void unsubscribe(Suspend s, uint64_t arrival, RandomStream& random);

  Caller& caller_;
};

//   RP1 a subscriber gets only messages of its channels that were published and not refused;
//   RP2 it gets each at most once, and the acknowledged ones of a publisher in their order;
//   RP3 if it stays connected, it gets every acknowledged message that was sent after its
//       subscription was acknowledged;
//   RP4 it gets no acknowledged message of a publisher after it has missed such a one.
Judgement check_channels(const Transcript& transcript);

}  // namespace kahuna::sim::redis
