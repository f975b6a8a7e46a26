// Bytes: views and a shared, immutable, 8-aligned payload.
//
// Payload is reference-counted without atomics: it belongs to one event loop. Hand a copy of the
// bytes, not the Payload, to another thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <new>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "runtime/check.h"

namespace kahuna {

using ByteView = std::span<const std::byte>;
using MutableByteView = std::span<std::byte>;

inline ByteView as_bytes(std::string_view s) {
  return {reinterpret_cast<const std::byte*>(s.data()), s.size()};
}
inline std::string_view as_text(ByteView b) {
  return {reinterpret_cast<const char*>(b.data()), b.size()};
}

// Appends the lowest `digits` hexadecimal digits of `number`, at most 16. `ten` is 'a' or 'A'.
inline void append_hex(std::string& text, uint64_t number, size_t digits, char ten = 'a') {
  while (digits-- > 0) {
    const auto digit = static_cast<int>(number >> (4 * digits) & 15);
    text += static_cast<char>(digit < 10 ? '0' + digit : ten + digit - 10);
  }
}
inline std::string hex_digits(uint64_t number, size_t digits, char ten = 'a') {
  std::string text;
  append_hex(text, number, digits, ten);
  return text;
}

// Zeros to write from: page-aligned, shared by all, never changed.
inline constexpr size_t kZeroBytesMax = size_t{1} << 20;
ByteView zero_bytes();

class Payload {
 public:
  Payload() = default;
  // Copies `bytes` once; the copy starts on an 8-byte boundary (FlatBuffers reads it in place).
  explicit Payload(ByteView bytes) {
    if (!bytes.empty()) std::memcpy(allocate(bytes.size()), bytes.data(), bytes.size());
  }
  explicit Payload(std::string_view text) : Payload(as_bytes(text)) {}
  Payload(const Payload& other) : block_(other.block_) {
    if (block_) ++block_->references;
  }
  Payload(Payload&& other) noexcept : block_(std::exchange(other.block_, nullptr)) {}
  Payload& operator=(Payload other) noexcept {
    std::swap(block_, other.block_);
    return *this;
  }
  ~Payload() {
    if (block_ && --block_->references == 0) ::operator delete(block_);
  }

  // Returns `size` bytes to fill. They are the present ones if those have that size and no other owner.
  char* rewrite(size_t size) {
    if (size == this->size() && block_ && block_->references == 1)
      return reinterpret_cast<char*>(block_ + 1);
    *this = Payload();
    return allocate(size);
  }

  size_t size() const { return block_ ? block_->size : 0; }
  bool empty() const { return size() == 0; }
  const std::byte* data() const {
    return block_ ? reinterpret_cast<const std::byte*>(block_ + 1) : nullptr;
  }
  ByteView view() const { return block_ ? ByteView(data(), size()) : ByteView(); }
  std::string_view text() const { return as_text(view()); }

  friend bool operator==(const Payload& a, const Payload& b) { return a.text() == b.text(); }

 private:
  struct alignas(8) Block {
    uint32_t references;
    uint32_t size;
  };
  char* allocate(size_t size) {
    CHECK(size <= UINT32_MAX);
    block_ = ::new (::operator new(sizeof(Block) + size)) Block{1, static_cast<uint32_t>(size)};
    return reinterpret_cast<char*>(block_ + 1);
  }

  Block* block_ = nullptr;
};

}  // namespace kahuna
