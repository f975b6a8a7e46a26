// Writes FlatBuffers from front to back, for the tables that every request needs: commands, responses and stored
// events. FlatBufferBuilder, which writes all others, takes some 65 instructions for a field.
//
// A parent comes before its children. It holds a Link for each, and the call that writes a child fills that in.
// Fields have the VT_ constants and the types of the generated code. All padding is zero.
#pragma once

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <string_view>

#include "runtime/check.h"
#include "runtime/reused_buffer.h"

namespace kahuna {

class TableWriter {
 public:
  struct Link {
    uint32_t at = UINT32_MAX;  // the default: the field is absent
    explicit operator bool() const { return at != UINT32_MAX; }
    // Of the first link of a vector.
    Link operator[](size_t place) const { return {static_cast<uint32_t>(at + (4 * place))}; }
  };

  // The writer takes no other call until end(). Wide fields first need the least padding.
  class Table {
   public:
    // `absent` is the field's default in the schema.
    template <class Number>
    [[gnu::always_inline]] void add(uint16_t field, Number value, Number absent = {}) {
      if (value != absent) std::memcpy(place(field, sizeof value), &value, sizeof value);
    }
    [[gnu::always_inline]] Link link(uint16_t field, bool is_present = true) {
      return is_present ? Link{static_cast<uint32_t>(place(field, 4) - base_)} : Link();
    }
    void end() {
      vtable_[1] = static_cast<uint16_t>(at_ - start_);
      writer_.end_table(start_, at_, vtable_);
    }

   private:
    friend class TableWriter;
    using Vtable = std::array<uint16_t, 28>;  // its size, the table's size, and 26 fields
    Table(TableWriter& writer, size_t start)
        : writer_(writer), base_(writer.buffer_.get()), start_(start), at_(start + 4) {}
    [[gnu::always_inline]] char* place(uint16_t field, size_t bytes) {
      CHECK(field < sizeof vtable_);
      std::memset(base_ + at_, 0, bytes);
      const size_t at = (at_ + bytes - 1) & ~(bytes - 1);
      vtable_[field / 2] = static_cast<uint16_t>(at - start_);
      vtable_[0] = std::max<uint16_t>(vtable_[0], field + 2);
      at_ = at + bytes;
      return base_ + at;
    }

    TableWriter& writer_;
    char* const base_;
    const size_t start_;
    size_t at_;
    Vtable vtable_{4};
  };

  // Begins a new buffer, and returns the link of its root.
  Link begin() {
    size_ = vtable_at_ = 0;
    if (is_too_large_to_keep(capacity_)) capacity_ = 0;  // make_room() replaces the buffer
    make_room(4);
    size_ = 4;
    return {0};
  }
  Table table(Link link) { return {*this, open(link, 0, kTableBytesMax)}; }
  // Writes a [ubyte] or a string, unless the link is absent. The bytes are 8-aligned.
  [[gnu::always_inline]] void bytes(Link link, std::string_view bytes) {
    if (link) write_bytes(link, bytes);
  }
  // Writes a vector of tables, and returns the link of the first.
  Link vector(Link link, size_t count) {
    const size_t first = open(link, count, 4 * count) + 4;
    size_ = first + (4 * count);
    return {static_cast<uint32_t>(first)};
  }
  // 8-aligned, and valid until the next call.
  std::string_view view() const { return {buffer_.get(), size_}; }

 private:
  static constexpr size_t kTableBytesMax = 9 * sizeof(Table::Vtable);  // with its vtable

  void store(size_t at, size_t number) {
    const auto narrow = static_cast<uint32_t>(number);
    std::memcpy(&buffer_[at], &narrow, sizeof narrow);
  }
  void make_room(size_t bytes) {
    if (const size_t needed = size_ + bytes + 16; needed > capacity_) grow(needed);
  }
  [[gnu::noinline]] void grow(size_t needed) {
    capacity_ = std::max({needed, 2 * capacity_, size_t{1024}});
    auto larger = std::make_unique_for_overwrite<char[]>(capacity_);
    std::copy_n(buffer_.get(), size_, larger.get());
    buffer_ = std::move(larger);
  }
  // Every object begins with a word of four bytes, which ends at a multiple of 8. Returns its place.
  size_t open(Link link, size_t word, size_t bytes) {
    make_room(bytes);
    std::memset(&buffer_[size_], 0, 8);
    const size_t at = ((size_ + 3) & ~size_t{7}) + 4;
    store(link.at, at - link.at);
    store(at, word);
    return at;
  }
  [[gnu::flatten, gnu::noinline]] void write_bytes(Link link, std::string_view bytes) {
    const size_t at = open(link, bytes.size(), bytes.size()) + 4;
    size_ = at + bytes.size() + 1;
    *std::copy_n(bytes.data(), bytes.size(), &buffer_[at]) = '\0';
  }
  // A table shares the vtable of the one before it, if that is equal.
  void end_table(size_t start, size_t end, const Table::Vtable& vtable) {
    size_ = end;
    if (vtable_at_ == 0 || std::memcmp(&buffer_[vtable_at_], &vtable, vtable[0]) != 0) {
      buffer_[end] = '\0';
      vtable_at_ = end + (end % 2);
      std::memcpy(&buffer_[vtable_at_], &vtable, sizeof vtable);
      size_ = vtable_at_ + vtable[0];
    }
    store(start, start - vtable_at_);
  }

  std::unique_ptr<char[]> buffer_;
  size_t size_ = 0, capacity_ = 0, vtable_at_ = 0;
};

}  // namespace kahuna
