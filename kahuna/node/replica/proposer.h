// Proposes the commands of the groups that a loop leads, and gives each its log time and version (G7 of groups.h).
//
// A command waits here while its leader has no timestamp of the present term, while a read barrier covers it,
// or while it needs a new version and none is left.
#pragma once

#include <vector>

#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class Proposer : GroupsPart {
 public:
  explicit Proposer(const GroupsPart& all) : GroupsPart(all) {}

  // Ends in GroupHooks::on_write(token), unless it returns an error.
  Result<> propose(PartitionId id, const partition::Command& command, Token token);
  // Skips the admission checks and all waits.
  Result<> propose_now(Group& group, const partition::Command& command, Token token);
  // Leadership is lost.
  void fail_writes(Group& group);
  void begin_turn() { request_of_turn_ = 0; }

  // The cluster's semantic level. No command of a later level is proposed.
  void set_level(SemanticLevel level);
  SemanticLevel level_of(const Group& group) const;
  // The leader's clock (partition/log_time.h).
  LogTime log_time(Group& group);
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
  Result<> serve_barrier(Group& group, const partition::Query& query);

  // Marks the versions that the answer shows (memory/shown_versions.h). Unless the result is 0, the
  // read is repeated once that entry is applied.
  Result<Index> mark_shown(const ReadRequest& request, const ReadAnswer& answer);
  // The highest timestamp or version that this loop knows.
  Timestamp heard() const;
  // A version above `last`. None: the group's waiting writes are tried again after a new timestamp.
  std::optional<Timestamp> version_after(Group& group, Timestamp last);

 private:
  Result<> check_conditions_early(Group& group, partition::Command command, Token token);
  static LogTime last_log_time(const Group& group);
  void begin_to_lead(Group& group);
  void request_timestamp(Group& group);
  Result<> hold(std::vector<Held>& queue, const partition::Command& command, Token token);
  std::vector<Held> take_held(std::vector<Held>& queue);
  void fail_held(Group& group);
  void certify_soon(Group& group);
  void request_certification();
  void certify(Timestamp issued);
  // True: the command is proposed later.
  bool waits_at_barrier(Group& group, const partition::Command& command, Token token);
  void propose_again(Group& group, std::vector<Held>& queue);
  Result<> propose_versioned(Group& group, const partition::Command& command, Token token);
  void on_new_versions();

  SemanticLevel level_ = kFirstSemanticLevel;
  HighWaterMarks high_water_;
  size_t held_bytes_ = 0;                        // of all waiting commands
  uint64_t requests_ = 0, request_of_turn_ = 0;  // numbers of timestamp requests; 0: none
  std::vector<Group*> uncertified_;  // groups with versions for which no timestamp is requested yet
  std::vector<Group*> certifying_;   // groups that wait for the reply to certify_request_
  uint64_t certify_request_ = 0;
  std::vector<Group*> out_of_versions_;  // groups that wait for the reply to versions_request_
  uint64_t versions_request_ = 0;
};

}  // namespace kahuna::node
