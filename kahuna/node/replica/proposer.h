// Proposes the commands of the groups that a loop leads, gives each its log time and version, and replies (G1 and G7 of groups.h).
//
// A command waits here while its leader has no timestamp of the present term, or while it needs a new
// version and none is left. It never waits here for another client.
#pragma once

#include <vector>

#include "kahuna/node/api/wall_offset.h"
#include "kahuna/node/expiry/expiry_pace.h"
#include "kahuna/node/replica/disk/disk_watch.h"
#include "kahuna/node/replica/state/group_table.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Proposer {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // May refuse a write for the state of the disks.
    virtual Result<> admit(Group& group, const partition::Command& command) = 0;
    // The log has refused a command that had waited for the timestamp of the term.
    virtual void on_held_refused(Group& group, partition::CommandKind kind, const Error& error) = 0;
    // unique_version() has failed for the group, and may succeed now.
    virtual void on_new_versions(Group& group) = 0;
  };

  Proposer(Host& host, GroupTable& groups, GroupHooks& hooks, const DiskWatch& disk,
           ExpiryPace& pace, Listener& listener)
      : host_(host),
        groups_(groups),
        hooks_(hooks),
        disk_(disk),
        pace_(pace),
        listener_(listener) {}

  // Ends in GroupHooks::on_write(token), unless it returns an error.
  Result<> propose(Group& group, partition::Command&& command, Token token);
  // The checks with which propose() begins.
  Result<> admit(Group& group, const partition::Command& command);
  // Skips those checks and all waits. Sets the command's `observed`, and returns its entry.
  Result<Index> propose_now(Group& group, partition::Command& command, Token token);
  // After propose(). False: the command still waits here.
  bool is_last_in_log(PartitionId id, Token token);
  // Proposes an entry with only the log time, and perhaps a note. False: the log has refused it.
  bool stamp(Group& group, const HandOverNote& note = {});
  // Those of GroupHooks::last_commands(). A command that the log refuses is dropped.
  void propose_last_commands(Group& group);
  // --- downtime (partition/format/downtime.h) ---
  void set_clocks(std::vector<WallOffset> clocks);
  // Proposes a report of the members' clocks, if the term owes one and they can measure a gap.
  void report_clocks_if_due(Group& group) {
    if (own(group).reported_clocks != clocks_number_ && can_measure_ && can_stamp(group))
      (void)report_clocks(group, /*is_urgent=*/false);
  }
  // A read waits for this entry, or it would show keys that have ended in the downtime. 0: none.
  Index unapplied_downtime(PartitionId id) const;

  // Follows each entry that is applied in the term. The reply waits for release_replies().
  void complete(Group& group, const raft::Entry& entry, const partition::Reply& reply);
  void release_replies();
  bool owes_replies() const { return !replies_.empty(); }

  void begin_term(Group& group);
  // Leadership is lost.
  void fail_writes(Group& group);
  void begin_turn() { request_of_turn_ = 0; }
  // The log time of a read.
  LogTime now(PartitionId id);

  // The highest watermark and version of the entries applied here and the snapshots read here.
  HighWaterMarks high_water() const { return high_water_; }
  void observe(HighWaterMarks marks) { high_water_.add(marks); }
  // True: the group's next versions lie above all snapshots that any leader has served. Otherwise it requests a timestamp.
  bool has_timestamp(Group& group);
  void propose_held(Group& group);
  // The reply to GroupHooks::request_timestamp().
  void on_timestamp(uint64_t request, Timestamp timestamp);

  // True: the answer may show a write that was applied after `at` was issued.
  bool is_uncertain(PartitionId id, const partition::Answer& answer, Timestamp at);
  // Follows each applied entry.
  void note_versions(Group& group, bool has_new_range);
  // Puts all later writes above the snapshot, and raises or lowers the query's barrier.
  Result<> prepare_snapshot(Group& group, Timestamp at, const partition::Query* query);
  // True: a barrier stands, and a write of any keys must wait.
  bool waits_for_readers(Group& group);

  // The highest timestamp or version that this loop knows.
  Timestamp observed() const;
  Watermark watermark() const;  // the highest that this node knows
  // A version above `last`, which is a shared one after a short wait. None: the group's waiting
  // writes are tried again after a new timestamp.
  std::optional<Timestamp> unique_version(Group& group, const UniqueVersions& versions,
                                          const UniqueVersions::Keys& keys, Timestamp last);
  // Query::open_version of a store whose newest version is `last`.
  Timestamp open_version(PartitionId id, Timestamp last);

 private:
  Result<Index> append(Group& group, partition::Command& command, Token token);
  bool can_stamp(const Group& group) const;
  Result<> report_clocks(Group& group, bool is_urgent);
  Result<Index> append_at(Timestamp version, const UniqueVersions::Keys& keys, Group& group,
                          partition::Command& command, Token token);
  static bool has_unique_versions(const Group& group);
  void request_versions();
  void await_versions(Group& group);
  static Proposals& own(Group& group) { return group.leadership->proposals.own_; }
  Result<> serve_barrier(Group& group, const partition::Query& query);
  void request_timestamp(Group& group);
  Result<> hold(std::vector<Held>& queue, const partition::Command& command, Token token);
  std::vector<Held> take_held(std::vector<Held>& queue);
  void fail_held(Group& group);
  void certify_soon(Group& group);
  void request_certification();
  void certify(Timestamp issued);
  void propose_again(Group& group, std::vector<Held>& queue);
  Result<> propose_versioned(Group& group, partition::Command&& command, Token token);
  void retry_unversioned();

  Host& host_;
  GroupTable& groups_;
  GroupHooks& hooks_;
  const DiskWatch& disk_;
  ExpiryPace& pace_;
  Listener& listener_;
  std::vector<std::pair<Token, partition::Reply>> replies_;
  HighWaterMarks high_water_;
  std::vector<WallOffset> clocks_;
  uint64_t clocks_number_ = 0;                   // counts the calls of set_clocks()
  bool can_measure_ = false;                     // DWN2
  size_t held_bytes_ = 0;                        // of all waiting commands
  uint64_t requests_ = 0, request_of_turn_ = 0;  // numbers of timestamp requests; 0: none
  std::vector<Group*> uncertified_;  // groups with versions for which no timestamp is requested yet
  std::vector<Group*> certifying_;   // groups that wait for the reply to certify_request_
  uint64_t certify_request_ = 0;
  std::vector<Group*> out_of_versions_;  // groups that wait for the reply to versions_request_
  uint64_t versions_request_ = 0;
  Timer versions_timer_{*host_.clock};  // runs while writes may wait for that reply
};

}  // namespace kahuna::node
