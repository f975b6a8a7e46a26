// Saves the applied state of a loop's replicas to the engine, and flushes the engine.
//
// Applied state is first unsaved in its state machine, then in the one batch in progress, then in the
// engine. The journal holds the entries until the engine has flushed their effects.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/node/events/event_log.h"
#include "kahuna/node/replica/disk/disk_watch.h"
#include "kahuna/node/replica/disk/stall_detector.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/transport/snapshot_streams.h"

namespace kahuna::node {

class StateSaver {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // The rows of snapshots share the batches.
    virtual const std::vector<Group*>& installs_due() const = 0;
    virtual void collect_installs(engine::WriteBatch& batch) = 0;
    // `has_split`: the batch had Group::unsaved_split.
    virtual void on_state_saved(Group& group, bool has_split) = 0;
    virtual void on_batch_saved() = 0;
    // Requests retry_refused().
    virtual void on_batch_refused() = 0;
    virtual void on_flushed() = 0;
  };

  StateSaver(Host& host, GroupTable& groups, engine::Engine& engine, const ReplicaOptions& options,
             EventLog& events, const SnapshotStreams& streams, DiskWatch& disk,
             StallDetector& stalls, Listener& listener)
      : host_(host),
        groups_(groups),
        engine_(engine),
        options_(options),
        events_(events),
        streams_(streams),
        disk_(disk),
        stalls_(stalls),
        listener_(listener) {}

  // An entry has added so much unsaved state.
  void count(size_t entries, size_t bytes) {
    unsaved_entries_ += entries;
    unsaved_bytes_ += bytes;
    unflushed_bytes_ += bytes;
  }
  void on_applied(Group& group);
  // True: no entry may be applied until a batch is written.
  bool too_much_unsaved() const;
  // The group's state is being saved, or is discarded.
  void forget_unsaved(Group& group);

  // Entries wait for the batch in progress, so its time counts towards a stall from now on.
  void await_batch();
  void consider_save();
  // The next batch holds this group's state, and starts as soon as it can.
  void save_first(Group& group);
  bool saves_first(const Group& group) const { return std::ranges::count(save_first_, &group) > 0; }
  // A listing looks at every unsaved name, so it has many of them saved.
  void on_listed(PartitionId id);
  // Saves the rows that the group has derived from its records.
  void save_derived(Group& group);
  bool is_saving() const { return batch_ != nullptr; }
  void retry_refused() {
    if (std::exchange(save_refused_, false)) write_batch();
  }

  void consider_flush();
  // The flush covers all state that is applied now, so that state is saved first.
  void start_flush();
  // Flushes after an election timeout. A flush at once would lengthen the pause of a split.
  void flush_soon();
  // `done` runs when the flush has ended, also with an error.
  void flush(Callback<void()> done);
  void set_short_of_room(bool is_short);
  bool awaits_flush() const { return flushing_ || flush_wanted_; }
  bool is_flushing() const { return flushing_; }
  void retry_full_disk() {
    if (!flushing_) batch_ ? flush_engine() : start_flush();
  }

 private:
  struct Saving {
    Group* group = nullptr;
    bool has_split = false;
  };

  bool states_due() const;
  void save();
  void collect_states();
  void collect_events();
  void write_batch();
  void on_saved(Result<> result);
  void flush_with_all_events();
  void flush_engine();
  void attempt_flush(std::vector<Callback<void()>> waiters);
  void on_flushed(Result<> flushed);

  Host& host_;
  GroupTable& groups_;
  engine::Engine& engine_;
  const ReplicaOptions& options_;
  EventLog& events_;
  const SnapshotStreams& streams_;
  DiskWatch& disk_;
  StallDetector& stalls_;
  Listener& listener_;
  size_t unsaved_entries_ = 0, unsaved_bytes_ = 0;
  std::deque<Group*> unsaved_;  // in the order of their first unsaved entries
  std::vector<Group*> save_first_;
  std::vector<Saving> saving_;                 // groups in batch_
  std::shared_ptr<engine::WriteBatch> batch_;  // null: no save is in progress
  bool save_refused_ = false;                  // batch_ waits for a retry
  bool save_derived_ = false, is_short_of_room_ = false;
  Time batch_due_, flush_due_;  // for StallDetector

  Timer flush_timer_{*host_.clock}, flush_soon_timer_{*host_.clock};
  Timer flush_retry_timer_{*host_.clock};
  bool flush_wanted_ = false;
  size_t unsaved_before_flush_ = 0;  // the wanted flush waits for the first so many of unsaved_
  bool flush_follows_ = false;       // the wanted flush waits for batch_ alone
  bool flushing_ = false;
  Time extra_flush_from_;       // no extra flush starts earlier
  size_t unflushed_bytes_ = 0;  // applied since the last flush started
  std::vector<Callback<void()>> flush_waiters_;
};

}  // namespace kahuna::node
