// Leases: keys that are deleted together when a shared time to live runs out. A lease and its
// attachments lie where a key named as its id would, at positions that no key has.
//
//   LSE1 a key is attached before it is written, so the lease knows of every key that may name it;
//   LSE2 an ended lease keeps its row until each attached key has been dropped
//      (kahuna/node/handlers/leases.h). The key's partition records the drop as an operation of the
//      lease, and refuses any later write under the lease;
//   LSE3 a write names its attachment's stamp, and the drop has a higher one. Once the drop's record
//      is evicted, the floor is above the attachment, so the write is still refused;
//   LSE4 a key that has left a living lease is detached in three steps (node/handlers/lease_keys.h).
//      The lease retires the key's place, so a later attachment gets a new one. The key's partition
//      closes the place, and refuses later writes with it as in LSE2 and LSE3. The lease then removes
//      the attachment, unless the key belonged to it at that moment or has a new place.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/format/position.h"
#include "runtime/ids.h"

namespace kahuna::partition {

inline constexpr uint8_t kLeaseType = 1;  // of a record (record.h)
inline constexpr LogTime kLeaseEnded{1};  // the deadline of a lease whose keys await the drop
inline constexpr size_t kLeaseKeysMax = 100'000;
inline constexpr size_t kShownKeysMax = 1'000, kShownBytesMax = size_t{256} << 10;  // of a page

// The id of the operation that closes a place is the lease, and the place with this bit.
inline constexpr uint64_t kClosedPlace = uint64_t{1} << 62;

struct LeaseTerms {
  uint64_t ttl_ms = 0, keys = 0;
};
// Of the value of its record.
LeaseTerms terms_of_lease(std::string_view value);

// Ids are written as 16 hexadecimal digits.
std::string lease_name(uint64_t id);
std::optional<uint64_t> lease_id(std::string_view name);

std::string lease_position(std::string_view name);
std::string attachment_position(std::string_view name, std::string_view key);
// The range of all attachments from that key on.
PositionRange attachments(std::string_view name, std::string_view from);
// The key in the position of an attachment.
std::string attached_key(std::string_view name, std::string_view position);
// The lease at a position; nullopt for another kind of record.
std::optional<std::string> lease_at(std::string_view position);

}  // namespace kahuna::partition
