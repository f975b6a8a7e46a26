// Reads and writes protobuf messages by field number. schemas/protobuf_generated.h names the numbers.
//
//   PB1 unknown fields are skipped, and the last field of a repeated number counts;
//   PB2 a field of another wire type than the expected one reads as absent;
//   PB3 zeros and empty strings are left out, as in proto3. Optional fields are written when set.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kahuna::gateway::grpc {

// Field numbers in tables; 0: the message has no such field.
using Number = uint8_t;

// Points into the bytes it was read from.
class Fields {
 public:
  static constexpr Number kNumberMax = 23;

  // `is_cut`: the end of the bytes is missing, and the fields before it count.
  explicit Fields(std::string_view bytes, bool is_cut = false);
  // False: the bytes are no protobuf. Every field reads as absent.
  bool is_valid() const { return is_valid_; }
  // Each item of a repeated field counts.
  size_t count() const { return count_; }

  int64_t number(Number number) const { return static_cast<int64_t>(at(number).number); }
  int32_t small(Number number) const { return static_cast<int32_t>(at(number).number); }
  bool flag(Number number) const { return at(number).number != 0; }
  std::string text(Number number) const { return std::string(bytes(number)); }
  std::string_view bytes(Number number) const { return at(number).bytes; }
  bool has_message(Number number) const { return at(number).kind == Kind::kBytes; }
  std::optional<std::string> optional_text(Number number) const {
    return at(number).kind == Kind::kBytes ? std::optional(text(number)) : std::nullopt;
  }
  std::optional<int64_t> optional_number(Number number) const {
    return at(number).kind == Kind::kNumber ? std::optional(this->number(number)) : std::nullopt;
  }
  // Of a repeated field, packed or not.
  std::vector<int64_t> numbers(Number number) const;
  // All fields of a repeated number, in order.
  std::vector<std::string_view> all(Number number) const;

 private:
  enum class Kind : uint8_t { kAbsent, kNumber, kBytes };
  struct Field {
    Kind kind = Kind::kAbsent;
    uint64_t number = 0;
    std::string_view bytes;
  };
  const Field& at(Number number) const { return fields_[number]; }

  std::string_view whole_;
  std::array<Field, kNumberMax + 1> fields_;  // by number; the first one stays absent
  size_t count_ = 0;
  bool is_valid_ = true;
};

// Removes the fields up to the next one with that number from `message`, which is valid, and
// returns its bytes. Nothing: there is none.
std::optional<std::string_view> take_next(std::string_view& message, Number number);

// Appends fields to a message. Those with number 0 are left out.
class Writer {
 public:
  Writer& number(Number number, int64_t value);
  Writer& text(Number number, std::string_view value);
  Writer& optional_number(Number number, const std::optional<int64_t>& value);
  Writer& optional_text(Number number, const std::optional<std::string>& value);
  // A timestamp as three fields from `first` on: its node, milliseconds and counter.
  Writer& moment(Number first, const auto& at) {
    if (first == 0) return *this;
    return number(first, at.node).number(first + 1, at.ms).number(first + 2, at.counter);
  }
  Writer& numbers(Number number, const std::vector<int64_t>& values);
  // Present even if it is empty.
  Writer& message(Number number, std::string_view value);

  size_t size() const { return bytes_.size(); }
  std::string take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

}  // namespace kahuna::gateway::grpc
