// The layout of etcd's snapshot: a bbolt file of version 2, and its SHA-256 if it came from a server.
// Structs are stored as they are, little-endian. A page may run over the pages that follow it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::keyspace::bolt {

inline constexpr uint32_t kMagic = 0xED0CDAED, kVersion = 2;
inline constexpr uint16_t kBranch = 1, kLeaf = 2, kMeta = 4, kFreelist = 16;  // of a page
inline constexpr uint32_t kIsBucket = 1;                                      // of a leaf's element

struct PageHead {
  uint64_t id = 0;
  uint16_t flags = 0, count = 0;
  uint32_t overflow = 0;  // further pages
};
// The elements follow the head. An offset counts from its element to the key, which the value follows.
struct LeafElement {
  uint32_t flags = 0, offset = 0, key_bytes = 0, value_bytes = 0;
};
struct BranchElement {
  uint32_t offset = 0, key_bytes = 0;
  uint64_t page = 0;
};
// The value of a bucket. Without a root, its only page follows.
struct Bucket {
  uint64_t root = 0, sequence = 0;
};
// In the pages 0 and 1. The valid one with the higher transaction counts.
struct Meta {
  uint32_t magic = kMagic, version = kVersion, page_bytes = 0, flags = 0;
  Bucket root;
  uint64_t freelist = 0, pages = 0, transaction = 0, checksum = 0;

  // FNV-1a of the other fields.
  uint64_t sum() const {
    uint64_t hash = 14695981039346656037U;
    for (const char byte :
         std::string_view(reinterpret_cast<const char*>(this), sizeof(Meta) - sizeof checksum))
      hash = (hash ^ static_cast<uint8_t>(byte)) * 1099511628211U;
    return hash;
  }
};
static_assert(sizeof(PageHead) == 16 && sizeof(LeafElement) == 16 && sizeof(Meta) == 64);

inline std::string big_endian(uint64_t number) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}
// The key of a change in the bucket "key". That of a deletion has a 't' behind it.
inline constexpr size_t kRevisionKeyBytes = 17;
inline std::string revision_key(int64_t revision, uint64_t order) {
  return big_endian(revision) + '_' + big_endian(order);
}

}  // namespace kahuna::keyspace::bolt
