// Timers and callbacks that end with their owner. One event loop uses an object.
//
//   Timer     holds one pending task, and cancels it in its destructor;
//   Alarm     is a Timer with a fixed task, which runs at the earliest of the requested times;
//   Lifetime  wraps callbacks, which do nothing once their owner is destroyed.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "runtime/host.h"

namespace kahuna {

class Timer {
 public:
  explicit Timer(Clock& clock) : clock_(clock) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() { cancel(); }

  // Replaces the pending task. The task may start the timer again, or destroy it.
  void start_at(Time deadline, Callback<void()> task) {
    cancel();
    deadline_ = deadline;
    task_ = std::move(task);
    id_ = clock_.call_at(deadline, [this] {
      id_ = 0;
      deadline_ = Time::max();
      std::exchange(task_, {})();
    });
  }
  void start_after(Duration delay, Callback<void()> task) {
    start_at(clock_.now() + delay, std::move(task));
  }
  void cancel() {
    if (id_ == 0) return;
    clock_.cancel(std::exchange(id_, 0));
    deadline_ = Time::max();
    task_.reset();
  }

  bool is_pending() const { return id_ != 0; }
  Time deadline() const { return deadline_; }  // Time::max() without a pending task

 private:
  Clock& clock_;
  TimerId id_ = 0;
  Time deadline_ = Time::max();
  Callback<void()> task_;
};

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  template <class Call>
  auto guard(Call call) const {
    return [alive = std::weak_ptr(alive_), call = std::move(call)](auto&&... arguments) mutable {
      if (!alive.expired()) call(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  // Disables the callbacks at once, for an owner whose destructor could trigger them.
  void end() { alive_.reset(); }

 private:
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

class Alarm : public Lifetime {
 public:
  Alarm(Clock& clock, std::function<void()> task)
      : clock_(clock), task_(std::move(task)), timer_(clock) {}

  void within(Duration delay) { by(clock_.now() + delay); }
  void by(Time time) {
    if (timer_.is_pending() && timer_.deadline() <= time) return;
    timer_.start_at(std::max(time, clock_.now()), [this] { task_(); });
  }

 private:
  Clock& clock_;
  const std::function<void()> task_;
  Timer timer_;
};

}  // namespace kahuna
