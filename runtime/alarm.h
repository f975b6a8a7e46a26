// Runs one task at the earliest of the times that were asked for. It ends with its owner.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "runtime/host.h"

namespace kahuna {

class Alarm {
 public:
  Alarm(Clock& clock, std::function<void()> task) : clock_(clock), task_(std::move(task)) {}
  Alarm(const Alarm&) = delete;
  ~Alarm() { clock_.cancel(timer_); }

  void within(Duration pause) { by(clock_.now() + pause); }
  void by(Time time) {
    if (timer_ && at_ <= time) return;
    clock_.cancel(timer_);
    at_ = std::max(time, clock_.now());
    timer_ = clock_.call_at(at_, [this] {
      timer_ = 0;
      task_();
    });
  }

  // A callback that does nothing once the alarm is gone.
  template <class Call>
  auto guarded(Call call) const {
    return
        [alive = std::weak_ptr<char>(alive_), call = std::move(call)](auto&&... arguments) mutable {
          if (!alive.expired()) call(std::forward<decltype(arguments)>(arguments)...);
        };
  }

 private:
  Clock& clock_;
  const std::function<void()> task_;
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
  TimerId timer_ = 0;
  Time at_;
};

}  // namespace kahuna
