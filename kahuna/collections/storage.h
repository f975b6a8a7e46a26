// The storage of a collection's pages, inside one transaction.
//
//   STO1 a page belongs to a key and to a tree. The key's value names the tree
//        (partition/format/hidden_keys.h). When the value names another tree or none, the partition removes
//        the pages by itself;
//   STO2 a transaction that writes or removes a page also writes the key's value. A commit
//        validates only the value.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::collections {

// Of a string, and of each part of an element.
inline constexpr size_t kStringBytesMax = size_t{16} << 20;

struct PageId {
  uint64_t tree = 0;
  uint64_t page = 0;  // above 0
  friend auto operator<=>(const PageId&, const PageId&) = default;
};

// Lists the other children of a page's parent, the likeliest next read first. Valid until Storage
// invalidates a view.
using Siblings = std::function<std::vector<uint64_t>()>;

class Storage {
 public:
  virtual ~Storage() = default;

  // Sees earlier writes. Empty: there is no such page. The view is valid until the next call.
  // Errors end the transaction. May suspend the fiber.
  virtual Result<std::string_view> read_page(std::string_view key, PageId id) = 0;
  // As read_page(). A remote storage may fetch siblings in the same round trip.
  virtual Result<std::string_view> read_child(std::string_view key, PageId id,
                                              const Siblings& /*siblings*/) {
    return read_page(key, id);
  }
  // `bytes` is not empty, and has at most partition::kValueBytesMax.
  virtual void write_page(std::string_view key, PageId id, std::string bytes) = 0;
  virtual void remove_page(std::string_view key, PageId id) = 0;
  // False: strings and elements above 1 MiB get no pages. For a storage that drops its writes.
  virtual bool has_large_values() const { return true; }
  // False: the clients of other protocols would read the header of a paged string below 1 MiB.
  virtual bool has_joined_strings() const { return false; }
  // Fields that expire by this time are absent. Constant during a command. 0: none is.
  virtual int64_t now_ms() { return 0; }
  // For the ids of trees, and for commands that choose elements.
  virtual uint64_t random() = 0;
  // Counts estimated processor time. Every loop whose length a client controls calls it. May
  // suspend the fiber, and leaves views valid. An error ends the transaction.
  virtual Result<> spend(Duration /*work*/) { return {}; }
};

// The work of copying or scanning so many bytes.
constexpr Duration work_of_bytes(size_t bytes) {
  return Duration::nanos(100 + static_cast<int64_t>(bytes / 4));
}

// A comparison for long sorts. A sort cannot stop halfway, so a later spend() reports the error.
inline auto paced_less(Storage& storage) {
  return [&storage](const auto& a, const auto& b) {
    (void)storage.spend(Duration::nanos(30));
    return a < b;
  };
}

}  // namespace kahuna::collections
