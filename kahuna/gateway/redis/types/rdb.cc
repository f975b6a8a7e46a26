#include "kahuna/gateway/redis/types/rdb.h"

#include <liblzf/lzf.h>

#include <bit>
#include <boost/crc.hpp>
#include <cmath>
#include <vector>

#include "kahuna/gateway/redis/protocol/limits.h"

namespace kahuna::gateway::redis::types {
namespace {

enum class RdbType : uint8_t {
  kString = 0,
  kList = 1,
  kSet = 2,
  kHash = 4,
  kSortedSet = 5,
  kIntset = 11,
  kSortedSetZiplist = 12,
  kHashZiplist = 13,
  kListOfZiplists = 14,
  kHashListpack = 16,
  kSortedSetListpack = 17,
  kListOfListpacks = 18,
  kSetListpack = 20
};
constexpr uint64_t kRdbVersion = 9;
constexpr size_t kVersionBytes = 2, kChecksumBytes = 8;
constexpr uint64_t kEndMark = 0xff;

uint64_t rdb_checksum(std::string_view bytes) {
  boost::crc_optimal<64, 0xad93d23594c935a9, 0, 0, true, true> crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return crc.checksum();
}

void put_little(std::string& out, uint64_t number, size_t bytes) {
  for (size_t i = 0; i < bytes; ++i) out += static_cast<char>(number >> (8 * i));
}

void put_length(std::string& out, size_t length) {
  if (length < 64) return put_little(out, length, 1);
  if (length < 16384) return put_little(out, std::byteswap(uint16_t(0x4000 | length)), 2);
  out += '\x80';
  put_little(out, std::byteswap(static_cast<uint32_t>(length)), 4);
}

// Reads zeros once it has met damage, or the end.
class RdbBytes {
 public:
  explicit RdbBytes(std::string_view bytes) : rest_(bytes) {}

  bool is_good() const { return is_good_; }
  bool has_more() const { return is_good_ && !rest_.empty(); }
  void require(bool holds) { is_good_ = is_good_ && holds; }

  std::string_view take(uint64_t count) {
    require(count <= rest_.size());
    if (!is_good_) return {};
    return std::exchange(rest_, rest_.substr(count)).substr(0, count);
  }
  uint64_t big(size_t bytes) {
    uint64_t number = 0;
    for (const char byte : take(bytes)) number = (number << 8) | static_cast<uint8_t>(byte);
    return number;
  }
  uint64_t byte() { return big(1); }
  uint64_t little(size_t bytes) { return std::byteswap(big(bytes)) >> (64 - (8 * bytes)); }
  std::string integer(size_t bytes) { return signed_text(little(bytes), 8 * bytes); }
  static std::string signed_text(uint64_t number, size_t bits) {
    return std::to_string(static_cast<int64_t>(number << (64 - bits)) >> (64 - bits));
  }
  uint64_t length() { return length_after(byte()); }
  uint64_t length_after(uint64_t first) {
    if (first < 0x40) return first;
    if (first < 0x80) return ((first & 0x3f) << 8) | byte();
    require(first <= 0x81);
    return big(first == 0x80 ? 4 : 8);
  }

