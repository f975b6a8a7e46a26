// Requests to bytes and responses to results: the only place that knows the wire shapes of both.
#pragma once

#include "kahuna/client/operation.h"
#include "runtime/bytes.h"

namespace kahuna::client {

// The error for an answer of an unexpected shape.
inline std::unexpected<Error> strange() {
  return fail(ErrorCode::kVersion, "the server's answer is malformed");
}

// Client::ask() sends no request of this kind: it fails with kInvalid, and Request::value is the reason.
// So a call refuses its arguments without running its callback inside the call.
inline constexpr uint8_t kInvalidCall = 0;
inline Request invalid_call(std::string reason) {
  return {.kind = kInvalidCall, .value = std::move(reason)};
}

// The bucket "a/" means "a", unless it has keys such as "a//1". `key` is a cursor or bound in the
// bucket that is meant; if it is empty, this returns `bucket`.
inline std::string_view bucket_meant(std::string_view bucket, std::string_view key) {
  while (!key.empty() && bucket.ends_with('/') && !key.starts_with(std::string(bucket) + "/"))
    bucket.remove_suffix(1);
  return bucket;
}

// Finishes `builder` (cleared first) with the request of the present attempt; valid until its next
// use. `id` is echoed by the server; the server gets what is left of the deadline at `now`.
ByteView encode_request(flatbuffers::FlatBufferBuilder& builder, const Operation& operation,
                        uint64_t id, uint64_t client, Watermark watermark, Timestamp heard,
                        Time now, bool ephemeral, bool inspects);

// True when a response without an error has the shape that an answer to `kind` must have.
bool well_formed(wire::RequestKind kind, const wire::Response& response);

// Calls the operation's callback with a well-formed response. The response may die inside.
void complete_with_response(Completion done, const wire::Response& response);

}  // namespace kahuna::client
