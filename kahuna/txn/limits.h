// The size of a transaction.
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::txn {

// Keys written, and as many keys and ranges read. The pages of collections do not count.
inline constexpr size_t kKeysMax = 100'000;
// Keys and values written: 64 MiB of values fit with their keys.
inline constexpr size_t kBytesMax = size_t{80} << 20;

// One request commits a transaction up to this size.
inline constexpr size_t kEntryKeysMax = 4096, kEntryBytesMax = size_t{2} << 20;

// The ephemeral keys of a transaction have the same limits.
inline Error too_many_ephemeral_keys() {
  return {ErrorCode::kTooLarge,
          "a transaction reads and writes at most 4096 ephemeral keys each, and 2 MiB of them; do "
          "it in parts"};
}

// The time that a transaction of this size gets in addition to the usual timeout.
constexpr Duration time_for(size_t keys, size_t bytes) {
  constexpr size_t kKeysPerMilli = 4, kBytesPerMilli = 4096;
  return Duration::millis(static_cast<int64_t>((keys / kKeysPerMilli) + (bytes / kBytesPerMilli)));
}

}  // namespace kahuna::txn
