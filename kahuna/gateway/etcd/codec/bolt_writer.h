// Writes a bbolt file (kahuna/keyspace/bolt.h) from front to back. The leaves of one large bucket are
// streamed, so their sizes must be known first. All other pages are made at once, and follow those.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "kahuna/keyspace/bolt.h"

namespace kahuna::gateway::etcd {

class BoltWriter {
 public:
  using Entries = std::vector<std::pair<std::string, std::string>>;  // ascending by key

  // Announces the next entry of the streamed bucket.
  void plan(std::string_view key, size_t value_bytes);
  // Ends the plan, and returns the first pages.
  std::string begin(const std::string& streamed, std::map<std::string, Entries> buckets);
  uint64_t file_bytes() const;
  // Takes the entries as they were planned, and appends each leaf that is complete. False: it is not the planned one.
  bool add(std::string key, std::string value, std::string& out);
  // The last pages. Empty: an entry is missing.
  std::string finish();

 private:
  struct Leaf {
    std::string first_key;
    size_t entries = 0, bytes = sizeof(keyspace::bolt::PageHead);
  };
  struct Child {
    std::string first_key;
    uint64_t page = 0;
  };
  static void pack(std::vector<Leaf>& leaves, std::string_view key, size_t value_bytes);
  uint64_t append_leaf(std::span<const Entries::value_type> entries, uint32_t flags);
  // Both return the root.
  uint64_t append_branches(std::vector<Child> children);
  uint64_t append_bucket(const Entries& entries);

  std::vector<Leaf> leaves_;
  size_t next_leaf_ = 0;
  Entries waiting_;
  uint64_t next_streamed_page_ = 0, pages_ = 0;
  std::string last_pages_;
};

}  // namespace kahuna::gateway::etcd
