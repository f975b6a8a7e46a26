// Numbers in seven bits a byte, the lowest first (LEB128).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna {

inline constexpr size_t kVarintBytesMax = 10;

// Returns the end of the number.
inline char* write_varint(char* at, uint64_t value) {
  for (; value >= 0x80; value >>= 7) *at++ = static_cast<char>(value | 0x80);
  *at++ = static_cast<char>(value);
  return at;
}

inline void append_varint(std::string& out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

// For bytes that this process has written: it checks no bounds. Advances `at`.
inline uint64_t read_own_varint(const char*& at) {
  uint64_t value = 0;
  for (int shift = 0;; shift += 7) {
    const uint64_t byte = static_cast<uint8_t>(*at++);
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
}

// Removes the number from the front of `in`. False: the bytes end too early.
inline bool take_varint(std::string_view& in, uint64_t& number) {
  if (!in.empty() && static_cast<uint8_t>(in.front()) < 0x80) [[likely]] {
    number = static_cast<uint8_t>(in.front());
    in.remove_prefix(1);
    return true;
  }
  number = 0;
  for (int shift = 0; shift < 64 && !in.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(in.front());
    in.remove_prefix(1);
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

}  // namespace kahuna
