// HyperLogLog in the string that Redis uses for it, so that values move between both (Flajolet et al.,
// 2007; the estimator is that of Ertl, arXiv:1702.01284). README.md has the encoding.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kahuna::collections {

class HyperLogLog {
 public:
  static constexpr size_t kRegisters = 16'384;

  // Whether the text has the header and the size of one.
  static bool has_header(std::string_view text);
  // None: it lacks the header, or is damaged.
  static std::optional<HyperLogLog> read(std::string_view text);
  // The count that Redis has left in the header, if no change has followed. The text has the header.
  static std::optional<uint64_t> cached_count(std::string_view text);

  // False: no register has changed.
  bool add(std::string_view element);
  void merge(const HyperLogLog& other);
  uint64_t count() const;
  // Without a cached count.
  std::string text() const;

  bool has_registers_of(const HyperLogLog& other) const { return registers_ == other.registers_; }

 private:
  bool read_sparse(std::string_view runs);
  // False: the registers need the dense form.
  bool add_sparse(std::string& out) const;

  std::array<uint8_t, kRegisters> registers_{};
  bool is_dense_ = false;  // it never becomes sparse again
};

}  // namespace kahuna::collections
