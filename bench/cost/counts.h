// The counts, and the switch that says whether the running code belongs to a counted server.
//
// The switch also turns callgrind's collection on and off. The program has one thread.
#pragma once

#include <cstdint>

namespace kahuna::cost {

// README.md defines each count.
struct Counts {
  uint64_t allocations = 0, allocated_bytes = 0, copied_bytes = 0;
  uint64_t engine_rows = 0, engine_bytes = 0, journal_bytes = 0;
  uint64_t raft_messages = 0, sends = 0, sent_bytes = 0;
};

inline constinit Counts counts;
inline constinit bool is_counting = false;

inline void add(uint64_t& count, uint64_t amount) {
  if (is_counting) count += amount;
}

// Sets the switch for a scope. The scope must not suspend its fiber.
class Counting {
 public:
  explicit Counting(bool on) : before_(is_counting) { set(on); }
  ~Counting() { set(before_); }
  Counting(const Counting&) = delete;
  Counting& operator=(const Counting&) = delete;

 private:
  static void set(bool on);
  const bool before_;
};

// These three do nothing outside callgrind. Instrumented code runs many times slower.
void start_instrumentation();
void stop_instrumentation();
// Writes the instructions since the last call to the next numbered profile.
void write_profile(const char* name);

}  // namespace kahuna::cost
