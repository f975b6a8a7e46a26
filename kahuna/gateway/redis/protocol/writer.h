// Encodes replies in RESP2 or RESP3.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "kahuna/gateway/redis/protocol/reply.h"

namespace kahuna::gateway::redis {

enum class Version : uint8_t { kResp2 = 2, kResp3 = 3 };

// Empties the output in the middle of a long reply.
using Drain = std::function<void()>;
inline constexpr size_t kDrainedBytes = size_t{64} << 10;

// Appends it. Texts of errors and simple strings are put on one line.
void write(std::string& out, const Reply& reply, Version version, const Drain* drain = nullptr);
void write_bulk(std::string& out, std::string_view text, const Drain* drain = nullptr);

}  // namespace kahuna::gateway::redis
