// A counted B+tree that works on the encoded bytes of its nodes. Entries are found by key or by
// rank; a list has only empty keys.
//
//   TRE1 a node is a sequence of entries and nothing else, so a change of one entry is local;
//   TRE2 an inner entry has a lower bound of its child's keys, the child's page number, and the
//        number of leaf entries below. The bound of a node's first entry is empty;
//   TRE3 no page is empty. A page above kPageBytes is a leaf with one entry, or an inner node with
//        at most three;
//   TRE4 the root is part of the key's value, and has at most kRootBytesMax. It may have one child;
//   TRE5 nodes may hold any bytes. Every operation ends, with an error if it meets damage.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/collections/pages.h"

namespace kahuna::collections {

inline constexpr size_t kPageBytes = 1024, kRootBytesMax = 448;
inline constexpr uint64_t kHeightMax = 48;

struct Root {
  std::string node;
  uint64_t height = 0;      // 0: the root is a leaf
  uint64_t leaf_bytes = 0;  // of the whole tree
};

struct Entry {
  std::string_view key;
  std::string_view payload;
};

// The first entry that is not below `key`, or without a key the entry of that rank.
struct Position {
  std::optional<std::string_view> key;
  uint64_t rank = 0;
};

enum class Direction : uint8_t { kForward, kBackward };

// After an error the tree must not be used or stored.
class Tree {
 public:
  // Without counts, ranks cannot be used, and most changes write only a leaf. A leaf splits above
  // `leaf_bytes_max`, which is at most kPageBytes and may differ each time.
  Tree(Pages& pages, Root& root, bool is_counted, size_t leaf_bytes_max = kPageBytes)
      : pages_(pages), root_(root), is_counted_(is_counted), leaf_bytes_max_(leaf_bytes_max) {}

  struct Found {
    uint64_t rank = 0;                        // the number of smaller keys
    std::optional<std::string_view> payload;  // valid as long as a result of Pages::read()
  };
  Result<Found> find(std::string_view key);

  // Ends when `visit` returns false. `visit` may use Storage, but not change this tree.
  using Visit = std::function<Result<bool>(const Entry&)>;
  Result<> walk(Position from, Direction direction, const Visit& visit);

  // Inserts the entry, or replaces the one with its key.
  Result<> put(Entry entry);
  // The key must be there.
  Result<> erase(std::string_view key);
  Result<> insert_at(uint64_t rank, Entry entry);
  Result<> replace_at(uint64_t rank, Entry entry);
  Result<> erase_at(uint64_t rank, uint64_t count);

  // Puts every page into `to`, under the same number. Fails with kTooLarge when `budget` bytes are
  // used up.
  Result<> copy_pages(Pages& to, size_t& budget);

 private:
  struct Edit;
  struct Spot;
  struct Walk;

  size_t bytes_max(uint64_t height) const { return height == 0 ? leaf_bytes_max_ : kPageBytes; }
  static Result<Spot> locate(std::string_view node, uint64_t height, Position& position);
  Result<bool> walk_node(std::string_view node, uint64_t height, Position from, Walk& walk);
  Result<> apply(Edit& edit);
  Result<bool> edit_node(std::string& node, uint64_t height, Edit& edit);
  Result<bool> edit_leaf(std::string& node, const Spot& spot, Edit& edit);
  Result<bool> split(std::string& parent, const Spot& spot, Pages::Page page, uint64_t height,
                     const Edit& edit);
  Result<> merge(std::string& parent, size_t left_at, uint64_t height);
  Result<> fit_root(const Edit& edit);
  Result<> drop(std::string_view parent, uint64_t number, uint64_t height);
  Result<> copy_below(std::string_view node, uint64_t height, Pages& to, size_t& budget);

  Pages& pages_;
  Root& root_;
  bool is_counted_;
  size_t leaf_bytes_max_;
};

}  // namespace kahuna::collections
