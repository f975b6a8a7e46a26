// Decodes a reply about one key in the API of Kahuna for .NET. REST and gRPC carry the same fields.
#pragma once

#include <string>
#include <utility>

#include "kahuna/protocol_clients/point_request.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::client {

// Bits of the conditions of a write.
inline constexpr uint32_t kIfExists = 4, kIfAbsent = 8, kIfValue = 16, kIfRevision = 32;
inline uint32_t flags_of(const SetOptions& conditions) {
  return (conditions.if_exists ? kIfExists : 0) | (conditions.if_absent ? kIfAbsent : 0) |
         (conditions.if_value ? kIfValue : 0) | (conditions.if_revision ? kIfRevision : 0);
}

// A reply's fields, as the server sent them.
struct CompatAnswer {
  int64_t type = 0;
  std::string value;
  int64_t revision = 0;
  int64_t modified_ms = 0, modified_counter = 0;
};

inline Result<PointAnswer> read_compat(CompatAnswer answer) {
  constexpr int64_t kSet = 0, kNotSet = 1, kGot = 3, kDeleted = 4, kExists = 10, kErrored = 99,
                    kMustRetry = 101, kDoesNotExist = 103;
  const int64_t type = answer.type;
  if (type == kDoesNotExist) return PointAnswer{};
  if (type != kSet && type != kNotSet && type != kGot && type != kDeleted && type != kExists) {
    const ErrorCode code = type == kErrored     ? ErrorCode::kUnknown
                           : type == kMustRetry ? ErrorCode::kUnavailable
                                                : ErrorCode::kInvalid;
    return fail(code, "the server answers with type " + std::to_string(type));
  }
  PointAnswer read{.done = type != kNotSet,
                   .value = std::move(answer.value),
                   .revision = Revision(answer.revision)};
  if (answer.modified_ms > 0)
    read.version = Timestamp(txn::timestamp_of(static_cast<uint64_t>(answer.modified_ms)).value() |
                             static_cast<uint64_t>(answer.modified_counter));
  return read;
}

}  // namespace kahuna::client
