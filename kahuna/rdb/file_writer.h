// Writes an RDB file in pieces.
//
// The header precedes the keys, so it cannot depend on them. It names the oldest version, and a server
// refuses the file only if it meets a type that it lacks.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/rdb/dump.h"

namespace kahuna::rdb {

// With its five bytes of length, such a field makes an entry of 2^14 - 1, 2^21 - 1 or 2^28 - 1 bytes.
// The servers disagree on the length of that entry's trailer.
inline constexpr std::array<size_t, 3> kDisputedFieldBytes{16'378, 2'097'146, 268'435'450};

class FileWriter {
 public:
  explicit FileWriter(Dialect dialect);

  // The keys of one database follow each other. `expires_ms` may be kNever.
  void add(uint64_t database, std::string_view name, const WholeValue& value, int64_t expires_ms);
  // The bytes since the last call.
  std::string take();
  // Likewise, with the file's end.
  std::string finish();

  // These two decide which servers load the file.
  uint64_t streams() const { return streams_; }
  uint64_t expiring_hashes() const { return expiring_hashes_; }
  // Streams that Redis 8.8 and Valkey 9.1 cannot read: each with the size of its field.
  const std::vector<std::pair<std::string, size_t>>& disputed_keys() const {
    return disputed_keys_;
  }

 private:
  const Dialect dialect_;
  std::string bytes_;
  std::vector<std::pair<std::string, size_t>> disputed_keys_;
  std::optional<uint64_t> database_;
  uint64_t checksum_ = 0, streams_ = 0, expiring_hashes_ = 0;
};

}  // namespace kahuna::rdb
