#include "kahuna/console/progress.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "kahuna/console/output.h"

namespace kahuna::console {
namespace {

bool is_showing = false;

size_t columns() {
  winsize size{};
  if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col < 2) return 79;
  return size.ws_col - size_t{1};  // the last column would wrap on some terminals
}

// Whole units, the two largest.
std::string rough(double seconds) {
  const auto whole = static_cast<uint64_t>(std::llround(seconds));
  if (whole < 60) return fmt::format("{} s", whole);
  if (whole < 3600) return fmt::format("{} min {} s", whole / 60, whole % 60);
  return fmt::format("{} h {} min", whole / 3600, whole / 60 % 60);
}

}  // namespace

bool shows_progress() {
  const char* terminal = std::getenv("TERM");
  return ::isatty(STDERR_FILENO) == 1 && terminal && std::string_view(terminal) != "dumb";
}

void show_progress(std::string_view text) {
  if (!shows_progress()) return;
  is_showing = true;
  flush();  // earlier output appears first
  const std::string line = "\r\033[K" + std::string(text.substr(0, columns()));
  std::fwrite(line.data(), 1, line.size(), stderr);
  std::fflush(stderr);
}

void hide_progress() {
  if (!is_showing) return;
  is_showing = false;
  if (shows_progress()) std::fputs("\r\033[K", stderr);
}

std::string progress_text(uint64_t done, uint64_t all, std::string_view things,
                          std::chrono::duration<double> elapsed) {
  std::string text =
      fmt::format("{} of {} {} ({} %), {}", done, all, things,
                  all == 0 ? 100 : static_cast<uint64_t>(100.0 * double(done) / double(all)),
                  rough(elapsed.count()));
  if (done > 0 && done < all)
    text +=
        fmt::format(", about {} to go", rough(elapsed.count() * double(all - done) / double(done)));
  return text;
}

bool Pace::due() {
  const Clock::time_point now = Clock::now();
  if (now < next_) return false;
  next_ = now + interval_;
  return true;
}

}  // namespace kahuna::console
