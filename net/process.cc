#include "net/process.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <thread>

#include "net/errors.h"
#include "runtime/check.h"

namespace kahuna::net {
namespace {

std::atomic<bool> installed{false};
std::atomic<rlim_t> given_limit{0};  // of descriptors; 0: not raised
std::atomic<sighandler_t> given_pipe_action{SIG_DFL}, given_size_action{SIG_DFL};

}  // namespace

void ignore_write_signals() {
  given_pipe_action = signal(SIGPIPE, SIG_IGN);
  given_size_action = signal(SIGXFSZ, SIG_IGN);
}

void restore_write_signals() {
  signal(SIGPIPE, given_pipe_action);
  signal(SIGXFSZ, given_size_action);
}

bool is_ignored(int signal) {
  struct sigaction action = {};
  return sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

void keep_child_statuses() {
  signal(SIGCHLD, SIG_DFL);
}

void reset_signals_for_daemon() {
  for (const int number : {SIGINT, SIGTERM})
    if (is_ignored(number)) signal(number, SIG_DFL);
  // These may be pending since before exec(), and wait for TerminationSignals.
  sigset_t others = {};
  sigfillset(&others);
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) sigdelset(&others, number);
  pthread_sigmask(SIG_UNBLOCK, &others, nullptr);
}

uint64_t raise_descriptor_limit() {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  if (limit.rlim_cur < limit.rlim_max) {
    const rlim_t before = std::exchange(limit.rlim_cur, limit.rlim_max);
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0)
      given_limit = before;
    else
      limit.rlim_cur = before;
  }
  return limit.rlim_cur;
}

void restore_descriptor_limit() {
  rlimit limit = {};
  if (given_limit == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = given_limit;
  setrlimit(RLIMIT_NOFILE, &limit);
}

// A thread waits for the signals, which every other thread blocks, and posts them to the loop. The
// callback is called on the loop's thread only; it is shared with tasks that may outlive this.
struct TerminationSignals::State {
  explicit State(Loop& target) : loop(target) {}
  Loop& loop;
  // `unheard`: the last signal that was not reported, or 0.
  struct Listener {
    Callback<void(int)> on_signal;
    std::atomic<int> unheard{0};
  };
  std::shared_ptr<Listener> listener;
  sigset_t signals = {};
  sigset_t before = {};
  std::thread thread;

  void serve() {
    for (;;) {
      siginfo_t info = {};
      const int number = sigwaitinfo(&signals, &info);
      if (number < 0) continue;
      if (info.si_code == SI_QUEUE && info.si_value.sival_ptr == this) return;  // by stop()
      listener->unheard.store(number);
      // A full queue loses the signal; people press the keys again.
      loop.post_remote([number, weak = std::weak_ptr(listener)] {
        const auto alive = weak.lock();
        if (!alive) return;
        alive->unheard.store(0);
        alive->on_signal(number);
      });
    }
  }
  void stop() {
    if (!thread.joinable()) return;
    // Not lost in a SIGTERM from outside, which is for the process and not for this thread.
    CHECK_EQ(pthread_sigqueue(thread.native_handle(), SIGTERM, {.sival_ptr = this}), 0);
    thread.join();
  }
};

Result<std::unique_ptr<TerminationSignals>> TerminationSignals::create(
    Loop& loop, Callback<void(int)> on_signal, bool hangup) {
  CHECK(!installed.exchange(true));
  auto state = std::make_unique<State>(loop);
  state->listener = std::make_shared<State::Listener>();
  state->listener->on_signal = std::move(on_signal);
  sigemptyset(&state->signals);
  // The kernel queues a blocked signal even if it is ignored.
  if (!is_ignored(SIGINT)) sigaddset(&state->signals, SIGINT);
  sigaddset(&state->signals, SIGTERM);
  if (hangup && !is_ignored(SIGHUP)) sigaddset(&state->signals, SIGHUP);
  const int error = pthread_sigmask(SIG_BLOCK, &state->signals, &state->before);
  if (error != 0) {
    installed.store(false);
    return fail(error_from_errno(error, "block signals"));
  }
  state->thread = std::thread([running = state.get()] { running->serve(); });
  pthread_setname_np(state->thread.native_handle(), "kahuna-signals");
  return std::unique_ptr<TerminationSignals>(new TerminationSignals(std::move(state)));
}

TerminationSignals::TerminationSignals(std::unique_ptr<State> state) : state_(std::move(state)) {}

int TerminationSignals::wait(Duration limit) {
  state_->stop();
  if (const int number = state_->listener->unheard.exchange(0)) return number;
  constexpr int64_t kSecond = 1'000'000'000;
  const timespec left{limit.nanos() / kSecond, limit.nanos() % kSecond};
  return std::max(sigtimedwait(&state_->signals, nullptr, &left), 0);
}

TerminationSignals::~TerminationSignals() {
  state_->stop();
  pthread_sigmask(SIG_SETMASK, &state_->before, nullptr);
  installed.store(false);
}

}  // namespace kahuna::net
