#include "kahuna/rdb/input.h"

#include <isa-l/crc64.h>

#include <bit>

namespace kahuna::rdb {

// ISA-L inverts the sum before and after, and Redis does not.
uint64_t checksum_of(std::string_view bytes, uint64_t before) {
  if (bytes.empty()) return before;
  return ~crc64_jones_refl(~before, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
}

std::string signed_text(uint64_t number, size_t bits) {
  return std::to_string(static_cast<int64_t>(number << (64 - bits)) >> (64 - bits));
}

void Input::check(Result<> result) {
  if (is_good() && !result) status_ = std::move(result);
}

void Input::require(bool holds, std::string_view otherwise) {
  if (is_good() && !holds) status_ = fail(ErrorCode::kDamaged, std::string(otherwise));
}

bool Input::has_more() {
  if (is_good() && used_ == piece_.size() && source_) {
    earlier_checksum_ = checksum();
    earlier_bytes_ += std::exchange(used_, 0);
    const Result<std::string_view> next = source_();
    piece_ = next.value_or("");
    if (!next) status_ = fail(next.error());
  }
  return is_good() && used_ < piece_.size();
}

std::string_view Input::take_up_to(uint64_t count) {
  require(has_more(), "it ends too early");
  if (!is_good()) return {};
  const std::string_view bytes = piece_.substr(used_, count);
  used_ += bytes.size();
  return bytes;
}

std::string_view Input::take(uint64_t count) {
  if (is_good() && count <= piece_.size() - used_)
    return piece_.substr(std::exchange(used_, used_ + count), count);
  joined_.clear();
  while (is_good() && joined_.size() < count) joined_ += take_up_to(count - joined_.size());
  return is_good() ? joined_ : std::string_view();
}

void Input::skip(uint64_t count) {
  while (is_good() && count > 0) count -= take_up_to(count).size();
}

uint64_t Input::big(size_t bytes) {
  uint64_t number = 0;
  for (const char each : take(bytes)) number = (number << 8) | static_cast<uint8_t>(each);
  return number;
}

uint64_t Input::little(size_t bytes) {
  return std::byteswap(big(bytes)) >> (64 - (8 * bytes));
}

uint64_t Input::length_after(uint8_t first) {
  if (first < 0x40) return first;
  if (first < 0x80) return ((first & 0x3fU) << 8) | byte();
  require(first <= 0x81, "a length is malformed");
  return big(first == 0x80 ? 4 : 8);
}

}  // namespace kahuna::rdb
