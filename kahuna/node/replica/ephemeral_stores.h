// Opens, serves and passes on the ephemeral stores (ephemeral/ephemeral.h) of the partitions that a loop leads.
//
// A store opens with a log entry at the first request of a term. Before a transfer of leadership or a split, the
// leader writes the store to the log for its successor.
#pragma once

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

  // Runs `then` once the store is in the log, or at once if there is none.
  void write_to_log(Group& group, Callback<void()> then);
  // For a leader whose own disk is slow: proposes all parts at once, and waits for none. False: the
  // log takes no entries, and the store serves on. The group has a store and no transfer of it.
  bool write_to_log_at_once(Group& group);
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
  void write_next_part(Group& group);
  bool propose_part(Group& group, size_t number, bool is_last, std::string_view bytes);
  void update_limit();
  // Publishes the intents whose coordinators seem to have failed.
  void report_old_intents();

  Host& host_;
  GroupTable& groups_;
  const ReplicaOptions& options_;
  EphemeralMemory& memory_;
  Proposer& proposer_;
  Alarm limit_alarm_{*host_.clock, [this] { update_limit(); }};
  Time limit_expires_;
  Alarm intents_alarm_{*host_.clock, [this] { report_old_intents(); }};
};

}  // namespace kahuna::node
