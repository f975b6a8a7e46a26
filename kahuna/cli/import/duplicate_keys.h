// Finds a key that stands twice in a text. Each key takes 24 bytes: a hash of 128 bits, and its line.
// Beyond 12 MiB they go to a scratch file, and check() reads a 256th of them at a time.
#pragma once

#include <array>
#include <vector>

#include "kahuna/cli/data/import_file.h"

namespace kahuna::cli {

class DuplicateKeys {
 public:
  Result<> add(std::string_view key, uint64_t line);
  // kInvalid names the first line that repeats a key.
  Result<> check();

 private:
  struct Seen {
    uint64_t high = 0, low = 0, line = 0;
    friend auto operator<=>(const Seen&, const Seen&) = default;
  };
  struct Bucket {
    std::vector<Seen> recent;
    std::vector<uint64_t> blocks;  // their offsets in the scratch file
  };
  static constexpr size_t kBuckets = 256, kBlockKeys = 2048,
                          kBlockBytes = kBlockKeys * sizeof(Seen);

  std::array<Bucket, kBuckets> buckets_;
  ScratchFile scratch_;
  uint64_t scratch_bytes_ = 0;
};

}  // namespace kahuna::cli
