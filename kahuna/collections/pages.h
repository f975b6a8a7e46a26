// The pages of one collection during one command.
//
//   PAG1 Storage sees no change before flush(), so a command that fails has changed nothing;
//   PAG2 page numbers count up. After the last one they are drawn at random among the free ones;
//   PAG3 a node above kStoredBytesMax lies in further pages, its parts, and its own page lists them.
//        Callers see the whole node. They read a stored page before they replace or remove it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/collections/storage.h"

namespace kahuna::collections {

// The limit of a value and of a page.
inline constexpr size_t kStoredBytesMax = size_t{1} << 20;
// A page of a long string, and a part of a node.
inline constexpr size_t kPartBytes = size_t{16} << 10;
inline constexpr uint64_t kPageNumberMax = 0xffff'ffff;

class Pages {
 public:
  struct Page {
    uint64_t number = 0;
    std::string bytes;
    bool is_dirty = false;
  };

  // `storage` and `key` outlive it. Without `tree`, no page is stored yet.
  Pages(Storage& storage, std::string_view key, std::optional<uint64_t> tree = {},
        uint64_t next = 1)
      : storage_(&storage), key_(key), tree_(tree), next_(next), first_new_(next) {}

  // The view is valid until the next call, here or to Storage. A missing page is damage.
  Result<std::string_view> read(uint64_t number, const Siblings& siblings = {});
  // Reads none of its parts.
  Result<size_t> size_of(uint64_t number, const Siblings& siblings = {});
  // The caller owns the page until it calls put() or remove().
  Result<Page> take(uint64_t number, const Siblings& siblings = {});
  void put(Page page);
  void remove(uint64_t number);
  Result<uint64_t> allocate();

  // About how much flush() would add to the transaction.
  size_t dirty_bytes() const;
  // Writes the changes. A new tree gets its id. kTooLarge: a node needs parts, and Storage has
  // no large values.
  Result<> flush();

  Storage& storage() const { return *storage_; }
  std::string_view key() const { return key_; }
  std::optional<uint64_t> tree() const { return tree_; }
  uint64_t next() const { return next_; }

 private:
  struct Parts {
    uint64_t bytes = 0;
    std::vector<uint64_t> numbers;
  };

  // Empty: the node is stored in parts, which parts_ now has.
  Result<std::string_view> read_own_page(uint64_t number, const Siblings& siblings);
  Result<std::string_view> join_parts(uint64_t number);
  // Replaces `node` by the list of its parts, and adds these to `pages`.
  Result<> cut_into_parts(std::string& node, size_t part_bytes,
                          std::map<uint64_t, std::string>& pages);

  Storage* storage_;
  std::string_view key_;
  std::optional<uint64_t> tree_;
  uint64_t next_;                          // above kPageNumberMax: all numbers were used once
  uint64_t first_new_;                     // Storage has no page with this number or a higher one
  std::map<uint64_t, std::string> dirty_;  // empty: removed or taken
  std::map<uint64_t, Parts> parts_;        // of the stored nodes that were read
  uint64_t joined_number_ = 0;             // the last node that was read from parts
  std::string joined_;
};

}  // namespace kahuna::collections
