// Raises this node's counter (progress.h) and checks its directory: periodically, and soon after
// writes. No write of a client waits for it. Lives on the main loop.
#pragma once

#include <string>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/progress_file.h"

namespace kahuna::node {

// The refusal of a directory that is an earlier copy.
Error earlier_copy(const std::string& name);

class ProgressKeeper {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // It rises with every write of the cluster.
    virtual Watermark watermark() const = 0;
    virtual size_t listening_peers() const = 0;
    // published() has a higher counter of this node.
    virtual void on_progress() = 0;
    virtual void on_directory_lost(Error reason) = 0;
  };
  static constexpr Duration kPauseMin = Duration::millis(100), kPauseMax = Duration::seconds(2);

  // Both outlive it.
  ProgressKeeper(Host& host, Hooks& hooks) : host_(host), hooks_(hooks), file_(*host.disk) {}

  // Begins this boot. kRolledBack: the directory is marked as a copy.
  Result<> open(Suspend s, const Identity& identity, std::string name);
  // Both are called only while the replicas run.
  void on_interval();
  void on_traffic();

  // The counters that this node knows. Its own are durable.
  BootCounters& published() { return counters_; }
  const BootCounters& published() const { return counters_; }
  // If `theirs` proves that this directory is a copy, marks it, stops the node, and returns true.
  bool stop_if_disproved(const BootCounters& theirs);
  // Only marks it, before the replicas run.
  void mark_if_disproved(Suspend s, const BootCounters& theirs);
  bool is_copy() const { return is_copy_; }
  // The directory keeps a request for a hold. open() adds that of an earlier boot.
  bool holds_level() const { return file_.holds_level(); }
  void set_holds_level(bool holds) { file_.set_holds_level(holds); }

 private:
  void wake();
  bool has_news() const;
  Result<> run(Suspend s);
  Result<> advance(Suspend s);

  Host& host_;
  Hooks& hooks_;
  ProgressFile file_;
  NodeId self_;
  uint64_t boot_number_ = 0;
  std::string name_;
  BootCounters counters_;
  Watermark covered_;    // by the last counter
  Time budget_full_at_;  // of the token bucket that limits the time spent on the disk
  bool is_due_ = false, is_running_ = false, is_copy_ = false;
  Fibers fibers_{*host_.clock, *host_.scheduler};
};

}  // namespace kahuna::node
