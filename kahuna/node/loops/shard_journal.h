// The node's journal, for the replicas of a loop other than the main loop. The JournalHub carries out its calls.
//
//   SJ1 appends reach the journal in order, and complete in order, after the journal has completed them;
//   SJ2 an accepted append completes. If the journal refuses it, it waits in the hub, and this side refuses
//       further ones with the journal's error;
//   SJ3 no Payload crosses loops, since its reference count is not atomic.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "kahuna/journal/journal.h"
#include "kahuna/node/loops/journal_messages.h"

namespace kahuna::node {

class ShardJournal final : public journal::Journal {
 public:
  using Send = std::function<void(JournalRequest)>;
  // `on_refused` reports that the journal has refused an append which this side had accepted.
  ShardJournal(const journal::Options& options, Send send,
               std::function<void(const Error&)> on_refused)
      : pending_bytes_max_(options.pending_bytes_max + options.batch_bytes_max),
        send_(std::move(send)),
        on_refused_(std::move(on_refused)) {}

  Result<> append(PartitionId group, const raft::Persist& persist, Callback<void()> done) override;
  void release(PartitionId group, Index index) override { send_(JournalRelease{group, index}); }
  bool has_room() override { return state_.has_room; }
  void set_memory(journal::Memory memory) override { memory_ = std::move(memory); }
  // Only batch_began is set. The main loop reports the other figures.
  const journal::Statistics& statistics() const override { return statistics_; }
  // The main loop recovers and adopts the groups of all loops.
  std::map<PartitionId, journal::RecoveredGroup> take_recovered() override { return {}; }
  Result<> adopt(Suspend suspend, std::map<PartitionId, journal::RecoveredGroup> groups) override;

  void receive(JournalReport report);

 private:
  struct Pending {
    size_t bytes = 0;
    Callback<void()> done;
  };
  FetchedEntries read(const EntryFetch& fetch) const;

  const size_t pending_bytes_max_;
  const Send send_;
  const std::function<void(const Error&)> on_refused_;
  journal::Memory memory_;
  journal::Statistics statistics_;
  JournalState state_;
  std::deque<Pending> pending_;
  size_t pending_bytes_ = 0;
};

}  // namespace kahuna::node
