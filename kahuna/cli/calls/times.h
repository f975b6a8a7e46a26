// Parses and prints the durations and times of the command line.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/client/keys.h"

namespace kahuna::cli {

// "30s", "500ms", "10m", "2h", "7d"; a number alone is seconds. kInvalid says how to write it; `name` is
// the option's.
Result<Duration> read_duration(std::string_view name, std::string_view text);

// A moment of the past: so long ago ("10m"), a time of day ("2026-12-21T08:30:00Z", or with an offset
// such as +01:00, or a date alone), or a version as --json prints it.
struct Moment {
  std::optional<Duration> ago;
  std::optional<int64_t> wall_ms;  // a time of day, since 1970
  Timestamp at;                    // a version
};
Result<Moment> read_moment(std::string_view name, std::string_view text);

inline constexpr const char* kAsOfHelp =
    "read at this time: 10m (ago), 2026-12-21T08:30:00Z, or a version as --json prints it";
// Converts `moment` to a version; "" means the latest. Requests the cluster's time if needed.
// The version of a time has no write that began after it, and "0s" is a strict snapshot.
Result<Timestamp> resolve(World& world, client::Client& client, const std::string& moment);

// "2026-12-21T08:30:00.123Z"
std::string time_text(Timestamp version);
// The same for milliseconds since 1970.
std::string wall_time_text(uint64_t millis);
// The JSON fields "version" and "written"; none if the server has sent no version.
Object version_fields(Timestamp version);
// "ttl_ms" and "lease", each unless it is zero.
Object expiry_fields(Duration ttl, uint64_t lease);
// "done", "revision" and version_fields().
Object write_fields(const client::WriteReply& reply);

}  // namespace kahuna::cli
