// The deadlines of single fields of a hash, which lie in its second tree. Times are milliseconds
// since 1970.
//
//   FLD1 a field with a deadline has two entries: one under its name, and one in the order of
//        deadlines.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/collections/tree.h"

namespace kahuna::collections {

// As in Redis.
inline constexpr int64_t kFieldDeadlineMsMax = (int64_t{1} << 46) - 1;

// The end of the value of a hash with such deadlines.
struct DeadlineSummary {
  static constexpr size_t kBytes = 24;

  int64_t first_ms = 0;  // the earliest deadline
  int64_t last_ms = 0;   // the latest one; 0: some field has none
  int64_t key_ms = 0;    // the key's own deadline (key_expiry.h); 0: it has none
  // The latest deadline of the expired fields that are still stored (COL5 of collection.h); 0: none.
  int64_t expired_ms = 0;

  // `tail` has kBytes.
  static DeadlineSummary read(std::string_view tail);
  std::string bytes() const;
};

class FieldDeadlines {
 public:
  // Both outlive it.
  FieldDeadlines(Pages& pages, Root& root) : tree_(pages, root, /*is_counted=*/true), root_(root) {}

  bool empty() const { return root_.leaf_bytes == 0; }
  // 0: the field has none.
  Result<int64_t> find(std::string_view name);
  // `before` is the result of find(). A deadline of 0 removes it.
  Result<> change(std::string_view name, int64_t before, int64_t deadline_ms);
  Result<uint64_t> count_through(int64_t time_ms);

  struct Deadline {
    std::string name;
    int64_t at_ms = 0;
  };
  // In the order of deadlines. The rank exists.
  Result<Deadline> at(uint64_t rank);
  // Of a hash with so many fields. Some field has a deadline.
  Result<DeadlineSummary> summarize(uint64_t fields);

 private:
  Tree tree_;
  const Root& root_;
};

}  // namespace kahuna::collections
