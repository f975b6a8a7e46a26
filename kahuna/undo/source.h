// The stored records of one moment, in the order of their positions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/state/dump.h"
#include "runtime/fiber.h"

namespace kahuna::undo {

struct Record {
  std::string position, value;
  bool is_alive = false;
  uint8_t type = 0;
  uint64_t lease = 0;
  Revision revision;
  Timestamp version;
  std::optional<Time> deadline;  // by this host's clock
};
// The partition's clock showed `log_time` at `then`.
Record record_of(std::string_view position, const partition::RecordRow& row, LogTime log_time,
                 Time then);

struct Selection {
  partition::PositionRange range;  // an empty end means no bound
  // Set: only the keys with this prefix in its database, and their pages.
  std::optional<std::string> prefix;

  bool contains(std::string_view position) const;
};

struct Chunk {
  std::vector<Record> records;  // tombstones included
  std::string next;             // empty: the selection ends here
};

class Source {
 public:
  virtual ~Source() = default;
  // Returns the first records of the selection. A chunk before the last may be empty.
  virtual Result<Chunk> read(Suspend s, const Selection& selection) = 0;
  // Valid after the first read.
  virtual Timestamp moment() const = 0;
};

class Cursor {
 public:
  // `source` outlives the cursor.
  Cursor(Source& source, Selection selection) : source_(source), rest_(std::move(selection)) {}

  // Null: the end.
  Result<const Record*> peek(Suspend s);
  // Follows a peek() that has returned a record.
  Record take() { return std::move(records_[taken_++]); }
  // Passes on all remaining records but the tombstones.
  Result<> visit(Suspend s, const std::function<Result<>(Record)>& visitor);

 private:
  Source& source_;
  Selection rest_;
  std::vector<Record> records_;
  size_t taken_ = 0;
  bool is_last_ = false;
};

}  // namespace kahuna::undo
