// One client of a round. It runs on a fiber, makes one call after the other, and records each in
// the Round and in the History.
#pragma once

#include "sim/frontends/http/operations.h"
#include "sim/frontends/redis/client.h"
#include "sim/records/transcript.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::records {

struct Actor {
  Suspend s;
  Issuer& issuer;
  const Family* family;
  Round& round;
  client::Client& durable;
  redis::Pool& redis;
  http::Caller& http;
  uint64_t arrival;
  RandomStream random;
  bool is_ephemeral = false;  // of the call that is under way

  client::Client& native() { return is_ephemeral ? issuer.ephemeral_client() : durable; }
  const Workload& workload() const { return issuer.state().workload; }
  // The call stays at its address.
  Call& begin(Call call);
  void end(Call& call, Result<> outcome);
  int64_t now_ms() const;
  // Ends during the next few calls.
  int64_t short_ttl_ms();
  void sleep(int64_t ms) { s.sleep_until(issuer.host().clock->now() + Duration::millis(ms)); }
  // Fails the run. Returns an unknown outcome.
  std::unexpected<Error> reject(const std::string& text);

  // Calls a function of the client library, and waits for its result.
  template <class T, class Function, class... Arguments>
  Result<T> request(Function function, const Arguments&... arguments) {
    return await<Result<T>>(
        s, [&](auto done) { std::invoke(function, native(), arguments..., std::move(done)); });
  }
  // A route to any node, and a request id of the call's own.
  http::Arrival over_http(const Call& call);

  std::string name(const Step& step) const { return round.name(step.key); }
  // The number of a lease in the round; above kLeases for a foreign one.
  size_t lease_number(uint64_t id) const;
  // Records an item of a scan or listing in the call's first read of that key.
  void note_item(Call& call, const std::string& key, Seen seen);
};

// Ends the calls of a round whose actors are gone.
void abandon_calls(Issuer& issuer, Round& round);

// The error of a call whose client has closed its connection on purpose.
inline constexpr std::string_view kHasHungUp = "the client has hung up";

inline const Seen kAbsent{.exists = false};
inline const Seen kUnreadList{.exists = true, .type = Type::kList};
// Of a string.
Seen seen_of(std::string_view value, std::optional<int64_t> revision = {},
             std::optional<int64_t> version = {}, std::optional<int64_t> ttl_ms = {});
Seen seen_of(const client::Value& value, std::optional<Duration> ttl = {});
// For a read that has asked for the stored form of a list.
Seen of_stored_form(Seen seen);
// Puts reads of the first `names` keys of its store before the call's steps. They find nothing until
// note_item().
void prepend_scan(Call& call, size_t names);
// A put has met a lease that has ended. Its call becomes a report of that end.
void note_ended_lease(Call& call);

}  // namespace kahuna::sim::records
