// Reads the live keys of a keyspace from its stored records (kahuna/keyspace/README.md). So a compaction
// or a deletion of the keyspace after the source's moment does no harm.
#pragma once

#include <map>
#include <set>

#include "kahuna/keyspace/layout.h"
#include "kahuna/undo/source.h"

namespace kahuna::undo {

class KeyspaceReader {
 public:
  struct Lease {
    int64_t seconds = 0;
    Time deadline;
  };

  // `source` outlives the reader.
  KeyspaceReader(Source& source, std::string_view name);

  // Reads the status, the leases, and the names of the keys with that prefix.
  Result<> open(Suspend s, std::string_view prefix);
  // Its id is 0 if the keyspace does not exist.
  const keyspace::Status& status() const { return status_; }
  bool has_keys() const { return !live_.empty(); }
  // Null: it has ended.
  const Lease* lease(int64_t id) const;
  // Passes on those keys, in the order of their last changes.
  Result<> visit(Suspend s, const std::function<Result<>(keyspace::Pair)>& visitor);

 private:
  Result<> index(const Record& record, std::string_view prefix);
  std::string start_of(keyspace::Shelf shelf) const;

  Source& source_;
  const std::string root_;  // its position
  keyspace::Status status_;
  std::map<int64_t, Lease> leases_;
  std::set<std::pair<keyspace::Place, std::string>> live_;
};

}  // namespace kahuna::undo
