#include "kahuna/rdb/value_reader.h"

#include <liblzf/lzf.h>

#include <bit>
#include <charconv>
#include <cmath>

namespace kahuna::rdb {
namespace {

// Empty: the bytes are damaged.
std::string lzf_expanded(std::string_view bytes, size_t size) {
  constexpr size_t kRatioMax = 88;  // a back reference of 3 bytes yields at most 264
  // liblzf reads the first byte even of an empty input.
  if (bytes.empty() || size > kRatioMax * bytes.size()) return "";
  std::string out(size, '\0');
  out.resize(lzf_decompress(bytes.data(), bytes.size(), out.data(), out.size()));
  return out;
}

// NaN: the text is no number.
double score_in(std::string_view text) {
  double score = NAN;
  return std::from_chars(text.begin(), text.end(), score).ptr == text.end() ? score : NAN;
}

}  // namespace

void ValueReader::read(Encoding encoding, uint64_t version, const Templates& templates) {
  using enum Encoding;
  const auto refuse = [&] {
    in_.check(fail(ErrorCode::kVersion, "type " + std::to_string(static_cast<int>(encoding)) +
                                            " of RDB version " + std::to_string(version) +
                                            " is unknown"));
  };
  if (version >= kFirstValkeyVersion && encoding > kStreamWithActivity)
    return encoding == kValkeyExpiringHash ? repeat([&] { read_valkey_field(); }) : refuse();
  switch (encoding) {
    case kString: return read_name(Type::kString);
    case kList: return repeat([&] { read_name(Type::kList); });
    case kListZiplist: return read_packed(Type::kList, Packing::kZiplist);
    case kListOfZiplists: return repeat([&] { read_packed(Type::kList, Packing::kZiplist); });
    case kListOfListpacks: return repeat([&] { read_list_node(); });
    case kSet: return repeat([&] { read_name(Type::kSet); });
    case kIntset: return read_packed(Type::kSet, Packing::kIntset);
    case kSetListpack: return read_packed(Type::kSet, Packing::kListpack);
    case kSortedSet:
    case kSortedSetOfTexts: return repeat([&] { read_member(encoding == kSortedSetOfTexts); });
    case kSortedSetZiplist: return read_packed(Type::kSortedSet, Packing::kZiplist);
    case kSortedSetListpack: return read_packed(Type::kSortedSet, Packing::kListpack);
    case kHash: return repeat([&] { read_field(kNever); });
    case kHashZipmap: return read_packed(Type::kHash, Packing::kZipmap);
    case kHashZiplist: return read_packed(Type::kHash, Packing::kZiplist);
    case kHashListpack: return read_packed(Type::kHash, Packing::kListpack);
    case kExpiringHash: return read_expiring_hash();
    case kExpiringHashListpack:
      in_.skip(8);  // the earliest expiry
      return read_packed(Type::kHash, Packing::kListpack, /*has_expiry=*/true);
    case kNamesAndListpack:
    case kNamesAndValues:
    case kTemplateListpack:
    case kTemplateValues: return read_templated(encoding, templates);
    case kStream:
    case kStreamWithCounts:
    case kStreamWithActivity:
    case kStreamWithProducers:
    case kStreamWithReleases: return read_stream(encoding);
    case kModule: return sink_.on_unsupported("it has the module type " + skip_module());
    case kArray: return skip_array();
    default: return refuse();
  }
}

void ValueReader::reserve(size_t bytes) {
  constexpr size_t kOverheadBytes = 16;
  if (in_.is_good()) in_.check(sink_.reserve(bytes + kOverheadBytes));
}

std::optional<std::string> ValueReader::text_if_short() {
  constexpr uint8_t kInteger = 0xc0, kCompressed = 0xc3;
  const uint8_t first = in_.byte();
  if (first >= kInteger && first < kCompressed) return in_.integer(size_t{1} << (first - kInteger));
  const uint64_t stored = first == kCompressed ? in_.length() : in_.length_after(first);
  const uint64_t size = first == kCompressed ? in_.length() : stored;
  if (stored > kTextBytesMax || size > kTextBytesMax) {
    in_.skip(stored);
    has_skipped_ = true;
    sink_.on_unsupported("it holds a string of " + std::to_string(size) + " bytes, at most " +
                         std::to_string(collections::kStringBytesMax));
    return std::nullopt;
  }
  const std::string_view bytes = in_.take(stored);
  if (in_.is_good()) in_.check(sink_.reserve(size));
  if (!in_.is_good()) return std::nullopt;
  std::string whole = first == kCompressed ? lzf_expanded(bytes, size) : std::string(bytes);
  in_.require(whole.size() == size, "a compressed string is malformed");
  return whole;
}

std::vector<std::string> ValueReader::texts() {
  std::vector<std::string> all;
  repeat([&] { all.push_back(text()); });
  return all;
}

std::string ValueReader::text_in(Packed& packed) {
  reserve(0);  // its bytes were counted with the container
  return packed.text();
}

void ValueReader::add(Type type, const collections::Element& element, int64_t expires_ms) {
  in_.require(!std::isnan(element.score), "a score is not a number");
  if (in_.is_good()) sink_.on_element(type, element, expires_ms);
}

void ValueReader::read_field(int64_t expires_ms) {
  const std::string name = text(), value = text();
  add(Type::kHash, {name, value}, expires_ms);
}

void ValueReader::read_valkey_field() {
  const std::string name = text(), value = text();
  const auto expires_ms = static_cast<int64_t>(in_.little(8));
  add(Type::kHash, {name, value}, expires_ms == -1 ? kNever : expires_ms);
}

void ValueReader::read_expiring_hash() {
  const uint64_t earliest_ms = in_.little(8);
  repeat([&] {
    const uint64_t later_ms = in_.length();  // plus 1
    read_field(later_ms == 0 ? kNever : static_cast<int64_t>(earliest_ms + later_ms - 1));
  });
}

void ValueReader::read_member(bool has_text_score) {
  const std::string name = text();
  if (!has_text_score)
    return add(Type::kSortedSet, {name, {}, std::bit_cast<double>(in_.little(8))});
  const uint8_t size = in_.byte();
  const std::string_view score = size == 255 ? "-inf" : size == 254 ? "inf" : in_.take(size);
  add(Type::kSortedSet, {name, {}, score_in(score)});
}

void ValueReader::read_list_node() {
  constexpr uint64_t kPlain = 1, kPacked = 2;
  const uint64_t container = in_.length();
  in_.require(container == kPlain || container == kPacked, "a list is malformed");
  container == kPlain ? read_name(Type::kList) : read_packed(Type::kList, Packing::kListpack);
}

void ValueReader::read_packed(Type type, Packing packing, bool has_expiry) {
  unpack(packing, [&](Packed& packed) {
    while (packed.has_more()) {
      const std::string name = text_in(packed), value = type == Type::kHash ? packed.text() : "";
      const double score = type == Type::kSortedSet ? score_in(packed.text()) : 0;
      const auto expires_ms = static_cast<int64_t>(has_expiry ? packed.number() : 0);
      add(type, {name, value, score}, expires_ms == 0 ? kNever : expires_ms);
    }
  });
}

// In a file such a hash names its template. In a dump it begins with the names of its fields.
void ValueReader::read_templated(Encoding encoding, const Templates& templates) {
  using enum Encoding;
  const bool has_names = encoding == kNamesAndListpack || encoding == kNamesAndValues;
  std::vector<std::string> names;
  if (has_names && in_.length() == 1) {
    names = texts();
  } else if (has_names) {
    unpack(Packing::kListpack, [&](Packed& packed) {
      while (packed.has_more()) names.push_back(text_in(packed));
    });
  }
  const auto read_values = [&](uint64_t id, auto next_value) {
    const auto found = templates.find(id);
    in_.require(has_names || found != templates.end(), "a hash names a missing template");
    if (!in_.is_good()) return;
    for (const std::string& name : has_names ? names : found->second) {
      reserve(name.size());
      add(Type::kHash, {name, next_value()});
    }
  };
  if (encoding == kNamesAndValues || encoding == kTemplateValues)
    return read_values(has_names ? 0 : in_.length(), [&] { return text(); });
  unpack(Packing::kListpack,
         [&](Packed& packed) { read_values(packed.number(), [&] { return packed.text(); }); });
}

// The id has nine characters of 6 bits, and a version of 10 bits.
std::string ValueReader::skip_module() {
  constexpr std::string_view kAlphabet =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  const uint64_t id = in_.length();
  std::string name;
  for (int shift = 58; shift >= 10; shift -= 6) name += kAlphabet[(id >> shift) & 0x3f];
  skip_module_data();
  return name;
}

void ValueReader::skip_module_data() {
  enum Tag : uint8_t { kEnd, kSigned, kUnsigned, kFloat, kDouble, kText };
  for (uint64_t tag = in_.length(); tag != kEnd; tag = in_.length()) {
    reserve(0);
    switch (tag) {
      case kSigned:
      case kUnsigned: in_.length(); break;
      case kFloat: in_.skip(4); break;
      case kDouble: in_.skip(8); break;
      case kText: text(); break;
      default: in_.require(false, "a module's data is malformed");
    }
  }
}

void ValueReader::skip_key_metadata() {
  repeat([&] {
    in_.skip(4);  // the name of its class
    skip_module_data();
  });
}

void ValueReader::skip_array() {
  enum Tag : uint8_t { kText, kInteger, kDouble, kShortText };
  sink_.on_unsupported("it is an array");
  const uint64_t count = in_.length();
  if (in_.length() == 1) in_.length();  // the index of the next insertion
  in_.repeat(count, [&] {
    reserve(0);
    in_.length();  // the index
    const uint64_t tag = in_.length();
    in_.require(tag <= kShortText, "an array is malformed");
    if (tag == kInteger || tag == kDouble) return in_.skip(8);
    text();
  });
}

}  // namespace kahuna::rdb
