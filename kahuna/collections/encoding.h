// The numbers and strings inside values and pages. README.md has the formats.
//
// A take_ function removes its item from the front of `in`. False: the bytes end too early.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/error.h"
#include "runtime/varint.h"

namespace kahuna::collections {

inline std::unexpected<Error> damaged() {
  return fail(
      ErrorCode::kInvalid,
      "the value of this key is not a valid hash, list, set, sorted set or stream: delete the key");
}

inline bool take_bytes(std::string_view& in, uint64_t size, std::string_view& bytes) {
  if (size > in.size()) return false;
  bytes = in.substr(0, size);
  in.remove_prefix(size);
  return true;
}

// A string follows its length, a varint.
inline void add_string(std::string& out, std::string_view text) {
  append_varint(out, text.size());
  out += text;
}

inline bool take_string(std::string_view& in, std::string_view& text) {
  uint64_t size = 0;
  return take_varint(in, size) && take_bytes(in, size, text);
}

inline void add_little_endian(std::string& out, uint64_t number, size_t width) {
  for (size_t i = 0; i < width; ++i) out += static_cast<char>(number >> (8 * i));
}

inline bool take_little_endian(std::string_view& in, size_t width, uint64_t& number) {
  std::string_view bytes;
  if (!take_bytes(in, width, bytes)) return false;
  number = 0;
  for (size_t i = 0; i < width; ++i) number |= uint64_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
  return true;
}

// Big-endian numbers sort as their bytes do.
inline void add_big_endian(std::string& out, uint64_t number, size_t width) {
  while (width-- > 0) out += static_cast<char>(number >> (8 * width));
}

inline bool take_big_endian(std::string_view& in, size_t width, uint64_t& number) {
  std::string_view bytes;
  if (!take_bytes(in, width, bytes)) return false;
  number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return true;
}

}  // namespace kahuna::collections
