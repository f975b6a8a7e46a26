// Compares a snapshot of Redis with a snapshot of the cluster, key by key. It writes no key.
//
//   VFY1 during an import both snapshots are those of one offset: the importer waits there until the
//        cluster's snapshot is chosen. So clients may go on writing, and only held keys count,
//        unless the import checks the other keys too;
//   VFY2 otherwise all keys of Redis' clients count, and those that expire meanwhile may be missing.
#pragma once

#include <functional>

#include "kahuna/follow/follower.h"

namespace kahuna::follow {

struct Comparison {
  uint64_t keys = 0, differences = 0;  // so far; the keys are the source's
  // Gets the text of each difference.
  std::function<void(const std::string& text)> on_difference = [](const std::string&) {};
};

// `wait`: for an importer that makes no progress.
Result<> compare_with_source(Host& host, Target& target, const SourceOptions& source,
                             Scratches files, Duration wait, Comparison& comparison);
// The file is intact.
Result<> compare_with_file(Host& host, Target& target, rdb::Source file, Comparison& comparison);

}  // namespace kahuna::follow
