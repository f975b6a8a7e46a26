// Keeps the cluster a replica of a Redis, through broken connections and restarts, until a cut-over.
#pragma once

#include <deque>
#include <optional>

#include "kahuna/follow/applier.h"
#include "kahuna/follow/source_link.h"

namespace kahuna::follow {

// Three files for an import's temporary bytes.
struct Scratches {
  importer::Scratch &stream, &snapshot, &pages;
};

struct FollowOptions {
  SourceOptions source;
  ApplierOptions applier = {};
  // It begins with a snapshot, also after a cut-over or the import of another source.
  bool resyncs = false;
  // Otherwise that snapshot counts the cluster's further keys of Redis as losses.
  bool keeps_other_keys = false;
  std::function<void(const std::string& text)> on_warning = [](const std::string&) {};
};

struct Progress {
  enum class Stage : uint8_t {
    kConnecting,
    kReceiving,
    kClearing,
    kLoading,
    kStreaming,
    kReleasing
  };
  Stage stage = Stage::kConnecting;
  uint64_t done = 0, all = 0;  // of the stage: bytes, keys or commands; `all` is 0 if unknown
  // Of the commands that have arrived and are not applied: their bytes, and the age of the first.
  uint64_t lag_bytes = 0;
  Duration lag = {};
  uint64_t losses = 0;
  bool is_limited = false;   // by a comparison
  std::string trouble = {};  // of the source or the cluster; it tries again

  // A cut-over would pause the writers only briefly, and lose nothing.
  bool is_safe() const {
    return stage == Stage::kStreaming && lag < Duration::seconds(1) && losses == 0 && !is_limited &&
           trouble.empty();
  }
};

class Follower {
 public:
  // The references outlive it.
  Follower(Host& host, Target& target, const FollowOptions& options, Scratches files)
      : host_(host), target_(target), options_(options), files_(files) {}

  // Succeeds when a cut-over has finished. The source and the cluster must answer at first.
  Result<> run();
  // At any time, from the same loop.
  Progress progress();

 private:
  Result<> follow_once(State found);
  // Returns the id of its process, if it shows that.
  Result<std::string> check_source();
  Result<> await_release();
  Result<> load_snapshot(const State& found, State next, Position position);
  Result<> apply_stream(const Position& from);

  Host& host_;
  Target& target_;
  const FollowOptions& options_;
  const Scratches files_;
  std::optional<SourceLink> link_;
  std::optional<Applier> applier_;
  uint64_t owner_ = 0;  // 0: it has not changed the state yet
  Progress progress_;
  bool has_stream_ = false;
  // Offsets that had arrived by a time, rising. progress() adds them.
  std::deque<std::pair<uint64_t, Time>> arrivals_;
};

}  // namespace kahuna::follow
