#include "kahuna/rdb/packed.h"

#include <charconv>

#include "kahuna/rdb/format.h"

namespace kahuna::rdb {

Packed::Packed(Packing packing, std::string bytes, Input& outer)
    : packing_(packing), bytes_(std::move(bytes)), outer_(outer) {
  constexpr size_t kIntsetHeadBytes = 8, kZiplistHeadBytes = 10;
  if (packing == Packing::kIntset) {
    width_ = in_.little(4);
    require(width_ == 2 || width_ == 4 || width_ == 8);
    require(kIntsetHeadBytes + (in_.little(4) * width_) == bytes_.size());
  } else if (packing == Packing::kZipmap) {
    in_.skip(1);
  } else {
    require(in_.little(4) == bytes_.size());
    in_.skip((packing == Packing::kZiplist ? kZiplistHeadBytes : kListpackHeadBytes) - 4);
  }
}

void Packed::require(bool holds) {
  outer_.require(holds && in_.is_good(), "a packed collection is malformed");
}

bool Packed::has_more() {
  if (packing_ == Packing::kIntset) return outer_.is_good() && in_.has_more();
  require(in_.has_more());
  const bool is_end = static_cast<uint8_t>(bytes_[in_.offset()]) == kPackedEnd;
  require(is_end == (in_.offset() + 1 == bytes_.size()));
  return outer_.is_good() && !is_end;
}

std::string Packed::text() {
  require(has_more());
  if (!outer_.is_good()) return "";
  std::string entry = packing_ == Packing::kListpack  ? listpack_entry()
                      : packing_ == Packing::kZiplist ? ziplist_entry()
                      : packing_ == Packing::kZipmap  ? zipmap_entry()
                                                      : in_.integer(width_);
  require(in_.is_good());
  ++entries_read_;
  return entry;
}

uint64_t Packed::number() {
  const std::string digits = text();
  int64_t value = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  require(error == std::errc() && end == digits.data() + digits.size());
  return static_cast<uint64_t>(value);
}

std::string Packed::listpack_entry() {
  const uint64_t begin = in_.offset(), first = in_.byte();
  std::string entry;
  if (first < 0x80) {
    entry = std::to_string(first);
  } else if (first < 0xc0) {
    entry = in_.take(first & 0x3f);
  } else if (first < 0xe0) {
    entry = signed_text(((first & 0x1f) << 8) | in_.byte(), 13);
  } else if (first < 0xf0) {
    entry = in_.take(((first & 0xf) << 8) | in_.byte());
  } else if (first == 0xf0) {
    entry = in_.take(in_.little(4));
  } else {
    require(first <= 0xf4);
    entry = in_.integer(first >= 0xf4 ? 8 : first - 0xf0 + 1);
  }
  // The entry's size follows it, 7 bits to a byte. It may have a leading zero.
  const uint64_t size = in_.offset() - begin;
  uint64_t stated = 0;
  while (stated < size && in_.is_good()) stated = (stated << 7) | (in_.byte() & 0x7fU);
  require(stated == size);
  return entry;
}

std::string Packed::ziplist_entry() {
  if (in_.byte() == 0xfe) in_.skip(4);  // the size of the previous entry
  const uint8_t first = in_.byte();
  switch (first) {
    case 0xfe: return in_.integer(1);
    case 0xc0: return in_.integer(2);
    case 0xf0: return in_.integer(3);
    case 0xd0: return in_.integer(4);
    case 0xe0: return in_.integer(8);
    default: break;
  }
  if (first > 0xf0 && first < 0xfe) return std::to_string(first - 0xf1);
  return std::string(in_.take(in_.length_after(first)));
}

std::string Packed::zipmap_entry() {
  const uint8_t first = in_.byte();
  const uint64_t size = first == 0xfe ? in_.little(4) : first;
  const bool is_value = entries_read_ % 2 == 1;
  const uint8_t padding = is_value ? in_.byte() : 0;
  std::string entry(in_.take(size));
  in_.skip(padding);
  return entry;
}

}  // namespace kahuna::rdb