 private:
  std::string_view rest_;
  bool is_good_ = true;
};

// LZF. Empty: the bytes are damaged.
std::string decompress(std::string_view bytes, size_t size) {
  constexpr size_t kRatioMax = 88;  // a back reference of 3 bytes yields at most 264
  // liblzf reads the first byte even of an empty input.
  if (bytes.empty() || size > kRatioMax * bytes.size()) return "";
  std::string out(size, '\0');
  out.resize(lzf_decompress(bytes.data(), bytes.size(), out.data(), out.size()));
  return out;
}

// None: the end.
std::optional<std::string> listpack_entry(RdbBytes& in) {
  const uint64_t first = in.byte();
  if (first == kEndMark) return std::nullopt;
  std::string text;
  size_t bytes = 1;
  if (first < 0x80) {
    text = std::to_string(first);
  } else if (first >= 0xc0 && first < 0xe0) {
    text = RdbBytes::signed_text(((first & 0x1f) << 8) | in.byte(), 13);
    bytes = 2;
  } else if (first > 0xf0) {
    in.require(first <= 0xf4);
    bytes = first >= 0xf4 ? 9 : first - 0xf0 + 2;
    text = in.integer(bytes - 1);
  } else if (first == 0xf0) {
    text = in.take(in.little(4));
    bytes = 5 + text.size();
  } else {
    text = in.take(first < 0xc0 ? first & 0x3f : ((first & 0xf) << 8) | in.byte());
    bytes = (first < 0xc0 ? 1 : 2) + text.size();
  }
  // The entry's length follows it, 7 bits to a byte.
  in.take(1 + (bytes > 127 ? 1 : 0) + (bytes >= 16383 ? 1 : 0) + (bytes >= 2097151 ? 1 : 0));
  return text;
}

std::optional<std::string> ziplist_entry(RdbBytes& in) {
  const uint64_t previous_length = in.byte();
  if (previous_length == kEndMark) return std::nullopt;
  if (previous_length == 0xfe) in.take(4);
  const uint64_t first = in.byte();
  switch (first) {
    case 0xfe: return in.integer(1);
    case 0xc0: return in.integer(2);
    case 0xf0: return in.integer(3);
    case 0xd0: return in.integer(4);
    case 0xe0: return in.integer(8);
    default: break;
  }
  if (first > 0xf0 && first < 0xfe) return std::to_string(first - 0xf1);
  return std::string(in.take(in.length_after(first)));
}

// Reads any encoding as a sequence of texts: names, each followed by its value or score.
class RdbReader {
 public:
  explicit RdbReader(std::string_view bytes) : in_(bytes) {}

  Result<DumpedValue> read() {
    const std::optional<Type> type = read_texts(RdbType{static_cast<uint8_t>(in_.byte())});
    if (!type) return refuse("Bad data format: only strings, hashes, lists and sets are served");
    if (bytes_ > kWrittenBytesMax)
      return refuse("the value is too large for RESTORE: it may have " +
                    std::to_string(kWrittenBytesMax) + " bytes; write it in parts");
    const size_t step = type == Type::kHash || type == Type::kSortedSet ? 2 : 1;
    in_.require(!in_.has_more() && !texts_.empty() && texts_.size() % step == 0);
    DumpedValue value{*type, {}};
    for (size_t i = 0; in_.is_good() && i < texts_.size(); i += step) {
      Item& item = value.items.emplace_back(Item{.name = std::move(texts_[i])});
      if (type == Type::kHash) item.value = std::move(texts_[i + 1]);
      if (type == Type::kSortedSet) item.score = read_score(texts_[i + 1]).value_or(NAN);
      in_.require(!std::isnan(item.score));
    }
    if (!in_.is_good()) return refuse("Bad data format");
    return value;
  }

 private:
  static constexpr size_t kPerTextBytes = 4, kListpackHeadBytes = 6, kZiplistHeadBytes = 10;

  std::optional<Type> read_texts(RdbType type) {
    switch (type) {
      case RdbType::kString: return add(text()), Type::kString;
      case RdbType::kList: return repeat([&] { add(text()); }), Type::kList;
      case RdbType::kSet: return repeat([&] { add(text()); }), Type::kSet;
      case RdbType::kHash: return repeat([&] { add(text()), add(text()); }), Type::kHash;
      case RdbType::kSortedSet: return repeat([&] { add_member(); }), Type::kSortedSet;
      case RdbType::kIntset: return add_intset(), Type::kSet;
      case RdbType::kSortedSetZiplist: return add_ziplist(), Type::kSortedSet;
      case RdbType::kHashZiplist: return add_ziplist(), Type::kHash;
      case RdbType::kListOfZiplists: return repeat([&] { add_ziplist(); }), Type::kList;
      case RdbType::kHashListpack: return add_listpack(), Type::kHash;
      case RdbType::kSortedSetListpack: return add_listpack(), Type::kSortedSet;
      case RdbType::kSetListpack: return add_listpack(), Type::kSet;
      case RdbType::kListOfListpacks:
        return repeat([&] { in_.length() == 1 ? add(text()) : add_listpack(); }), Type::kList;
      default: return std::nullopt;
    }
  }

