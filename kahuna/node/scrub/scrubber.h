// Scrubs what a node has at rest on its disk, now and then and when asked: the replicas that it
// leads, the journals of its loops, then the engine. Lives on the home loop; an actor does the work.
//
// One scrub at a time; who asks while one is under way is told of that one.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "kahuna/journal/journal.h"
#include "kahuna/node/scrub/comparison.h"
#include "runtime/actor.h"
#include "runtime/host.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Scrubber {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual size_t loops() const = 0;
    virtual journal::ScrubReport scrub_journal(Suspend suspend, size_t loop) = 0;
    virtual Result<uint64_t> scrub_engine(Suspend suspend) = 0;
    virtual void on_difference(std::string_view text) = 0;
    virtual void on_damage(std::string text) = 0;
    // Goes on when nobody else has what the engine holds.
    virtual void on_engine_rotten(Error reason) = 0;
  };
  // Who asked hears what was found before a node stops for it.
  static constexpr Duration kTellFirst = Duration::seconds(2);
  // When something was found in a journal that could not be left yet, the next scrub follows so
  // soon.
  static constexpr Duration kSoon = Duration::seconds(600);

  // A comparison wakes quiet partitions, so scheduled scrubs make one so often at most.
  static constexpr Duration kComparisonPause = Duration::seconds(10);

  Scrubber(Host& host, Hooks& hooks, ReplicaComparison& comparison)
      : host_(host), hooks_(hooks), comparison_(comparison) {}

  // `interval`: after the end of one scrub until the next begins by itself; zero: never. `fibers`
  // outlive it.
  void open(Fibers& fibers, Duration interval);
  void begin(bool compares = true);
  // Of the scrub under way, or of the last one. JSON.
  // The number of scrubs begun is 0 before open().
  std::string to_json(const std::string& node) const;

 private:
  struct Scrub {};
  class Worker;

  void run(Suspend suspend);
  void compare_replicas(Suspend suspend);
  void scrub_journals(Suspend suspend);
  void scrub_engine(Suspend suspend);
  void arm(Duration wait);

  Host& host_;
  Hooks& hooks_;
  ReplicaComparison& comparison_;
  bool compares_ = false;
  Time compared_at_ = host_.clock->now();
  ReplicaComparison::Report compared_;
  std::optional<ActorSystem> actors_;  // none until open()
  ActorRef<Scrub> worker_;
  Duration interval_;
  Timer timer_{*host_.clock};
  uint64_t number_ = 0;  // of scrubs begun
  bool running_ = false;
  uint64_t bytes_ = 0;
  std::vector<std::string> damaged_;
  size_t repaired_ = 0;
  bool left_over_ = false;  // in a journal
};

}  // namespace kahuna::node
