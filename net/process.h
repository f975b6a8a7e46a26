// What main() sets up once per process, before any Loop runs or thread starts.
#pragma once

#include <memory>

#include "net/loop.h"
#include "runtime/callback.h"
#include "runtime/error.h"

namespace kahuna::net {

// Writing to a closed socket or pipe, or beyond the limit on the size of files, is an error and not a
// signal.
void ignore_write_signals();
// As they were before: for a program that this one starts.
void restore_write_signals();

bool is_ignored(int signal);
// An ignored SIGCHLD is inherited, and makes the kernel discard the exit statuses of children.
void keep_child_statuses();
// SIGINT and SIGTERM stop a daemon, even if its parent ignored them. Other signals are unblocked. An
// ignored SIGHUP stays ignored, as nohup intends.
void reset_signals_for_daemon();

// Raises the limit of open descriptors to the hard limit; returns the limit in force.
uint64_t raise_descriptor_limit();
// As it was before: for a program that this one starts.
void restore_descriptor_limit();

// While it lives, SIGINT and SIGTERM run a callback on a loop. At most one per process; create it
// before threads start, so that all of them leave these signals to it.
class TerminationSignals {
 public:
  // `on_signal(number)` runs on `loop` for each signal, also for SIGHUP if `hangup`: when a terminal is
  // closed. SIGINT and SIGHUP stay ignored if they are. The loop must outlive this.
  static Result<std::unique_ptr<TerminationSignals>> create(Loop& loop,
                                                            Callback<void(int)> on_signal,
                                                            bool hangup = false);
  ~TerminationSignals();
  // When the loop runs no more: waits up to `limit` for a signal. A signal that came after the last
  // turn counts too. Returns its number, or 0 when none came. Nothing is reported afterwards, and
  // the signals stay blocked, so that a program which exec() starts here receives those that are
  // sent meanwhile.
  int wait(Duration limit);
  TerminationSignals(const TerminationSignals&) = delete;

 private:
  struct State;
  explicit TerminationSignals(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace kahuna::net
