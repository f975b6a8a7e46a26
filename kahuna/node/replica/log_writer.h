// Writes the entries and votes of a loop's replicas to the journal, and compacts their logs.
//
// A refused append is retried in order. A log is compacted no further than the engine has
// flushed (G5 of groups.h).
#pragma once

#include <optional>

#include "kahuna/engine/engine.h"
#include "kahuna/journal/journal.h"
#include "kahuna/node/replica/disk/disk_watch.h"
#include "kahuna/node/replica/disk/slow_disk.h"
#include "kahuna/node/replica/disk/stall_detector.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/placements.h"
#include "kahuna/node/transport/snapshot_streams.h"

namespace kahuna::node {

class LogWriter {
 public:
  // `on_refused` requests retry_refused().
  LogWriter(Host& host, GroupTable& groups, journal::Journal& journal, const engine::Engine& engine,
            const ReplicaOptions& options, const Placements& placements, SnapshotStreams& streams,
            DiskWatch& disk, StallDetector& stalls, SlowDisk& slow_disk,
            std::function<void()> on_refused)
      : host_(host),
        groups_(groups),
        journal_(journal),
        engine_(engine),
        options_(options),
        placements_(placements),
        streams_(streams),
        disk_(disk),
        stalls_(stalls),
        slow_disk_(slow_disk),
        on_refused_(std::move(on_refused)) {
    journal_.set_memory([this](PartitionId id, Index index) { return held(id, index); });
  }
  ~LogWriter() { journal_.set_memory(nullptr); }

  void persist(Group& group, const raft::Persist& persist);
  // The journal has refused an append, which waits for a retry.
  void on_refused(const Error& error);
  void retry_refused();
  void retry_full_disk();
  // Makes the journal hold `position`, and no earlier entry that contradicts it. `held`: the replica's log
  // has the position. `in_place`: the journal keeps its later entries, and the position replaces one entry.
  void cut_journal(Group& group, raft::LogPosition position, bool held, bool in_place);
  void release_flushed(bool is_short_of_room);
  // The journal has this end of the log at a start.
  static void recovered(Group& group, Index last, const raft::HardState& hard_state) {
    own(group).journaled = last;
    own(group).journaled_hard_state = hard_state;
  }
  static void on_trim(Group& group, Index trim) {
    own(group).trim = std::max(group.log->trim, trim);
  }
  static void on_restored(Group& group, Index base) {
    own(group).released = std::max(group.log->released, base);
  }

 private:
  static LogState& own(Group& group) { return group.log.own_; }
  void on_persisted(PartitionId id, raft::WriteId write, Index last, Time began);
  // For journal::Memory.
  std::optional<raft::Entry> held(PartitionId id, Index index) const;
  Index releasable(const Group& group, uint64_t keep_bytes, uint64_t total_bytes);

  Host& host_;
  GroupTable& groups_;
  journal::Journal& journal_;
  const engine::Engine& engine_;
  const ReplicaOptions& options_;
  const Placements& placements_;
  SnapshotStreams& streams_;
  DiskWatch& disk_;
  StallDetector& stalls_;
  SlowDisk& slow_disk_;
  const std::function<void()> on_refused_;
};

}  // namespace kahuna::node
