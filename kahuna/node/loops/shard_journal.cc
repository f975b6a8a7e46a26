#include "kahuna/node/loops/shard_journal.h"

#include <utility>

#include "kahuna/journal/format.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

raft::Entry with_own_payload(raft::Entry entry) {
  entry.payload = Payload(entry.payload.view());
  return entry;
}

}  // namespace

Result<> ShardJournal::append(PartitionId group, const raft::Persist& persist,
                              Callback<void()> done) {
  if (state_.refusal) return fail(*state_.refusal);
  size_t bytes = journal::record_bytes(sizeof(journal::StateTail));
  for (const raft::Entry& entry : persist.entries)
    bytes += journal::record_bytes(entry.payload.size());
  if (!pending_.empty() && pending_bytes_ + bytes > pending_bytes_max_)
    return fail(ErrorCode::kOverloaded,
                "the journal's queue is full (" + std::to_string(pending_bytes_max_) + " bytes)");
  JournalAppend request{group, persist};
  for (raft::Entry& entry : request.persist.entries) entry = with_own_payload(std::move(entry));
  send_(std::move(request));
  pending_.push_back({bytes, std::move(done)});
  pending_bytes_ += bytes;
  return {};
}

Result<> ShardJournal::adopt(Suspend /*suspend*/,
                             std::map<PartitionId, journal::RecoveredGroup> /*groups*/) {
  UNREACHABLE("the main loop adopts the groups of all loops");
}

void ShardJournal::receive(JournalReport report) {
  if (report.state) {
    state_ = *std::move(report.state);
    if (state_.refusal) on_refused_(*state_.refusal);
  }
  CHECK_LE(report.synced, pending_.size());
  if (report.synced > 0) statistics_.batch_began = report.batch_began;
  for (size_t i = 0; i < report.synced; ++i) {
    Pending synced = std::move(pending_.front());
    pending_.pop_front();
    pending_bytes_ -= synced.bytes;
    if (synced.done) synced.done();
  }
  for (const EntryFetch& fetch : report.fetches) send_(read(fetch));
}

FetchedEntries ShardJournal::read(const EntryFetch& fetch) const {
  FetchedEntries fetched{.fetch = fetch.id};
  size_t bytes = 0;
  for (const journal::LogRange& range : fetch.ranges) {
    for (Index i = range.first; i <= range.last && bytes < fetch.bytes_max; i = i.next()) {
      auto entry = memory_ && !FAULT_POINT(journal_memory_lacks_an_entry) ? memory_(range.group, i)
                                                                          : std::nullopt;
      if (!entry) continue;
      bytes += journal::record_bytes(entry->payload.size());
      fetched.entries.emplace_back(range.group, with_own_payload(*std::move(entry)));
    }
  }
  return fetched;
}

}  // namespace kahuna::node
