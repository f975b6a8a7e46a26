// The rows under the in-memory engine, and which versions of a key any engine may drop.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "kahuna/engine/engine.h"

namespace kahuna::engine {

// The row without its version suffix when it is a record row, else empty.
std::string_view record_position(std::string_view row);
// The version in a record row.
Timestamp record_version(std::string_view row);

// Is shown record rows in ascending order, so the newest of each position first, and says which may be
// dropped. It may be shown some of a position's rows only: then it drops fewer, and asks `is_newest`, since a
// key may be there again when the newest row that it sees says that it is gone.
class Superseded {
 public:
  using IsNewest = std::function<bool(std::string_view row)>;  // empty: it is shown all rows
  // `shorter` may be null, and outlives this.
  explicit Superseded(Retention kept, IsNewest is_newest = {},
                      const ShorterRetention* shorter = nullptr)
      : kept_(kept), is_newest_(std::move(is_newest)), shorter_(shorter) {}
  bool may_drop(std::string_view row, std::string_view value) {
    has_replacement_ = is_shortened_ = false;
    const std::string_view position = record_position(row);
    if (position.empty()) return false;
    const Timestamp version = record_version(row);
    const Timestamp next = std::exchange(next_, version);
    if (position == position_) return may_drop_older(row, value, next);
    assign_all(position_, position);
    newer_ = 1;
    gone_since_ = value.size() > 1 && (value[1] & 1) != 0 ? version : kLatest;
    is_gone_checked_ = !is_newest_;
    if (gone_since_ != kLatest && is_newest_) first_.assign(row);
    return false;
  }
  // These three concern the last row. Null: it keeps its value.
  const std::string* replacement() const { return has_replacement_ ? &replacement_ : nullptr; }
  // Whether its key has been gone since the horizon.
  bool is_gone() const { return gone_since_ != kLatest && gone_since_ <= kept_.horizon; }
  bool is_shortened() const { return is_shortened_; }

 private:
  // `next` is the version of the row before.
  bool may_drop_older(std::string_view row, std::string_view value, Timestamp next);
  bool is_gone_at(Timestamp horizon);

  const Retention kept_;
  const IsNewest is_newest_;
  const ShorterRetention* const shorter_;
  std::string position_, first_, replacement_;
  Timestamp next_;                 // the version of the row before
  uint32_t newer_ = 0;             // rows shown of this position
  Timestamp gone_since_ = kLatest;  // by the first of them; kLatest: the key exists
  bool is_gone_checked_ = false, has_replacement_ = false, is_shortened_ = false;
};

class OrderedRows {
 public:
  // Of record rows, with what may be dropped once this one is here.
  void put(std::string_view row, std::string_view value);
  void remove(std::string_view row);
  void remove_range(std::string_view from, std::string_view to);
  // Null when absent. Valid until the next change.
  const std::string* find(std::string_view row) const;
  // Calls visit(row, value) for rows in [from, to), ascending, until it returns false.
  void scan(std::string_view from, std::string_view to, const RowVisitor& visit) const {
    visit_rows({from, to}, visit);
  }
  void visit_rows(const Engine::Scan& scan, const RowVisitor& visit) const;
  void keep(Retention retention) { kept_ = retention; }
  Retention kept() const { return kept_; }
  // Applies `shorter` to the next so many rows. After the last row it begins again.
  void keep_less(const ShorterRetention& shorter, size_t rows);
  size_t bytes() const { return bytes_; }  // rows and values

 private:
  void drop_superseded(std::string_view position);

  std::map<std::string, std::string, std::less<>> sorted_;
  size_t bytes_ = 0;
  std::string shortened_to_;  // the row at which keep_less() goes on
  Retention kept_{.revisions = UINT32_MAX};
};

}  // namespace kahuna::engine
