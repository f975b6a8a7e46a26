// Reads and writes keys in protobuf messages. The field numbers differ between messages, so tables
// give them.
#pragma once

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/grpc/message.h"

namespace kahuna::gateway::grpc {

// In requests. Moments take three numbers from the one that is given, and so do operations: the
// coordinator's key and the two halves of the id.
struct RequestNumbers {
  Number key = 4, durability = 0, session = 1, operation = 0, revision = 0, at = 0;
};
compat::Moment read_moment(const Fields& message, Number first);
compat::SessionRef read_within(const Fields& request, const RequestNumbers& numbers);
compat::Key read_key(const Fields& request, const RequestNumbers& numbers);
compat::Read read_read(const Fields& request, const RequestNumbers& numbers);
// From the prefix at 4 to EndInclusive at 8.
compat::Bounds read_bounds(const Fields& request);
inline bool is_ephemeral(const Fields& request, Number durability) {
  return request.number(durability) == 0;
}

// In replies.
struct EntryNumbers {
  Number type = 0, key = 0, value = 0, revision = 0, expires = 0, modified = 0, state = 0,
         durability = 0;
};
void write(Writer& reply, const compat::Entry& entry, const EntryNumbers& numbers);
std::string written(const compat::Entry& entry, const EntryNumbers& numbers);

// Of lists of keys.
inline constexpr EntryNumbers kListedItem{
    .key = 1, .value = 2, .revision = 3, .expires = 4, .modified = 10, .state = 13};

inline int64_t number_of(compat::Type type) {
  return static_cast<int64_t>(type);
}

}  // namespace kahuna::gateway::grpc
