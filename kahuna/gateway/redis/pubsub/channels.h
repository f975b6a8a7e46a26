// The kinds of channels, and the limits of their messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kahuna::gateway::redis {

// The numbers travel between versions.
enum class ChannelKind : uint8_t { kPlain = 0, kPattern = 1, kShard = 2 };
inline constexpr ChannelKind kChannelKinds[] = {ChannelKind::kPlain, ChannelKind::kPattern,
                                                ChannelKind::kShard};

inline constexpr size_t kChannelBytesMax = size_t{1} << 20, kMessageBytesMax = size_t{16} << 20;
// A longer message travels in parts.
inline constexpr size_t kWholeMessageBytesMax = size_t{1} << 20;

// A message for a shard channel has this prefix on its way.
inline constexpr std::string_view kShardPrefix = "__kahuna:~shard:";
inline constexpr std::string_view kSwitchChannel = "+switch-master";

// Clients of a Sentinel subscribe to these. Every user may do so, and none may publish there.
inline bool is_sentinel_channel(std::string_view name) {
  return name == kSwitchChannel || name == "+replica-reconf-done" || name == "+slave-reconf-done";
}

}  // namespace kahuna::gateway::redis
