// One client of a round. It runs on a fiber, and records its requests in the Round and the History.
#pragma once

#include "kahuna/client/transactions.h"
#include "sim/contention/transcript.h"
#include "sim/frontends/http/caller.h"
#include "sim/frontends/redis/client.h"

namespace kahuna::sim::contention {

inline constexpr Duration kTimeout = Duration::seconds(10);

struct Actor;

struct RequestKind {
  std::string_view name;
  Result<> (*send)(Actor&);
  bool takes_ephemeral_keys = false;
  Api api = Api::kNative;
};
// The kinds that a round mixes, and those that it gives to a few clients only.
std::span<const RequestKind> request_kinds();
extern const RequestKind kSlowReader, kSlowReadOnlyReader, kSlowWriter, kLastAudit;

struct Actor {
  Suspend s;
  Issuer& issuer;
  Round& round;
  client::Client& native;
  http::Caller& http;
  const RequestKind& kind;
  size_t number;
  uint64_t arrival;
  RandomStream random;
  std::function<bool()> is_over;             // the round needs no further request
  std::unique_ptr<redis::Connection> redis;  // only for the kinds of Redis
  bool stalls = false;                       // in its next interactive transaction

  Request& begin(Request request) const;
  template <class T>
  Result<> end(Request& request, const Result<T>& result) const;
};

// A request for `keys` accounts in random order. It writes the first `written`: two at most.
Request draw_request(Actor& actor, size_t keys, size_t written);
Result<client::PlanReply> carry_out(Actor& actor, const client::Plan& plan);

// The request stays at its address.
Request& begin_request(Issuer& issuer, Round& round, uint64_t arrival, Request request);
void end_request(Issuer& issuer, Request& request, const Result<>& outcome, Issuer::Done done = {});

template <class T>
Result<> Actor::end(Request& request, const Result<T>& result) const {
  Result<> outcome = result ? Result<>() : fail(result.error());
  end_request(issuer, request, outcome);
  return outcome;
}

inline int64_t number_in(const std::optional<client::Value>& found) {
  return found ? std::atoll(found->value.c_str()) : 0;
}

}  // namespace kahuna::sim::contention
