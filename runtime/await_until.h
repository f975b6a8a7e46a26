// await() of runtime/fiber.h with a deadline, for operations that may never complete.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "runtime/fiber.h"

namespace kahuna {

// Runs `start(done)`, and returns the argument of `done`; nullopt: it was not called in time.
template <class T, class Start>
std::optional<T> await_until(Suspend s, Clock& clock, Time deadline, Start start) {
  struct Slot {
    std::optional<T> value;
    Callback<void()> wake;
  };
  auto slot = std::make_shared<Slot>();
  slot->wake = s.waker();
  start(Callback<void(T)>([slot](T value) {
    slot->value.emplace(std::move(value));
    if (slot->wake) std::exchange(slot->wake, {})();
  }));
  const TimerId timer = clock.call_at(deadline, [slot] {
    if (slot->wake) std::exchange(slot->wake, {})();
  });
  while (!slot->value && clock.now() < deadline) s.park();
  clock.cancel(timer);
  return std::move(slot->value);
}

}  // namespace kahuna
