#include "net/codec/http/date.h"

#include <array>
#include <chrono>
#include <cstdio>
#include <utility>

namespace kahuna::gateway::http {

const std::string& DateText::at(WallTime now) {
  const int64_t second = (now - WallTime()).millis() / 1000;
  if (std::exchange(second_, second) == second) return text_;
  constexpr std::array kDays{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  constexpr std::array kMonths{"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                               "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const std::chrono::sys_seconds moment{std::chrono::seconds(second)};
  const auto midnight = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(midnight);
  const auto seconds = static_cast<int>((moment - midnight).count());
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%s, %02u %s %d %02d:%02d:%02d GMT",
                kDays.at(std::chrono::weekday(midnight).c_encoding()),
                static_cast<unsigned>(date.day()),
                kMonths.at(static_cast<unsigned>(date.month()) - 1), static_cast<int>(date.year()),
                seconds / 3600, seconds / 60 % 60, seconds % 60);
  return text_ = text.data();
}

}  // namespace kahuna::gateway::http
