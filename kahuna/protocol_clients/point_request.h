// A request about one key, and its reply, independent of the protocol.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kahuna/client/client.h"

namespace kahuna::client {

// Stands in a reply without a revision.
inline constexpr Revision kNoRevision{INT64_MIN};

struct PointRequest {
  enum class Kind : uint8_t { kPut, kDelete, kGet, kExists };
  Kind kind = Kind::kGet;
  std::string_view key, value;             // the value of a put
  const SetOptions* conditions = nullptr;  // of a put; null: none
  Duration timeout;

  bool writes() const { return kind == Kind::kPut || kind == Kind::kDelete; }
};

struct PointAnswer {
  bool done = false;  // a write took effect, or a read has found the key
  std::string value;
  Revision revision = kNoRevision;  // of the value written or found
  Timestamp version;                // 0: the answer names none
};

}  // namespace kahuna::client
