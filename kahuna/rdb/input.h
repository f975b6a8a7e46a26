// Reads bytes and numbers from memory, or from a source in pieces.
//
//   IN1 the first error stays, and every later read yields zero or nothing. So a caller checks only
//       in its loops and at its end;
//   IN2 memory grows with the bytes that have arrived, not with an announced length.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "runtime/error.h"

namespace kahuna::rdb {

// Returns the next piece, which is valid until the next call. Empty: the end.
using Source = std::function<Result<std::string_view>()>;

// Redis' CRC-64. `before` is that of the preceding bytes.
uint64_t checksum_of(std::string_view bytes, uint64_t before = 0);
// The lowest `bits` as a signed decimal number.
std::string signed_text(uint64_t number, size_t bits);

class Input {
 public:
  explicit Input(std::string_view bytes) : piece_(bytes) {}
  explicit Input(Source source) : source_(std::move(source)) {}

  bool is_good() const { return status_.has_value(); }
  const Result<>& status() const { return status_; }
  void check(Result<> result);
  // Fails with kDamaged.
  void require(bool holds, std::string_view otherwise);

  bool has_more();
  // Both are about the bytes that were read.
  uint64_t offset() const { return earlier_bytes_ + used_; }
  uint64_t checksum() const { return checksum_of(piece_.substr(0, used_), earlier_checksum_); }

  // The view is valid until the next call.
  std::string_view take(uint64_t count);
  void skip(uint64_t count);
  // Numbers of 1 to 8 bytes.
  uint64_t big(size_t bytes);
  uint64_t little(size_t bytes);
  uint8_t byte() { return static_cast<uint8_t>(big(1)); }
  std::string integer(size_t bytes) { return signed_text(little(bytes), 8 * bytes); }
  // RDB's number of variable width.
  uint64_t length() { return length_after(byte()); }
  uint64_t length_after(uint8_t first);

  template <std::invocable Step>
  void repeat(uint64_t count, Step step) {
    for (; count > 0 && is_good(); --count) step();
  }

 private:
  std::string_view take_up_to(uint64_t count);

  Source source_;
  std::string_view piece_;
  size_t used_ = 0;  // of piece_
  uint64_t earlier_bytes_ = 0, earlier_checksum_ = 0;
  std::string joined_;  // of several pieces
  Result<> status_;
};

}  // namespace kahuna::rdb
