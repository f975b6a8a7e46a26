// The next revision of each name that an ephemeral store has forgotten, by a hash of its position.
//
// A state machine starts an unknown name above every revision that it has forgotten. While this
// table is complete, it starts the name where the table says instead, so a new name begins at 0.
//
//   FGN1 the table holds every forgotten name, or it is incomplete for good and takes no memory;
//   FGN2 names with equal hashes share the higher revision, so no revision goes back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "kahuna/partition/indexes/flat_index.h"
#include "runtime/ids.h"

namespace kahuna::partition {

class ForgottenNames {
 public:
  // It bounds what a hand-over writes to the log: 12 bytes a name.
  static constexpr size_t kNamesMax = size_t{1} << 20;

  // `seed`: a number that clients cannot know.
  explicit ForgottenNames(uint64_t seed) : seed_(seed) {}

  bool is_complete() const { return is_complete_; }
  // An upper bound of the memory that the names take.
  size_t bytes() const { return names_.size() * kBytesEach; }
  // 0 for a name that is not in the table. The table is complete.
  Revision next_revision(std::string_view position) const;

  // One name too many discards the table.
  void add(std::string_view position, Revision next);
  void discard();

  // Format u8 (1) · seed u64 · for each name: hash u64 · next revision u32. The table is complete.
  std::string encode() const;
  // Replaces the content. Malformed bytes discard the table.
  void decode(std::string_view bytes);

 private:
  static constexpr size_t kBytesEach = 44;
  struct Name {
    uint64_t hash = 0;
    uint32_t next = 0;
  };

  uint32_t find(uint64_t hash) const;
  void insert(Name name);

  uint64_t seed_;
  bool is_complete_ = true;
  std::deque<Name> names_;
  FlatIndex index_;
};

}  // namespace kahuna::partition
