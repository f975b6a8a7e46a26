// The reads of one attempt, as its commit validates them. A value without requests.
//
//   AR1 a range keeps the time and the result of its first read;
//   AR2 move_to() changes the time of all reads, and only forwards.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "runtime/ids.h"

namespace kahuna::txn {

using Range = std::pair<std::string, std::string>;  // positions; a single key has no end

class AttemptReads {
 public:
  static constexpr int64_t kAnyRevision = -2;
  struct Read {
    Timestamp at;       // when it was read first; kLatest: its revision or sum is compared
    Timestamp version;  // of a single key
    // In one partition: the key's revision, -1 if there was none; or the sum of a range.
    int64_t revision = kAnyRevision;
    std::optional<uint64_t> sum;
    uint64_t identity = 0;    // as in txn::Read
    bool is_adopted = false;  // its version is not known
  };
  using Fences = std::set<std::pair<std::string, uint64_t>>;  // position and identity

  const std::map<Range, Read>& all() const { return reads_; }
  std::set<Range> ranges() const;
  const Fences& fences() const { return fences_; }
  // A key that can route a request about these reads.
  const std::string& first_key() const { return first_key_; }
  // A read may show a write that was applied after its snapshot was issued.
  bool is_uncertain() const { return is_uncertain_; }
  // The commit checks a revision or a fence, whatever the isolation.
  bool has_conditions() const { return has_conditions_; }

  void note_key(std::string_view key);
  // False: the range was read before, with another result. `compares_all`: not only the versions.
  [[nodiscard]] bool add(Range range, Read read, bool is_uncertain, bool compares_all);
  void adopt(const std::set<Range>& ranges, Timestamp at, bool is_uncertain);
  void move_to(Timestamp at);
  void expect(std::string position, Revision revision);
  void add_fence(std::string position, uint64_t identity);
  // Takes back expect() and add_fence(). Only for reads of snapshots.
  void drop_conditions();

  // Before the calls of first_read_of(). `at` is the time of the attempt's last snapshot.
  void seal(Timestamp at);
  // The read on which a write of that position depends: of the key, or of a range around it.
  Read first_read_of(std::string position) const;
  // Whether a read up to that time may have found the key, without a version to compare a later read with. That is an
  // adopted read, or a range.
  bool may_have_shown(const std::string& position, Timestamp at) const;

 private:
  std::map<Range, Read> reads_;
  Fences fences_;
  std::string first_key_;
  bool is_uncertain_ = false, has_conditions_ = false;
  Timestamp sealed_at_;
  std::vector<std::pair<Range, Timestamp>> earlier_ranges_;  // those read before sealed_at_
};

}  // namespace kahuna::txn
