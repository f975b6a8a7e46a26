// Strings of Redis. One of up to kStoredBytesMax is the value of its key. A longer one lies in
// pages of equal size, and the value names them as a tree. So does one above 64 KiB after a change of
// a part.
//
//   PGS1 a read or write of a range touches only the pages of that range;
//   PGS2 nothing is written before save().
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "kahuna/collections/storage.h"

namespace kahuna::collections {

bool is_paged_string(std::string_view value);

// Returns the value that the caller must give the key. Without Storage::has_large_values() it is
// always `text`.
std::string write_string(Storage& storage, std::string_view key, std::string_view text);
// `value` is that of a string in either form.
Result<std::string> read_string(Storage& storage, std::string_view key, std::string value);

// A string in either form, during one command. Calls may suspend as Storage does.
class StoredString {
 public:
  // `storage` and `key` outlive it.
  static Result<StoredString> open(Storage& storage, std::string_view key, std::string value);

  size_t size() const { return page_bytes_ == 0 ? flat_.size() : size_; }
  // Returns fewer bytes where the string ends.
  Result<std::string> read(size_t offset, size_t count);
  // Zeros fill a gap before `offset`. The range ends within kStringBytesMax.
  Result<> write(size_t offset, std::string_view bytes);
  // Moves a flat string into pages of that size.
  void use_pages(size_t page_bytes);
  // As write_string(). The object must not be used afterwards.
  std::string save();

 private:
  StoredString(Storage& storage, std::string_view key) : storage_(&storage), key_(key) {}

  // Indexes count from 0, and page numbers from 1. `last` ends the range that the caller needs.
  Result<std::string_view> page_at(size_t index, size_t last);

  Storage* storage_;
  std::string_view key_;
  std::string flat_;
  size_t page_bytes_ = 0;  // 0: it is flat
  size_t size_ = 0;
  uint64_t tree_ = 0, sequence_ = 0;
  std::map<size_t, std::string> dirty_;  // by index
};

}  // namespace kahuna::collections
