// Verifies that the bucket has an object as it was uploaded.
#pragma once

#include "kahuna/backup/s3/client.h"

namespace kahuna::backup::s3 {

struct Uploaded {
  Object object;
  uint64_t bytes = 0;
  std::string tail = {};    // a backup ends with its id and a checksum of all pages
  std::string sha256 = {};  // of all bytes
  bool has_unexpected_etag = false;
};

enum class Presence : uint8_t {
  kIntact,
  kMissing,
  kDifferent,
  kUnreadable,  // the credentials lack the rights to find out
};

// Compares the size and the tail, and every byte after an unexpected ETag. If the object cannot be
// read, the size in the listing decides.
Result<Presence> read_back(const Client& client, const Uploaded& uploaded);

}  // namespace kahuna::backup::s3
