// The groups of one event loop, and the list of those that the end of this turn processes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/node/api/high_water.h"
#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/replica/groups_group.h"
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
  virtual void on_write(Token token, Result<partition::Reply> reply) = 0;
  // On success, leadership is confirmed and the state is recent enough to read now.
  virtual void on_read(Token token, Result<> granted) = 0;
  virtual void on_transfer(Token token, Result<> moved) = 0;
  virtual void publish(ReplicaEvent event) = 0;
  virtual HighWaterMarks high_water() const { return {}; }  // the node's
  // Ends in Proposer::on_timestamp(), never inside this call, with a timestamp that is issued after this call.
  virtual void request_timestamp(uint64_t /*request*/, bool /*after_election*/) {}
  virtual ElectionFreeSpan election_free_span() const { return {}; }
};

// Gives the memory of a processed `list` to the next one.
template <class T>
void use_again(std::vector<T>& next, std::vector<T>& list) {
  list.clear();
  if (next.empty()) next.swap(list);
}

class GroupTable : public Lifetime {
 public:
  // `process` runs at the end of a turn with work. `process_now` carries out the effects of one replica.
  GroupTable(Scheduler& scheduler, GroupHooks& hooks, std::function<void()> process,
             std::function<void(Group&)> process_now)
      : process_now(std::move(process_now)),
        scheduler_(scheduler),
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
    if (!std::exchange(group.dirty, true)) dirty_.push_back(&group);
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
  void recycle(std::vector<Group*>& processed) { use_again(dirty_, processed); }

  // After a failure of journal or engine, no replica acts any more.
  bool stopped() const { return stopped_; }
  void stop(Error reason, bool is_engine_damaged = false) {
    stopped_ = true;
    hooks_.publish(StorageFailed{std::move(reason), is_engine_damaged});
  }
  void engine_failed(const Error& error) { stop(error, error.code == ErrorCode::kDamaged); }

  // A token for a request of the loop itself. It counts down, so it meets no token of a client (api/waiting.h).
  Token next_own_token() { return next_own_token_--; }

  const std::function<void(Group&)> process_now;
  bool is_started = false;
  LoopCounters counters;

 private:
  Scheduler& scheduler_;
  GroupHooks& hooks_;
  const std::function<void()> process_;
  std::vector<std::unique_ptr<Group>> groups_;
  std::map<PartitionId, Group*> by_id_;
  std::vector<Group*> dirty_;
  bool is_scheduled_ = false, stopped_ = false;
  Token next_own_token_ = ~Token{0};
};

}  // namespace kahuna::node
