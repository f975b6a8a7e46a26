// Decodes the parts of an ephemeral store (parts_writer.h), a little in each step.
//
// A copy that ends early yields only its held locks. Some keys of a transaction would be worse than
// none, and the partition counts a loss of all keys.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/raft/types.h"

namespace kahuna::node {

class PartsReader {
 public:
  using Visit = std::function<void(std::string_view row, std::string_view value)>;

  // At least one part.
  explicit PartsReader(std::vector<std::string> parts);

  // One step. True: the parts are joined, and the other functions may be called.
  bool join();
  // A writer of release 0.5.0 sends no opening table of names, and only whole copies.
  bool is_whole() const { return !has_opening_ || name_tables_ == 2; }
  Index last_index() const;
  // One step: visits the next rows. True: none was left.
  bool read(const Visit& visit);

 private:
  static constexpr size_t kIndexBytes = 8;

  // Visits the whole rows among so many bytes from `offset_` on, and moves `offset_` behind them.
  void visit_rows(size_t bytes, const Visit& visit);

  std::vector<std::string> parts_;
  size_t joined_ = 0;  // of `parts_`
  std::string bytes_;
  size_t offset_ = kIndexBytes;
  bool has_opening_ = false, has_read_state_ = false;
  size_t name_tables_ = 0;
};

}  // namespace kahuna::node
