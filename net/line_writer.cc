#include "net/line_writer.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

namespace kahuna::net {

struct LineWriter::State {
  std::string take_oldest();
  void serve();

  Options options;
  std::mutex mutex;  // guards the rest, and is free during a write
  std::condition_variable changed;
  std::deque<std::string> lines;
  size_t bytes = 0;
  uint64_t dropped = 0;
  bool is_writing = false, is_closed = false;
};

std::string LineWriter::State::take_oldest() {
  std::string line = std::move(lines.front());
  lines.pop_front();
  bytes -= line.size();
  return line;
}

void LineWriter::State::serve() {
  std::unique_lock lock(mutex);
  for (uint64_t reported = 0;;) {
    changed.wait(lock, [this] { return is_closed || !lines.empty(); });
    if (is_closed) return;
    const std::string line = take_oldest();
    const uint64_t missing = dropped - reported;
    is_writing = true;
    lock.unlock();
    if (missing > 0 && options.write(options.notice(missing))) reported += missing;
    // One write for each line, so that processes that share a pipe do not mix their lines.
    const bool is_written = options.write(line);
    lock.lock();
    is_writing = false;
    if (!is_written) ++dropped;
    if (lines.empty()) changed.notify_all();
  }
}

LineWriter::LineWriter(Options options) : state_(std::make_shared<State>()) {
  state_->options = std::move(options);
  // Signals belong to the main thread.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([state = state_] { state->serve(); });
  pthread_setname_np(thread_.native_handle(), "kahuna-log");
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

LineWriter::~LineWriter() {
  const bool is_idle = flush();
  {
    const std::scoped_lock lock(state_->mutex);
    state_->is_closed = true;
  }
  state_->changed.notify_all();
  is_idle ? thread_.join() : thread_.detach();
}

void LineWriter::add(std::string line) {
  State& state = *state_;
  const std::scoped_lock lock(state.mutex);
  state.bytes += line.size();
  for (; state.bytes > state.options.bytes_max && !state.lines.empty(); ++state.dropped)
    state.take_oldest();
  state.lines.push_back(std::move(line));
  state.changed.notify_all();
}

bool LineWriter::flush() {
  State& state = *state_;
  std::unique_lock lock(state.mutex);
  return state.changed.wait_for(lock, std::chrono::nanoseconds(state.options.flush_timeout.nanos()),
                                [&] { return state.lines.empty() && !state.is_writing; });
}

uint64_t LineWriter::dropped() const {
  const std::scoped_lock lock(state_->mutex);
  return state_->dropped;
}

bool write_blocking(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(written);
      continue;
    }
    if (errno != EAGAIN && errno != EINTR) return false;
    pollfd writable{.fd = descriptor, .events = POLLOUT};
    ::poll(&writable, 1, -1);
  }
  return true;
}

}  // namespace kahuna::net
