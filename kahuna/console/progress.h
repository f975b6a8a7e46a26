// A progress line on the terminal, which is erased before any other output. Nothing is written unless
// standard error is a terminal.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::console {

// Whether standard error is a terminal. Checks on every call, since a child process may have other
// descriptors.
bool shows_progress();

// Replaces the line. The text is ASCII, and is cut to the terminal's width.
void show_progress(std::string_view text);
void hide_progress();

// "12 of 400 seeds (3 %), 25 s, about 13 min to go", from how many are done and how long it took.
std::string progress_text(uint64_t done, uint64_t all, std::string_view things,
                          std::chrono::duration<double> elapsed);

// Limits the rate of progress lines: due() is true at once, and then at most once an interval.
class Pace {
 public:
  explicit Pace(std::chrono::milliseconds interval = std::chrono::milliseconds(200))
      : interval_(interval) {}
  bool due();
  std::chrono::duration<double> elapsed() const { return Clock::now() - began_; }

 private:
  using Clock = std::chrono::steady_clock;
  std::chrono::milliseconds interval_;
  Clock::time_point began_ = Clock::now(), next_ = began_;
};

}  // namespace kahuna::console
