#include "kahuna/cli/output/log.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <ctime>

#include "kahuna/cli/output/text.h"

namespace kahuna::cli {

Log::Log(const Clock& clock, std::string_view level, Sink sink)
    : clock_(clock),
      sink_(std::move(sink)),
      level_(level == "error"  ? Level::kError
             : level == "warn" ? Level::kWarn
                               : Level::kInfo) {}

std::string log_line(WallTime time, Level level, std::string_view event, Log::Fields fields) {
  static constexpr std::string_view kNames[] = {"error", "warn", "info"};
  const int64_t millis = time.nanos() / 1'000'000;
  std::string line = fmt::format("time={:%Y-%m-%dT%H:%M:%S}.{:03}Z level={} event={}",
                                 fmt::gmtime(static_cast<std::time_t>(millis / 1000)),
                                 millis % 1000, kNames[static_cast<size_t>(level)], event);
  for (const auto& [key, value] : fields) {
    const bool plain =
        value.find_first_of(" \"=\\") == std::string::npos && console::shown(value) == value;
    line += fmt::format(" {}={}", key, plain ? value : text::quoted(value));
  }
  return line;
}

void Log::write(Level level, std::string_view event, Fields fields) {
  if (level > level_) return;
  sink_(log_line(clock_.wall(), level, event, fields) + "\n");
}

}  // namespace kahuna::cli
