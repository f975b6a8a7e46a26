// Timestamps for the parts of a node that need one (oracle.h issues them).
//
//   M1 an answer serves those alone who waited when its question was sent: they may rely on it that the
//      timestamp was issued after they had asked. Few questions are under way at a time;
//   M2 a node that does not reach the leader of meta asks by way of others: what it leads itself would
//      stand still otherwise;
//   M3 a node that writes asks every kFreshness, so that versions follow the time of day that closely. The
//      first write after a silence waits for an answer, but no longer than kWriteWaits: writes do not
//      depend on meta's leader.
//
// Lives on the home loop.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "kahuna/node/routing/service.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class Timestamps {
 public:
  static constexpr Duration kFreshness = Duration::millis(100);
  // An answer is good for so long. While there is none, writes wait for kWriteWaits once in kUnanswered.
  static constexpr Duration kStale = Duration::millis(150), kWriteWaits = Duration::millis(100);
  static constexpr Duration kUnanswered = Duration::seconds(1);
  static constexpr Duration kPauseMin = Duration::millis(2), kPauseMax = Duration::millis(50);
  static constexpr Duration kPatience = Duration::millis(500);  // then another node is asked

  static constexpr size_t kQuestionsMax = 4;

  using Done = Callback<void(Timestamp)>;
  // The nodes that this one is connected to.
  using Peers = std::function<std::vector<NodeId>()>;

  // All outlive it.
  Timestamps(Host& host, Service& service, Peers peers)
      : host_(host),
        service_(service),
        peers_(std::move(peers)),
        random_(host.random("timestamps")) {}
  ~Timestamps() {
    host_.clock->cancel(timer_);
    host_.clock->cancel(writes_timer_);
  }

  // `done` runs once, never inside this call, unless the node ends or nobody has answered until then.
  void ask(Done done, Time until = Time::max());
  // The same in a fiber. kTimeout: the deadline came first.
  Result<Timestamp> next(Suspend s, Time deadline);
  // Something is written here, in a cluster whose versions are timestamps.
  void keep_fresh();
  // Whether a write need not wait; otherwise freshen() runs `done` when it need not any more.
  bool is_fresh() const { return host_.clock->now() < stale_at_; }
  void freshen(Callback<void()> done);
  // Another node leads meta.
  void look_again();
  size_t waiters() const { return waiting_.size() + asked_.size() + writes_.size(); }

 private:
  void let_writes_go();
  void attempt();
  void on_answer(uint64_t question, const Response& response);

  Host& host_;
  Service& service_;
  const Peers peers_;
  RandomStream random_;
  struct Asker {
    Done done;
    Time until;
  };
  std::vector<Asker> waiting_;
  std::map<uint64_t, std::vector<Asker>> asked_;  // by question
  uint64_t question_ = 0;                         // the last one
  size_t failures_ = 0;                           // since the last answer
  Duration pause_ = kPauseMin;
  Time fresh_until_, stale_at_;
  std::vector<Callback<void()>> writes_;  // that wait
  TimerId writes_timer_ = 0;
  TimerId timer_ = 0;  // of the next attempt
};

}  // namespace kahuna::node
