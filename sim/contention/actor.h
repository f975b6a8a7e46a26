// One client of a round. It runs on a fiber, and records its requests in the Round and the History.
#pragma once

#include "sim/contention/transcript.h"
#include "sim/frontends/redis/client.h"

namespace kahuna::sim::contention {

struct Actor {
  Suspend s;
  Issuer& issuer;
  Round& round;
  client::Client& native;
  std::unique_ptr<redis::Connection> redis;  // only for the kinds of Redis
  uint64_t arrival;
  RandomStream random;
  std::string_view kind;  // of its next requests
  bool stalls = false;    // in its next interactive transaction
};

struct RequestKind {
  std::string_view name;
  Result<> (*send)(Actor&);
  bool takes_ephemeral_keys = false, is_of_redis = false;
};
std::span<const RequestKind> request_kinds();

// Reads all accounts in a transaction, and then their histories.
void audit_round(Actor& actor);

// The request stays at its address.
Request& begin_request(Issuer& issuer, Round& round, uint64_t arrival, Request request);
void end_request(Issuer& issuer, Request& request, const Result<>& outcome, Issuer::Done done = {});

inline int64_t number_in(const std::optional<client::Value>& found) {
  return found ? std::atoll(found->value.c_str()) : 0;
}

}  // namespace kahuna::sim::contention
