// Appends live entries again whose replicas run on other event loops (Fetch of journal.h).
#include <algorithm>

#include "kahuna/journal/core.h"
#include "runtime/await_until.h"
#include "runtime/probe.h"

namespace kahuna::journal {
namespace {
// The fiber that waits also prepares the spare segments.
constexpr Duration kFetchTimeout = Duration::millis(100);
}  // namespace

// Queues the live records of that segment, or a part of them if they exceed `bytes_max`.
Core::Queued Core::queue_live(Suspend suspend, uint32_t life, size_t bytes_max) {
  const uint64_t began_at = queue_end_;
  const std::vector<LogRange> missing = queue_from_memory(life, bytes_max);
  Queued queued{.bytes = queue_end_ - began_at};
  if (fetch_ && !missing.empty() && queued.bytes < bytes_max) {
    const uint64_t before = restated_bytes_;
    await_until<bool>(suspend, *host_.clock, host_.clock->now() + kFetchTimeout,
                      [&](Callback<void(bool)> done) {
                        fetch_(missing, bytes_max - queued.bytes,
                               [done = std::move(done)]() mutable { done(true); });
                      });
    queued.bytes += restated_bytes_ - before;
    if (restated_bytes_ != before) return queued;  // the next round finds the rest
  }
  // A flush of the engine releases the logs of all loops, but not at the same moment.
  queued.lacks_entries = std::ranges::any_of(missing, [this](const LogRange& range) {
    const GroupIndex& group = *index_.find(range.group.value());
    return !range.is_lost && range.last.value() > group.queued.released;
  });
  return queued;
}

void Core::restate(PartitionId id, const raft::Entry& entry) {
  const GroupIndex* group = index_.find(id.value());
  const uint64_t index = entry.index.value();
  if (fatal_ || group == nullptr || used_.size() < 2) return;
  if (index <= group->queued.released || index >= group->pending_first) return;
  const Extent* extent = LiveIndex::extent_at(*group, index);
  if (extent == nullptr || extent->life != used_.front()->life()) return;
  if (extent->faulty && entry.kind != raft::EntryKind::kBase) return;  // S4 of core_scrub.cc
  if (entry.payload.size() > entry_bytes_max(options_)) return;
  SOMETIMES(journal_copies_from_another_loop);
  queue_copy(id.value(), entry);
  restated_bytes_ += record_bytes(entry.payload.size());
  schedule();
}

}  // namespace kahuna::journal
