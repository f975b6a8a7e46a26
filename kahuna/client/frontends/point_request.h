// One operation on one key, and its answer, as clients of every protocol know them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kahuna/client/client.h"

namespace kahuna::client {

// Of answers that name no revision.
inline constexpr Revision kNotTold{INT64_MIN};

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
  Revision revision = kNotTold;  // of what was written, or of what was found
  Timestamp version;             // 0: the answer names none
};

}  // namespace kahuna::client
