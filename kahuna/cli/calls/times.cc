#include "kahuna/cli/calls/times.h"

#include <fmt/format.h>

#include <charconv>
#include <chrono>

#include "kahuna/client/leases.h"
#include "kahuna/console/setting.h"
#include "kahuna/text/typed.h"
#include "runtime/duration_text.h"

namespace kahuna::cli {
namespace {

// Reads exactly `digits` digits.
std::optional<int> number_at(std::string_view& text, size_t digits) {
  if (text.size() < digits || text.starts_with('-')) return std::nullopt;
  const std::string_view part = text.substr(0, digits);
  int number = 0;
  const auto [end, error] = std::from_chars(part.data(), part.data() + part.size(), number);
  if (error != std::errc() || end != part.data() + part.size()) return std::nullopt;
  text.remove_prefix(digits);
  return number;
}

bool take(std::string_view& text, std::string_view any_of) {
  if (text.empty() || any_of.find(text[0]) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

// Milliseconds since 1970 of a time in ISO 8601; in UTC when it names no offset.
std::optional<int64_t> date_of(std::string_view text) {
  const auto year = number_at(text, 4);
  if (!year || !take(text, "-")) return std::nullopt;
  const auto month = number_at(text, 2);
  if (!month || !take(text, "-")) return std::nullopt;
  const auto day = number_at(text, 2);
  const std::chrono::year_month_day date{std::chrono::year(*year), std::chrono::month(*month),
                                         std::chrono::day(day.value_or(0))};
  if (!date.ok()) return std::nullopt;
  int64_t seconds = std::chrono::sys_days(date).time_since_epoch().count() * int64_t{86'400};
  int64_t millis = 0;
  if (!text.empty()) {
    if (!take(text, "Tt ")) return std::nullopt;
    const auto hour = number_at(text, 2);
    if (!hour || !take(text, ":")) return std::nullopt;
    const auto minute = number_at(text, 2);
    if (!minute || *hour > 23 || *minute > 59) return std::nullopt;
    int second = 0;
    if (take(text, ":")) {
      const auto found = number_at(text, 2);
      if (!found || *found > 60) return std::nullopt;
      second = *found;
      if (take(text, ".,")) {
        int64_t scale = 100;
        for (; !text.empty() && text[0] >= '0' && text[0] <= '9';
             text.remove_prefix(1), scale /= 10)
          millis += (text[0] - '0') * scale;
      }
    }
    seconds += *hour * 3600 + *minute * 60 + second;
  }
  (void)take(text, " ");
  if (text == "UTC") text = "Z";
  if (take(text, "Zz") || text.empty())
    return text.empty() ? std::optional(seconds * 1000 + millis) : std::nullopt;
  const bool ahead = text[0] == '+';
  if (!take(text, "+-")) return std::nullopt;
  const auto hours = number_at(text, 2);
  (void)take(text, ":");
  const auto minutes = text.empty() ? std::optional(0) : number_at(text, 2);
  if (!hours || !minutes || *hours > 14 || *minutes > 59 || !text.empty()) return std::nullopt;
  const int64_t offset = *hours * 3600 + *minutes * 60;
  return (seconds - (ahead ? offset : -offset)) * 1000 + millis;
}

}  // namespace

Result<Duration> read_duration(std::string_view name, std::string_view text) {
  if (const auto duration = parse_duration(console::trimmed(text))) return *duration;
  return fail(ErrorCode::kInvalid,
              fmt::format("{}: '{}' is not a length of time{}; write 500ms, 30s, 10m, 2h or 7d "
                          "(1ms to 100 years)",
                          name, text, text::duration_flaw(text)));
}

Result<Moment> read_moment(std::string_view name, std::string_view text) {
  const Result<uint64_t> number = text::read_count(text);
  if (number && Timestamp(*number) > kTimelineBegins) return Moment{.at = Timestamp(*number)};
  if (!number) {
    if (text.ends_with(" ago")) text.remove_suffix(4);
    if (const auto ago = parse_duration(text)) return Moment{.ago = ago};
    if (const auto millis = date_of(text); millis && *millis >= 0) return Moment{.wall_ms = millis};
  }
  return fail(ErrorCode::kInvalid,
              fmt::format("{}: '{}' is no time; write how long ago (10m), a time "
                          "(2026-12-21T08:30:00Z), or a version as --json prints it",
                          name, text));
}

Result<Timestamp> resolve(World& world, client::Client& client, const std::string& moment) {
  if (moment.empty()) return kLatest;
  ASSIGN_OR_RETURN(const Moment read, read_moment("--as-of", moment));
  if (read.at) return read.at;
  if (read.wall_ms)
    return ask<Timestamp>(world, client, client::version_at, *read.wall_ms, std::nullopt);
  if (read.ago->millis() == 0)
    return ask<Timestamp>(world, client, client::strict_now, std::nullopt);
  // The length counts from this call, however long the connection or an election takes.
  const Clock& clock = *world.host().clock;
  const Time called = clock.now();
  RETURN_IF_ERROR(ask<Timestamp>(world, client, client::timestamp, std::nullopt));
  const Duration ago = *read.ago + (clock.now() - called);
  return ask<Timestamp>(world, client, client::version_at, -ago.millis(), std::nullopt);
}

std::string time_text(Timestamp version) {
  return wall_time_text(client::millis_of(version));
}

std::string wall_time_text(uint64_t millis) {
  const std::chrono::sys_seconds seconds{std::chrono::seconds(static_cast<int64_t>(millis / 1000))};
  const auto days = std::chrono::floor<std::chrono::days>(seconds);
  const std::chrono::year_month_day date(days);
  const std::chrono::hh_mm_ss time(seconds - days);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", int(date.year()),
                     unsigned(date.month()), unsigned(date.day()), time.hours().count(),
                     time.minutes().count(), time.seconds().count(), millis % 1000);
}

Object version_fields(Timestamp version) {
  if (version <= kTimelineBegins) return {};
  return Object()
      .text("version", std::to_string(version.value()))
      .text("written", time_text(version));
}

Object expiry_fields(Duration ttl, uint64_t lease) {
  Object out;
  if (ttl > Duration()) out.number("ttl_ms", ttl.millis());
  if (lease != 0) out.text("lease", client::lease_name(lease));
  return out;
}

Object write_fields(const client::WriteReply& reply) {
  return Object()
      .truth("done", reply.done)
      .number("revision", reply.revision.value())
      .append(version_fields(reply.version));
}

}  // namespace kahuna::cli
