// Distributes the events of one keyspace to all its watchers on this node.
//
//   EH1 a watcher gets each event of its keys once, in order, and all events of a revision
//       together;
//   EH2 the hub keeps one long poll at the leader, and none without watchers;
//   EH3 a live watcher has all events up to through(). Any other catches up from the recent events,
//       or from the leader's disk. So a slow watcher delays no other, and no queue grows for it.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <span>

#include "kahuna/gateway/etcd/codec/protobuf.h"

namespace kahuna::gateway::etcd {

class ServerContext;
class Space;

// An event that is encoded once for all watchers.
struct SharedEvent : keyspace::Event {
  std::string_view encoded(bool with_previous) const;
  size_t bytes() const;
  mutable std::array<std::string, 2> encodings;
};
using Events = std::span<const SharedEvent* const>;

// Its functions may call Hub::remove(). None of them runs after that, or inside Hub::add().
class Watcher {
 public:
  virtual ~Watcher() = default;
  // `events` is not empty, and complete up to `through`.
  virtual void take(Events events, int64_t through) = 0;
  virtual bool is_full() const { return false; }
  // The hub has removed the watcher: its next revision lies below `compacted`, or for 0 the keyspace was deleted.
  virtual void on_lost(int64_t compacted) = 0;

 private:
  friend class Hub;
  using Index = std::multimap<std::string_view, std::shared_ptr<Watcher>>;
  keyspace::Keys keys_;
  int64_t next_ = 0;                      // it wants no earlier revision
  std::optional<Index::iterator> place_;  // none: it is in no hub
  bool is_live_ = false;
};

class Hub {
 public:
  using WatcherPtr = std::shared_ptr<Watcher>;
  static constexpr size_t kWatchersMax = 262'144;

  Hub(ServerContext& context, Space& space) : context_(context), space_(space) {}

  // Called once for each watcher. `status` comes from a confirmed read.
  void add(const WatcherPtr& watcher, keyspace::Keys keys, int64_t start,
           const keyspace::Status& status);
  void remove(Watcher& watcher);
  size_t size() const { return of_keys_.size() + of_ranges_.size(); }

  int64_t through() const { return through_; }
  // The watcher would resume at through() + 1.
  bool is_caught_up(const Watcher& watcher) const;

 private:
  std::vector<WatcherPtr> all() const;
  void lose(const WatcherPtr& watcher, int64_t compacted);
  void reset();
  void skip_to(int64_t revision);

  void poll();
  void on_poll(Result<Reply> reply);
  void confirm_keyspace();
  void spread(const std::vector<SharedEvent>& events, int64_t through);
  void remember(std::vector<SharedEvent> events);

  void fall_behind(const WatcherPtr& watcher);
  void enqueue(const WatcherPtr& watcher, Duration pause);
  void start_fetches();
  void join(const WatcherPtr& watcher);
  void fetch(const WatcherPtr& watcher, Request operation, Callback<void(Reply&)> then);
  void catch_up(const WatcherPtr& watcher);
  void pass_compaction(const WatcherPtr& watcher, int64_t compacted);

  ServerContext& context_;
  Space& space_;
  Watcher::Index of_keys_, of_ranges_;  // by their first key
  uint64_t id_ = 0;                     // of the keyspace; 0: the hub is idle
  uint64_t epoch_ = 0;                  // polls of an earlier one do not count
  int64_t through_ = 0, compacted_ = 0;

  std::deque<SharedEvent> recent_;  // complete from recent_from_ to through_
  int64_t recent_from_ = 0;
  size_t recent_bytes_ = 0;

  std::deque<WatcherPtr> behind_;  // wait to fetch from the leader
  size_t fetches_ = 0;
};

}  // namespace kahuna::gateway::etcd
