// Prints the pages of one snapshot, and keeps that snapshot alive until the last page is read.
#pragma once

#include <optional>
#include <string_view>

#include "kahuna/cli/calls/world.h"
#include "kahuna/client/snapshot_hold.h"

namespace kahuna::cli {

class Pager {
 public:
  // Both arguments outlive the pager.
  Pager(World& world, client::Client& client) : world_(world), client_(client) {}
  ~Pager();
  Pager(const Pager&) = delete;
  Pager& operator=(const Pager&) = delete;

  // Announces that more pages will be read at `at`. kLatest is no snapshot, and needs no hold.
  void keep(Timestamp at);
  // Writes to standard output. The loop runs while a slow reader blocks the write.
  void write(std::string_view page);

 private:
  World& world_;
  client::Client& client_;
  std::optional<client::SnapshotHold> hold_;
};

}  // namespace kahuna::cli
