#include "kahuna/collections/format.h"

#include <bit>
#include <cmath>

#include "kahuna/collections/encoding.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/hash.h"

namespace kahuna::collections {
namespace {

using namespace std::string_view_literals;

// By Type.
constexpr std::array kTypeNames{"string"sv, "hash"sv, "list"sv, "set"sv, "zset"sv, "stream"sv};
constexpr std::array kFlatBegins{""sv, kHashBegin, "\xff\0kahuna list 1\0"sv,
                                 "\xff\0kahuna set 1\0"sv, "\xff\0kahuna zset 1\0"sv};

constexpr size_t kHashLengthBytes = 4, kTreeIdBytes = 8, kScoreBytes = 8;
constexpr uint64_t kSignBit = uint64_t{1} << 63;
// Larger counts are damage. Sums of smaller ones do not overflow.
constexpr uint64_t kCountMax = uint64_t{1} << 56;

// The bytes sort as the scores do. -0 becomes 0.
void add_score(std::string& out, double score) {
  const auto bits = std::bit_cast<uint64_t>(score == 0 ? 0.0 : score);
  add_big_endian(out, (bits & kSignBit) != 0 ? ~bits : bits | kSignBit, kScoreBytes);
}

bool take_score(std::string_view& in, double& score) {
  uint64_t bits = 0;
  if (!take_big_endian(in, kScoreBytes, bits)) return false;
  score = std::bit_cast<double>((bits & kSignBit) != 0 ? bits ^ kSignBit : ~bits);
  return !std::isnan(score);
}

bool take_flat(Type type, std::string_view& in, Element& element) {
  if (type != Type::kHash)
    return take_string(in, element.name) &&
           (type != Type::kSortedSet || take_score(in, element.score));
  uint64_t size = 0;
  return take_little_endian(in, kHashLengthBytes, size) && take_bytes(in, size, element.name) &&
         take_little_endian(in, kHashLengthBytes, size) && take_bytes(in, size, element.value);
}

// The type of a tree as it is stored.
char stored_type(const Header& header) {
  const bool has_deadlines = header.type == Type::kHash && !header.tail.empty();
  return has_deadlines ? partition::kExpiringHashTree : static_cast<char>(header.type);
}

size_t trees_of(char stored) {
  const Type type{static_cast<uint8_t>(stored)};
  return type == Type::kSortedSet || type == Type::kStream || stored == partition::kExpiringHashTree
             ? 2
             : 1;
}

}  // namespace

Type type_of(std::string_view value) {
  if (!value.starts_with(partition::kCollectionBegin)) return Type::kString;
  constexpr size_t kTypeAt = partition::kTreeBegin.size() + kTreeIdBytes;
  const bool is_tree = value.starts_with(partition::kTreeBegin) && value.size() > kTypeAt;
  if (is_tree && value[kTypeAt] == static_cast<char>(Type::kStream)) return Type::kStream;
  if (is_tree && value[kTypeAt] == static_cast<char>(Type::kString)) return Type::kString;
  for (const Type type : {Type::kList, Type::kSet, Type::kSortedSet})
    if (is_tree ? value[kTypeAt] == static_cast<char>(type)
                : value.starts_with(kFlatBegins[static_cast<size_t>(type)]))
      return type;
  return Type::kHash;
}

std::string_view name_of(Type type) {
  return kTypeNames[static_cast<size_t>(type)];
}

uint64_t size_of(std::string_view value) {
  if (type_of(value) == Type::kString) return 0;
  if (value.starts_with(partition::kTreeBegin)) return read_header(value).value_or(Header{}).size;
  const auto elements = read_flat(type_of(value), value);
  return elements ? elements->size() : 0;
}

uint64_t bytes_of(std::string_view value) {
  if (!value.starts_with(partition::kTreeBegin)) return value.size();
  const Header header = read_header(value).value_or(Header{});
  const uint64_t leaves = header.roots[0].leaf_bytes + header.roots[1].leaf_bytes;
  return value.size() + leaves + leaves / 64;  // inner pages add about so much
}

std::string write_flat(Type type, std::span<const Element> elements) {
  std::string out;
  out.reserve(kFlatBytesMax);
  out = kFlatBegins[static_cast<size_t>(type)];
  for (const Element& element : elements) {
    if (type == Type::kHash) {
      for (const std::string_view text : {element.name, element.value}) {
        add_little_endian(out, text.size(), kHashLengthBytes);
        out += text;
      }
    } else {
      add_string(out, element.name);
      if (type == Type::kSortedSet) add_score(out, element.score);
    }
  }
  return out;
}

Result<std::vector<Element>> read_flat(Type type, std::string_view value) {
  const std::string_view begin = kFlatBegins[static_cast<size_t>(type)];
  if (!value.starts_with(begin) || (type != Type::kHash && value.size() > kFlatBytesMax))
    return damaged();
  value.remove_prefix(begin.size());
  std::vector<Element> elements;
  elements.reserve(16);
  while (!value.empty())
    if (!take_flat(type, value, elements.emplace_back())) return damaged();
  return elements;
}

std::string write_header(const Header& header) {
  std::string out;
  out.reserve(96 + header.roots[0].node.size() + header.roots[1].node.size());
  out = partition::kTreeBegin;
  add_little_endian(out, header.tree, kTreeIdBytes);
  out += stored_type(header);
  for (const uint64_t number : {header.size, header.next_page, header.sequence})
    append_varint(out, number);
  for (const Root& root : std::span(header.roots).first(trees_of(stored_type(header)))) {
    append_varint(out, root.height);
    append_varint(out, root.leaf_bytes);
    add_string(out, root.node);
  }
  out += header.tail;
  return out;
}

Result<Header> read_header(std::string_view value) {
  Header header{.type = type_of(value)};
  const auto take_count = [&](uint64_t& count) {
    return take_varint(value, count) && count <= kCountMax;
  };
  std::string_view bytes;
  uint64_t type = 0;
  const bool has_deadlines = partition::is_tree_of(partition::kExpiringHashTree, value);
  if (!take_bytes(value, partition::kTreeBegin.size(), bytes) ||
      !take_little_endian(value, kTreeIdBytes, header.tree) ||
      !take_little_endian(value, 1, type) ||
      (type != static_cast<uint64_t>(header.type) && !has_deadlines) || !take_count(header.size) ||
      !take_count(header.next_page) || !take_count(header.sequence) ||
      (header.size == 0 && header.type != Type::kStream) || header.next_page == 0)
    return damaged();
  for (Root& root : std::span(header.roots).first(trees_of(static_cast<char>(type)))) {
    if (!take_varint(value, root.height) || !take_count(root.leaf_bytes) ||
        !take_string(value, bytes) || root.height > kHeightMax || bytes.size() > kRootBytesMax)
      return damaged();
    root.node = bytes;
  }
  if (header.type != Type::kStream && value.size() != (has_deadlines ? DeadlineSummary::kBytes : 0))
    return damaged();
  header.tail = value;
  return header;
}

std::string name_key(std::string_view name) {
  std::string key;
  key.reserve(kNameHashBytes + name.size());
  add_big_endian(key, hash64(as_bytes(name)) >> (64 - 8 * kNameHashBytes), kNameHashBytes);
  key += name;
  return key;
}

std::string score_key(double score, std::string_view name) {
  std::string key;
  key.reserve(kScoreBytes + name.size());
  add_score(key, score);
  key += name;
  return key;
}

std::string named_payload(Type type, const Element& element, uint64_t sequence) {
  std::string payload;
  if (type == Type::kSortedSet)
    add_score(payload, element.score);
  else
    append_varint(payload, sequence);
  if (type == Type::kHash) payload += element.value;
  return payload;
}

Result<Named> read_named(Type type, Entry entry) {
  Named named;
  if (!take_big_endian(entry.key, kNameHashBytes, named.hash) ||
      !(type == Type::kSortedSet ? take_score(entry.payload, named.element.score)
                                 : take_varint(entry.payload, named.sequence)))
    return damaged();
  named.element.name = entry.key;
  named.element.value = entry.payload;
  return named;
}

Result<Element> read_ranked(Type type, Entry entry) {
  if (type == Type::kList) return Element{.name = entry.payload};
  if (type == Type::kSortedSet) {
    double score = 0;
    if (!take_score(entry.key, score)) return damaged();
    return Element{.name = entry.key, .score = score};
  }
  ASSIGN_OR_RETURN(const Named named, read_named(type, entry));
  return named.element;
}

}  // namespace kahuna::collections
