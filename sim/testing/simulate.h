// Tests an application against a simulated cluster under faults (docs/guides/test-python.md).
//
// Each process is a fiber on a machine of its own. It must take its time, timers and connections
// from host(). The seeds run in forked children, so call simulate() before any thread starts.
#pragma once

#include <functional>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>

#include "kahuna/client/transactions.h"

namespace kahuna::sim::app {

struct Options {
  uint64_t seeds = 200, first_seed = 1;
  size_t nodes = 3;
  std::string faults;  // "": drawn; "off"; or kinds, separated by commas
  std::string replay;  // the token that a failure prints; the default is $KAHUNA_REPLAY
  std::string report = "kahuna-report.html";  // written after a failure; "": none
};

struct SpawnOptions {
  bool crashes = true;
  bool restarts = false;   // after a crash or an error
  bool is_daemon = false;  // run() does not wait for it
};

class Process;
// An error of a spawned process only ends it, unless it is kInvalid or kTooLarge. Those fail the
// test, as does any error of the test's own function.
using Body = std::function<Result<>(Process&)>;

class Process {
 public:
  virtual ~Process() = default;

  virtual Suspend suspend() = 0;
  virtual Host& host() = 0;
  virtual client::Client& client() = 0;

  // These calls appear on the timeline. put() returns whether its conditions held.
  Result<std::optional<std::string>> get(std::string_view key);
  Result<bool> put(std::string_view key, std::string_view value, client::SetOptions options = {});
  Result<> transaction(const std::function<Result<>(Suspend, client::Transaction&)>& body,
                       client::TransactionOptions options = {});
  // Any other call that takes a Callback<void(Result<T>)>, as for await().
  template <class T, class Start>
  Result<T> call(std::string_view text, Start start) {
    const uint64_t number = begin_call(text);
    Result<T> result = await<Result<T>>(suspend(), std::move(start));
    if (!result) return fail_call(number, result.error());
    end_call(number, "ok");
    return result;
  }

  virtual void sleep(Duration length) = 0;
  // Marks a place at which the process may be paused or crash.
  virtual void point(std::string name) = 0;
  virtual void note(std::string_view text) = 0;
  // The true time, which no real process could know.
  virtual Duration now() = 0;
  // Fails the test unless `holds`, and then does not return.
  virtual void check(bool holds, std::string_view text,
                     std::source_location where = std::source_location::current()) = 0;
  // `kind`: "pause", "cut" or "crash". `target` names a process or a node, such as "n1".
  virtual void inject(std::string_view kind, std::string_view target, Duration length = {}) = 0;

  // The process starts with the next run(), or at once during one.
  virtual void spawn(std::string name, Body body, SpawnOptions options = {}) = 0;
  // `body` reads one snapshot, again and again during run() and once at its end.
  virtual void invariant(std::function<Result<>(Process&, client::Transaction&)> body) = 0;
  // For the test's own function. Injects faults until the processes end or `length` is over, and
  // then heals everything.
  virtual void run(std::optional<Duration> length = {}) = 0;

 protected:
  virtual uint64_t begin_call(std::string_view text) = 0;
  virtual void end_call(uint64_t number, std::string_view result) = 0;
  virtual std::unexpected<Error> fail_call(uint64_t number, const Error& error) = 0;
};

// Calls `test` afresh for each seed. Prints a summary, or the minimised failure and how to replay
// it. Returns whether all seeds have passed.
bool simulate(const Body& test, const Options& options = {});

}  // namespace kahuna::sim::app
