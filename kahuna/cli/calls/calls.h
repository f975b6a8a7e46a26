// Runs the world's loop for a request to the cluster, and reports its error.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/world.h"
#include "kahuna/cli/output/exit_status.h"
#include "kahuna/client/client.h"

namespace kahuna::cli {

// The exit status an error means.
int status_of(ErrorCode code);

// With what to try next.
Error with_advice(Error error, const ConnectOptions& connect);

// Reports the error of a request to the cluster, with what to try next; its exit status.
int failed(const Error& error, const ConnectOptions& connect);

// Runs one turn of the loop. Its clock stands still while a verb waits for standard input or output,
// and a timeout that counted from there could be over before its request is sent.
inline void catch_up(World& world) {
  world.stop();
  world.run();
}

// Runs the loop for `time`, or until it is stopped.
inline void run_for(World& world, Duration time) {
  Clock& clock = *world.host().clock;
  const TimerId timer = clock.call_at(clock.now() + time, [&world] { world.stop(); });
  world.run();
  clock.cancel(timer);
}

// Runs `start(client, arguments…, done)`, which must call done(result) once, to its end.
template <class T, class Start, class... Values>
Result<T> ask(World& world, client::Client& client, Start start, const Values&... arguments) {
  std::optional<Result<T>> answer;
  catch_up(world);
  std::invoke(start, client, arguments..., [&](Result<T> result) {
    answer.emplace(std::move(result));
    world.stop();
  });
  while (!answer) world.run();
  return *std::move(answer);
}

inline client::Options client_options(const ConnectOptions& connect, uint64_t entity = 0) {
  return {.endpoints = connect.endpoints,
          .timeout = connect.timeout,
          .entity = entity,
          .ephemeral = connect.ephemeral,
          .tls = connect.security.tls,
          .credentials = connect.security.credentials,
          .cluster = connect.cluster};
}

// One for a whole verb: it keeps its connections, and what it learned of leaders.
inline std::shared_ptr<client::Client> make_client(World& world, const ConnectOptions& connect) {
  catch_up(world);
  if (auto shared = world.shared_client(connect)) return shared;
  return client::Client::create(world.host(), client_options(connect));
}

template <class T, class Start, class... Values>
Result<T> ask(World& world, const ConnectOptions& connect, Start start,
              const Values&... arguments) {
  return ask<T>(world, *make_client(world, connect), std::move(start), arguments...);
}

}  // namespace kahuna::cli
