// The bytes in the pages of some collections (format/hidden_keys.h): of candidates for eviction, and
// of dropped trees. The pages of a dropped tree go in steps, and must not push out further keys
// meanwhile. A walk counts a tree once, and writes then keep its count.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kahuna/partition/indexes/scan.h"

namespace kahuna::partition {

// Reads a partition's newest records within a budget.
struct RecordWalk {
  engine::Engine& engine;
  const HeadCache& heads;
  WalkBudget budget;

  // Visits the live records. Returns the position at which the budget has ended or `visit` has
  // returned false; empty: the range is complete.
  Result<std::string> step(PositionRange range, const RecordVisitor& visit);
};

class TreeSizes {
 public:
  // Both take the position of a page.
  void on_write(std::string_view position, const Head& before, const Head& after);
  void on_found(std::string_view position, const Head& head);

  // The bytes of that tree of the key at `position`. None: the budget has ended first.
  Result<std::optional<uint64_t>> bytes_of(RecordWalk& walk, std::string_view position,
                                           uint64_t tree);
  // Calls `visit` with the start of each dropped tree's positions, and with its bytes as above.
  Result<> visit_dropped(
      RecordWalk& walk,
      const std::function<void(std::string_view, std::optional<uint64_t>)>& visit);

 private:
  struct Count {
    uint64_t bytes = 0;  // below the cursor
    std::string cursor;  // empty: the count is complete
  };
  using Trees = std::map<std::string, Count, std::less<>>;  // by the start of their positions

  static Result<std::optional<uint64_t>> count(RecordWalk& walk, Trees::value_type& tree);

  Trees offered_, dropped_;
};

}  // namespace kahuna::partition
