// A key's place in a lease, which a write under that lease names (kahuna/partition/format/lease.h).
#pragma once

#include <cstdint>

namespace kahuna::txn {

struct Attachment {
  uint64_t lease = 0;  // 0: none
  uint64_t place = 0, stamp = 0;
};

}  // namespace kahuna::txn