  template <class Step>
  void repeat(Step step) {
    for (uint64_t left = in_.length(); left > 0 && in_.is_good(); --left) step();
  }

  void charge(uint64_t bytes) {
    bytes_ += std::min<uint64_t>(bytes, kWrittenBytesMax + 1);
    in_.require(bytes_ <= kWrittenBytesMax);
  }
  void add(std::string text) {
    charge(kPerTextBytes);
    texts_.push_back(std::move(text));
  }

  std::string text() {
    const uint64_t first = in_.byte();
    if (first >= 0xc0 && first <= 0xc2) return in_.integer(size_t{1} << (first - 0xc0));
    const uint64_t stored = first == 0xc3 ? in_.length() : in_.length_after(first);
    const uint64_t size = first == 0xc3 ? in_.length() : stored;
    const std::string_view bytes = in_.take(stored);
    if (in_.is_good()) charge(size);
    if (!in_.is_good()) return "";
    std::string whole = first == 0xc3 ? decompress(bytes, size) : std::string(bytes);
    in_.require(whole.size() == size);
    return whole;
  }

  void add_member() {
    add(text());
    const auto score = std::bit_cast<double>(in_.little(8));
    add(std::isnan(score) ? "nan" : score_text(score));
  }
  void add_intset() {
    const std::string bytes = text();
    RdbBytes in(bytes);
    const uint64_t width = in.little(4);
    in.require(width == 2 || width == 4 || width == 8);
    for (uint64_t left = in.little(4); left > 0 && in.is_good() && in_.is_good(); --left)
      add(in.integer(width));
    in_.require(in.is_good());
  }
  void add_packed(size_t head_bytes, std::optional<std::string> (*next)(RdbBytes&)) {
    const std::string bytes = text();
    RdbBytes in(bytes);
    in.take(head_bytes);
    for (auto entry = next(in); entry && in.is_good() && in_.is_good(); entry = next(in))
      add(*std::move(entry));
    in_.require(in.is_good());
  }
  void add_listpack() { add_packed(kListpackHeadBytes, listpack_entry); }
  void add_ziplist() { add_packed(kZiplistHeadBytes, ziplist_entry); }

  RdbBytes in_;
  std::vector<std::string> texts_;
  size_t bytes_ = 0;
};

RdbType plain_type(Type type) {
  switch (type) {
    case Type::kHash: return RdbType::kHash;
    case Type::kList: return RdbType::kList;
    case Type::kSet: return RdbType::kSet;
    case Type::kSortedSet: return RdbType::kSortedSet;
    default: return RdbType::kString;
  }
}

}  // namespace

std::string write_dump(const DumpedValue& value) {
  std::string out(1, static_cast<char>(plain_type(value.type)));
  const auto put_text = [&out](std::string_view text) {
    put_length(out, text.size());
    out += text;
  };
  if (value.type != Type::kString) put_length(out, value.items.size());
  for (const Item& item : value.items) {
    put_text(item.name);
    if (value.type == Type::kHash) put_text(item.value);
    if (value.type == Type::kSortedSet) put_little(out, std::bit_cast<uint64_t>(item.score), 8);
  }
  put_little(out, kRdbVersion, kVersionBytes);
  put_little(out, rdb_checksum(out), kChecksumBytes);
  return out;
}

Result<DumpedValue> read_dump(std::string_view payload) {
  const size_t checked = payload.size() - kChecksumBytes;
  if (payload.size() < kVersionBytes + kChecksumBytes ||
      RdbBytes(payload.substr(checked)).little(kChecksumBytes) !=
          rdb_checksum(payload.substr(0, checked)))
    return refuse("DUMP payload version or checksum are wrong");
  return RdbReader(payload.substr(0, checked - kVersionBytes)).read();
}

}  // namespace kahuna::gateway::redis::types
