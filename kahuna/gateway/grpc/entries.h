// Reads and writes the fields that many messages about keys have, under different numbers. `In` and
// `Out` are generated structs, and a field that the message lacks is left out.
#pragma once

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/grpc/message.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {

inline int64_t number_of(compat::Type type) {
  return static_cast<int64_t>(type);
}

inline bool is_ephemeral(const Fields& request, Number durability) {
  return request.number(durability) == pb::KeyValueDurability::kEphemeral;
}

// Its milliseconds and its counter follow the field `node`.
inline compat::Moment read_moment(const Fields& message, Number node) {
  return {message.small(node), message.number(node + 1),
          static_cast<uint32_t>(message.number(node + 2))};
}

template <class In>
compat::SessionRef read_within(const Fields& request) {
  compat::SessionRef within{};
  if constexpr (requires { In::kTransactionIdNode; })
    within.session = read_moment(request, In::kTransactionIdNode);
  if constexpr (requires { In::kCoordinatorKey; })
    within.coordinator_key = request.text(In::kCoordinatorKey);
  if constexpr (requires { In::kOperationIdHigh; }) {
    within.operation_high = static_cast<uint64_t>(request.number(In::kOperationIdHigh));
    within.operation_low = static_cast<uint64_t>(request.number(In::kOperationIdLow));
  }
  return within;
}

// A request has one of the two fields.
template <class In>
std::string read_key_or_prefix(const Fields& request) {
  if constexpr (requires { In::kKey; })
    return request.text(In::kKey);
  else
    return request.text(In::kPrefixKey);
}

template <class In>
compat::Key read_key(const Fields& request) {
  return {.key = request.text(In::kKey),
          .ephemeral = is_ephemeral(request, In::kDurability),
          .within = read_within<In>(request)};
}

template <class In>
compat::Read read_read(const Fields& request) {
  compat::Read read{.key = read_key_or_prefix<In>(request),
                    .revision = -1,
                    .ephemeral = is_ephemeral(request, In::kDurability),
                    .within = read_within<In>(request)};
  if constexpr (requires { In::kRevision; }) read.revision = request.number(In::kRevision);
  if constexpr (requires { In::kReadTimestampNode; })
    read.at = read_moment(request, In::kReadTimestampNode);
  return read;
}

template <class In>
compat::Bounds read_bounds(const Fields& request) {
  return {.prefix = request.text(In::kPrefix),
          .start = request.optional_text(In::kStartKey),
          .end = request.optional_text(In::kEndKey),
          .start_inclusive = request.flag(In::kStartInclusive),
          .end_inclusive = request.flag(In::kEndInclusive)};
}

template <class Out>
std::string written(const compat::Entry& entry) {
  Writer reply;
  if constexpr (requires { Out::kType; }) reply.number(Out::kType, number_of(entry.type));
  if constexpr (requires { Out::kKey; }) reply.text(Out::kKey, entry.key);
  if constexpr (requires { Out::kValue; }) reply.optional_text(Out::kValue, entry.value);
  reply.number(Out::kRevision, entry.revision);
  if constexpr (requires { Out::kExpiresNode; }) reply.moment(Out::kExpiresNode, entry.expires);
  reply.moment(Out::kLastModifiedNode, entry.modified);
  if constexpr (requires { Out::kState; })
    if (entry.type == compat::Type::kGot || entry.type == compat::Type::kExists)
      reply.number(Out::kState, pb::KeyValueState::kStateSet);
  if constexpr (requires { Out::kDurability; }) reply.number(Out::kDurability, !entry.ephemeral);
  return reply.take();
}

}  // namespace kahuna::gateway::grpc
