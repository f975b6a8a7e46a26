// Ends an import: its keys get their own times to live, and belong to the cluster's clients.
//
//   CUT1 the cut-over begins only when the source has had no write for a while, and the cluster has
//        all earlier ones. The source's deletions do not count, since they include its expiries;
//   CUT2 the keys are released in the order of their deadlines. So clients may begin once those of the
//        next seconds are done, and no key outlives its time by more than the release takes.
#pragma once

#include "kahuna/follow/source_link.h"
#include "kahuna/follow/target.h"

namespace kahuna::follow {

struct CutOverOptions {
  bool accepts_losses = false;
  Duration wait = Duration::seconds(60);  // for the writers to stop, and the importer to catch up
  Duration quiet = Duration::seconds(1);
  // Says what it waits for, after each change.
  std::function<void(const std::string& text)> on_wait = [](const std::string&) {};
};

// CUT1. An importer must be running. kInvalid and kTimeout say why the cut-over is not safe.
Result<> begin_cut_over(Target& target, SourceLink& source, const CutOverOptions& options);
// Without CUT1, in any phase of an import.
Result<> force_cut_over(Target& target);
// CUT2, in kReleasing. `on_usable` runs when clients may begin. `keys` counts the released ones.
Result<> release_keys(Target& target, const std::function<void()>& on_usable, uint64_t& keys);

}  // namespace kahuna::follow
