// The cluster that an import writes, with the requests of protocol.h.
#pragma once

#include <functional>
#include <optional>

#include "kahuna/client/client.h"
#include "kahuna/follow/protocol.h"
#include "runtime/fiber.h"

namespace kahuna::follow {

class Target {
 public:
  // `client` outlives it.
  Target(Suspend s, client::Client& client) : s_(s), client_(client) {}

  // One attempt, within the client's timeout.
  Result<Response> try_call(const Request& request, std::string_view value = {});
  // Repeats the request while the cluster is unavailable, busy or full.
  Result<Response> call(const Request& request, std::string_view value = {});
  Result<State> read();
  Result<Timestamp> now();  // by the cluster's clock
  // Empty: the last attempt has succeeded.
  const std::string& trouble() const { return trouble_; }

  // Begins kClearing with a new owner. Fails with is_superseded() if the state is another one.
  // `next` describes the source.
  Result<State> restart(const State& found, State next);
  // Runs the commands, and moves to the phase and position of `next`. The response may be a refusal.
  Result<Response> advance(const State& from, const State& next, std::string_view commands = {});
  // As advance(), for a step that no limit concerns.
  Result<State> move_to(const State& from, const State& next);

  // Both walk over all partitions, and add to `keys`. -1: all databases.
  Result<> remove_held_keys(const State& state, int database, uint64_t& keys);
  // The keys whose own time ends so soon. None: all.
  Result<> release_held_keys(std::optional<int64_t> within_ms, uint64_t& keys);

  // Brings the state's epoch to each partition. A restored cluster has none.
  Result<> fence(const State& state);

  client::Client& client() const { return client_; }
  Suspend suspend() const { return s_; }
  const Clock& clock() const { return s_.fibers().clock(); }
  void sleep(Duration time) { s_.sleep_until(clock().now() + time); }
  uint64_t new_owner() { return client_.draw() | 1; }

 private:
  Result<> walk(Request request, std::optional<int64_t> within_ms, uint64_t& keys);

  Suspend s_;
  client::Client& client_;
  std::string trouble_;
};

// Another importer, or a cut-over, has changed the state.
std::unexpected<Error> superseded();
bool is_superseded(const Error& error);

}  // namespace kahuna::follow
