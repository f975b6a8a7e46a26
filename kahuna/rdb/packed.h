// Reads the containers that Redis stores as one string. Each is a sequence of texts and integers.
#pragma once

#include <string>

#include "kahuna/rdb/input.h"

namespace kahuna::rdb {

enum class Packing : uint8_t { kListpack, kZiplist, kZipmap, kIntset };

class Packed {
 public:
  // Damage becomes an error of `outer`, and any error of `outer` ends the sequence.
  Packed(Packing packing, std::string bytes, Input& outer);
  Packed(const Packed&) = delete;
  Packed& operator=(const Packed&) = delete;

  bool has_more();
  // An integer is returned in decimal digits.
  std::string text();
  // A negative one wraps around.
  uint64_t number();

 private:
  std::string listpack_entry();
  std::string ziplist_entry();
  std::string zipmap_entry();
  void require(bool holds);

  const Packing packing_;
  const std::string bytes_;
  Input in_{std::string_view(bytes_)};
  Input& outer_;
  uint64_t width_ = 0;  // of an intset's numbers
  uint64_t entries_read_ = 0;
};

}  // namespace kahuna::rdb
