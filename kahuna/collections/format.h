// The values of collections, and their elements as entries of trees. README.md has the grammar.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/collections/collection.h"

namespace kahuna::collections {

std::string write_flat(Type type, std::span<const Element> elements);
// The elements are views into `value`.
Result<std::vector<Element>> read_flat(Type type, std::string_view value);

// The value of a collection that has trees.
struct Header {
  uint64_t tree = 0;
  Type type = Type::kHash;
  uint64_t size = 0, next_page = 1, sequence = 0;
  // The second root and the tail are empty, except in a stream and in a hash whose fields expire. A
  // sorted set has the second root.
  std::array<Root, 2> roots;
  std::string tail = {};
};
std::string write_header(const Header& header);
Result<Header> read_header(std::string_view value);

// The key of an element in a tree by name, and in a sorted set's tree by rank.
std::string name_key(std::string_view name);
std::string score_key(double score, std::string_view name);
// A key by name begins with so many bytes of the name's hash. They are the cursor of a scan.
inline constexpr size_t kNameHashBytes = 6;

// An entry of a tree by name, with its place in the order of insertion.
struct Named {
  Element element;
  uint64_t hash = 0, sequence = 0;
};
std::string named_payload(Type type, const Element& element, uint64_t sequence);
Result<Named> read_named(Type type, Entry entry);
// An entry of a tree by rank.
Result<Element> read_ranked(Type type, Entry entry);

}  // namespace kahuna::collections
