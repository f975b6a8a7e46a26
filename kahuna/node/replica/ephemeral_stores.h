// Opens, serves and passes on the ephemeral stores (ephemeral/ephemeral.h) of the partitions that a loop leads.
//
// A store opens with a log entry at the first request of a term. Before a transfer of leadership or a split, the
// leader writes the store to the log for its successor (ephemeral_stores_transfer.cc).
//
//   EST1 the parts are pipelined. Their window shrinks when they take long, so other writes keep flowing;
//   EST2 encoding, loading and freeing take short steps, and the partitions take turns;
//   EST3 a node that stops leaves a logged store in the log: it neither opens nor resumes one;
//   EST4 every loss of keys or locks is published, except for evictions by later writes.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/state/group_table.h"

namespace kahuna::node {

class EphemeralStores {
 public:
  EphemeralStores(Host& host, GroupTable& groups, const ReplicaOptions& options,
                  EphemeralMemory& memory, Proposer& proposer)
      : host_(host), groups_(groups), options_(options), memory_(memory), proposer_(proposer) {}

  // Serves a request that ReadIndex has granted. `done` runs once, unless the loop ends.
  void serve(ReadRequest request, Callback<void(Result<ReadAnswer>)> done);
  void serve_waiting(Group& group);
  size_t bytes() const { return memory_.bytes(); }
  size_t share_bytes() const { return options_.ephemeral_bytes; }  // of the node's limit
  void on_applied(Group& group, Index applied);
  // Drops the store. The leader loads it from the log again, with the new range.
  void on_new_range(Group& group);
  // Drops the store, and fails the requests that wait for it.
  void close(Group& group, const Error& error);

  using Logged = Callback<void(Result<>)>;
  // Runs `then` once the store is in the log, or at once if there is none. It also waits for the
  // `successor`, as long as that replica catches up. After an error the store is not whole in the log.
  void write_to_log(Group& group, Logged then, ReplicaId successor = {});
  // For a leader whose own disk is slow: runs `then` once all parts are proposed.
  void write_to_log_at_once(Group& group, Logged then);
  Time last_progress() const { return last_progress_; }  // of any store's way into the log
  // The node stops: publishes the stores that are not whole in the log.
  void report_unlogged();
  void take_over_if_logged(Group& group);
  // After a failed transfer, the leader continues with its store and voids the logged copy.
  void resume_if_still_leader(Group& group);

 private:
  static EphemeralState& own(Group& group) { return group.leadership->ephemeral.own_; }
  // None: the request waits for a new version.
  std::optional<Result<ReadAnswer>> execute(Group& group, ReadRequest& request);
  // Gives a write its version (ordering/unique_versions.h). False: it waits for one.
  bool draw_version(Group& group, ReadRequest& request);
  void begin(Group& group, partition::EphemeralBegin how);
  void open(Group& group, std::unique_ptr<Ephemeral> store);
  std::unique_ptr<Ephemeral> make_store(Group& group, std::optional<PartsReader> parts);
  void execute_waiting(Group& group);
  void fail_waiting(Group& group, const Error& error);
  void discard_store(Group& group);
  void report_loss(const Group& group, const std::string& text);
  void report_if_unlogged(Group& group, std::string_view cause);

  void step_soon(Group& group);
  void take_steps();
  // These three return true if another step can follow at once.
  bool load_step(Group& group);
  bool transfer_step(Group& group);
  bool propose_part(Group& group);
  void note_applied_parts(Group& group, Index applied);
  bool awaits_successor(Group& group);
  void poll_soon(Group& group);
  void note_progress(Group& group) { own(group).transfer->progress = last_progress_ = now(); }
  void end_transfer(Group& group, Result<> outcome);
  Time now() const { return host_.clock->now(); }

  void update_limit();
  // Publishes the intents whose coordinators seem to have failed.
  void report_old_intents();

  Host& host_;
  GroupTable& groups_;
  const ReplicaOptions& options_;
  EphemeralMemory& memory_;
  Proposer& proposer_;
  Alarm limit_alarm_{*host_.clock, [this] { update_limit(); }};
  Time limit_expires_, last_progress_;
  std::deque<Group*> steps_;                          // the groups that load or log their stores
  std::deque<std::unique_ptr<Ephemeral>> discarded_;  // until their memory is free
  Alarm step_alarm_{*host_.clock, [this] { take_steps(); }};
  Alarm intents_alarm_{*host_.clock, [this] { report_old_intents(); }};
};

}  // namespace kahuna::node
