// Selects the records that count from a chain of backups. It gets the backups from the newest to the
// oldest, and the first version of a position counts.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/partition/state/dump.h"

namespace kahuna::backup {

class Layers {
 public:
  // Whether select() has returned a record of this position.
  using Has = std::function<Result<bool>(std::string_view position)>;

  explicit Layers(Has has) : has_(std::move(has)) {}

  // The records of the next page that belong to the state at `moment`. They point into `page`.
  Result<partition::DumpPage::Records> select(const partition::DumpPage& page, Timestamp moment);
  // Follows the last page of each backup.
  void end_backup();

 private:
  using Ranges = std::vector<partition::PositionRange>;

  bool is_closed(std::string_view position) const;

  const Has has_;
  bool is_newest_ = true;
  std::string previous_;
  Ranges whole_;                // the whole pages of this backup
  std::vector<Ranges> closed_;  // those of each newer backup
};

}  // namespace kahuna::backup
