// Leases: keys that go together when a time is over that was not renewed. A lease lies where a key of its
// id would, under a position that no key has, and so do the keys that were attached to it.
//
//   J1 a key is attached before it is written, so the lease knows of every key that may name it;
//   J2 when a lease ends its row says so, and stays until each attached key has been told (Leases,
//      kahuna/node/services/leases.h). The partition of a key remembers that, as an operation of the lease: a
//      write that comes later, under the lease, is refused;
//   J3 a write names the stamp of its attachment. What was told to the key is stamped above that: when
//      the partition has forgotten it, the floor is above the attachment too, and the write is refused.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/position.h"
#include "runtime/ids.h"

namespace kahuna::partition {

inline constexpr uint8_t kLeaseType = 1;  // of a record (record.h)
inline constexpr LogTime kLeaseEnded{1};  // the deadline of one whose keys are to be told
inline constexpr size_t kLeaseKeysMax = 100'000;

// Ids are written as 16 hexadecimal digits.
std::string lease_name(uint64_t id);
std::optional<uint64_t> lease_id(std::string_view name);

std::string lease_position(std::string_view name);
std::string attachment_position(std::string_view name, std::string_view key);
// Of all attachments from that key on.
PositionRange attachments(std::string_view name, std::string_view from);
// The key in the position of an attachment.
std::string attached_key(std::string_view name, std::string_view position);
// The lease at a position; nothing: another record is there.
std::optional<std::string> lease_at(std::string_view position);

}  // namespace kahuna::partition
