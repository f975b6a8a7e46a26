// Follows the events of the worlds on this thread, as runtime/probe.h follows their fault points.
#pragma once

#include <cstdint>

namespace kahuna::sim {

class EventObserver {
 public:
  virtual ~EventObserver() = default;
  // Runs outside of any process. `machine` has had a turn in the event; UINT32_MAX: none has.
  virtual void after_event(uint32_t machine) = 0;
};
void set_event_observer(EventObserver* observer);  // null removes it

}  // namespace kahuna::sim
