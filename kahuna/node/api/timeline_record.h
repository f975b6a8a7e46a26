// The record in meta that bounds the timestamps issued so far (clock/oracle.h).
#pragma once

#include <charconv>
#include <string_view>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

inline constexpr std::string_view kTimelineKey = "__kahuna:timeline";

// A node that writes requests a timestamp so often.
inline constexpr Duration kTimestampFreshness = Duration::millis(100);

// The `limit` of a request for a new leader's first timestamp.
inline constexpr uint32_t kAfterElection = 1;
// The body of a request for a timestamp that reports writes which have gone on without one
// (clock/calendar.h). Its value has the decimal version that their node knew.
inline constexpr std::string_view kUndatedWrites = "undated writes";

// Parses a decimal number. Returns 0 for other text.
inline Timestamp read_timestamp(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? Timestamp(number) : Timestamp();
}

}  // namespace kahuna::node
