// The frontend's loop checks a client's rights, and the main loop makes the report.
#pragma once

#include <cstdint>
#include <string_view>

namespace kahuna::node {

// A kReportsRequest with this value names no key of a keyspace, since `read` on all keys gives no right there.
inline constexpr std::string_view kWithoutKeyspaces = "without keyspaces";
// A kHoldRequest with this limit and without a name lists the holds.
inline constexpr uint32_t kListHolds = 1;

}  // namespace kahuna::node
