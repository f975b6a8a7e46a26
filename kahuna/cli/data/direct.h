// Blocking calls to a cluster for verbs, and error reports for verbs that also use files.
#pragma once

#include "kahuna/cli/calls/announcement.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/text.h"
#include "runtime/fiber.h"
#include "schemas/kinds_generated.h"

namespace kahuna::cli {

// Runs `body(Suspend)` in a fiber, to its end.
template <class Body>
auto in_fiber(World& world, Body body) {
  std::optional<std::invoke_result_t<Body, Suspend>> result;
  Fibers fibers(*world.host().clock, *world.host().scheduler);
  fibers.spawn("verb", [&](Suspend s) {
    result.emplace(body(s));
    world.stop();
  });
  while (!result) world.run();
  return *std::move(result);
}

// Calls `start(i, done)` for each i below `count`, and waits for all results.
template <class T, class Start>
Result<std::vector<T>> ask_each(World& world, size_t count, Start start) {
  std::vector<T> results(count);
  std::optional<Error> error;
  size_t left = count;
  for (size_t i = 0; i < count; ++i)
    start(i, [&, i](Result<T> result) {
      if (result)
        results[i] = *std::move(result);
      else if (!error)
        error = result.error();
      if (--left == 0) world.stop();
    });
  while (left > 0) world.run();  // NOLINT(bugprone-infinite-loop)
  if (error) return fail(*error);
  return results;
}

// After a failure the command goes on without its line.
inline void announce_to_audit_log(World& world, client::Client& client,
                                  const std::string& command) {
  const client::Request request = audit_announcement(command);
  (void)ask<client::Reply>(world, client, [&](auto& its, auto done) { its.ask(request, done); });
}

// Like failed(), but a file error gets status 1 and no advice about the cluster.
inline int failed_with_files(const Error& error, const ConnectOptions& connect) {
  using enum ErrorCode;
  for (const ErrorCode code : {kDamaged, kIo, kNotFound, kInUse, kVersion}) {
    if (error.code != code) continue;
    report_error(error, connect.json);
    return kNegative;
  }
  return failed(error, connect);
}

}  // namespace kahuna::cli
