// The groups of one event loop, their terms, and the list of those that the end of this turn processes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/node/api/high_water.h"
#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/replica/state/group.h"
#include "kahuna/node/transport/snapshot.h"
#include "runtime/check.h"
#include "runtime/timer.h"

namespace kahuna::node {

// The output of a loop's replicas. Shard implements it.
class GroupHooks {
 public:
  virtual ~GroupHooks() = default;
  virtual void send(const raft::Message& message) = 0;
  virtual void send(const SnapshotPart&) {}
  virtual void send(const SnapshotReply&) {}
  virtual void messages_sent() = 0;  // ends the turn's messages
  // kUnknown: leadership was lost.
  virtual void on_write(Token token, Result<partition::Reply>&& reply) = 0;
  // On success, leadership is confirmed and the state is recent enough to read now.
  virtual void on_read(Token token, Result<> granted) = 0;
  virtual void on_transfer(Token token, Result<> moved) = 0;
  virtual void publish(ReplicaEvent event) = 0;
  virtual HighWaterMarks high_water() const { return {}; }  // the node's
  // Ends in Proposer::on_timestamp(), never inside this call, with a timestamp that is issued after this call.
  virtual void request_timestamp(uint64_t /*request*/, bool /*after_election*/) {}
  virtual ElectionFreeSpan election_free_span() const { return {}; }
  // As in WriteBarrier.
  virtual bool is_held(PartitionId /*partition*/, const std::string& /*position*/) const {
    return false;
  }
  // The leader is about to hand over; a new leader begins. Neither may call the replicas.
  virtual std::vector<HandOverNote> notes_for_successor(PartitionId /*partition*/) { return {}; }
  virtual void on_note_of_predecessor(const HandOverNote& /*note*/) {}
  // Likewise, and also before a split or merge: commands that store what only the leader's memory has.
  virtual std::vector<partition::Command> last_commands(PartitionId /*partition*/) { return {}; }
};

// Gives the memory of a processed `list` to the next one.
template <class T>
void use_again(std::vector<T>& next, std::vector<T>& list) {
  list.clear();
  if (next.empty()) next.swap(list);
}

class GroupTable : public Lifetime {
 public:
  // `process` runs at the end of a turn with work.
  GroupTable(Host& host, GroupHooks& hooks, std::function<void()> process)
      : clock_(*host.clock),
        scheduler_(*host.scheduler),
        hooks_(hooks),
        process_(std::move(process)) {}

  // The table only grows, so references to groups stay valid.
  Group& add(std::unique_ptr<Group> group) {
    CHECK(by_id_.emplace(group->id, group.get()).second);
    return *groups_.emplace_back(std::move(group));
  }
  Group* find(PartitionId id) const {
    // On a node's only loop, ids are dense from 0.
    if (id.value() < groups_.size() && groups_[id.value()]->id == id)
      return groups_[id.value()].get();
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : found->second;
  }
  const std::map<PartitionId, Group*>& by_id() const { return by_id_; }
  Group& operator[](size_t position) const { return *groups_[position]; }
  size_t size() const { return groups_.size(); }
  auto begin() const { return groups_.begin(); }
  auto end() const { return groups_.end(); }

  // The group is processed at the end of this turn.
  void touch(Group& group) {
    if (!std::exchange(group.dirty.own_, true)) dirty_.push_back(&group);
    schedule();
  }
  void schedule() {
    if (std::exchange(is_scheduled_, true)) return;
    scheduler_.defer(guard([this] {
      is_scheduled_ = false;
      process_();
    }));
  }
  std::vector<Group*> take_dirty() { return std::exchange(dirty_, {}); }
  static void clean(Group& group) { group.dirty.own_ = false; }
  void recycle(std::vector<Group*>& processed) { use_again(dirty_, processed); }

  // Wakes a quiet group (raft/quiescence.h).
  void wake(Group& group);
  void publish(ReplicaEvent event) { hooks_.publish(std::move(event)); }

  // These two make and destroy the group's Leadership.
  void begin_term(Group& group);
  static void end_term(Group& group);
  // The error for a request that needs a leader, if this loop has stopped or the group does not lead.
  Error refuse(Group& group);
  // The leader's clock (partition/format/log_time.h). On any other replica, the applied log time.
  LogTime log_time(const Group& group) const;
  // The cluster's semantic level. No command of a later level is proposed.
  void set_level(SemanticLevel level);
  SemanticLevel level() const { return level_; }
  // A group may know the level before this node's replica of meta does.
  SemanticLevel level_of(const Group& group) const {
    return std::max({level_, group.state.level(),
                     group.leadership ? group.leadership->log_level : SemanticLevel()});
  }

  // These two measure a leader's writes (replica/state/stages.h).
  void proposed(Group& group, Index at, Time received);
  void reached(Group& group, Stage stage, Index last, Time now) {
    if (group.leadership) group.leadership->stages.own_.reached(stage, last, now, counters_.stages);
  }
  LoopCounters& counters() { return counters_; }
  const LoopCounters& counters() const { return counters_; }

  // The node is about to stop, so no replica campaigns any more.
  void retire() { is_retired_ = true; }
  bool is_retired() const { return is_retired_; }
  // After a failure of journal or engine, no replica acts any more.
  bool stopped() const { return stopped_; }
  void stop(Error reason, bool is_engine_damaged = false) {
    stopped_ = true;
    hooks_.publish(StorageFailed{std::move(reason), is_engine_damaged});
  }
  void engine_failed(const Error& error) { stop(error, error.code == ErrorCode::kDamaged); }

  // A token for a request of the loop itself. It counts down, so it meets no token of a client (api/waiting.h).
  Token next_own_token() { return next_own_token_--; }

 private:
  Clock& clock_;
  Scheduler& scheduler_;
  GroupHooks& hooks_;
  const std::function<void()> process_;
  std::vector<std::unique_ptr<Group>> groups_;
  std::map<PartitionId, Group*> by_id_;
  std::vector<Group*> dirty_;
  bool is_scheduled_ = false, stopped_ = false, is_retired_ = false;
  SemanticLevel level_ = kOldestLiveLevel;
  LoopCounters counters_;
  Token next_own_token_ = ~Token{0};
};

}  // namespace kahuna::node
