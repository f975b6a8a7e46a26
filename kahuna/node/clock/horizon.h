// How far back versions of keys are kept. A record of meta says it: everything since then can be read as
// it was. The leader of meta moves it forward, to `retention` ago, but not past a snapshot that somebody
// holds. Holds are keys of meta that expire.
//
//   Z1 a node lets its engine drop versions only once what it has of meta is flushed up to the record
//      that says so: after a restart it knows of everything that may be missing;
//   Z2 before that no replica of the node reads snapshots below.
//
// Lives on the home loop.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/api/request.h"
#include "runtime/host.h"

namespace kahuna::node {

inline constexpr std::string_view kHorizonKey = "__kahuna:horizon", kHoldPrefix = "__kahuna:hold/";

class Horizon {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // No snapshot below it is read here from now on.
    virtual void set_horizon(Timestamp horizon) = 0;
    // What this node's replica of meta has in the engine, durably.
    virtual Index meta_flushed() const = 0;
  };

  // All outlive it.
  Horizon(Host& host, Meta& meta, Hooks& hooks, Duration retention, uint32_t revisions)
      : meta_(meta),
        hooks_(hooks),
        retention_(retention),
        revisions_(revisions),
        ids_(host, "horizon") {}

  // Nothing was applied yet: the engine says what it may have dropped.
  void open(engine::Engine& engine);
  // This node's replica of meta may say something new, or more of it may be flushed.
  void update();
  // On the leader of meta: a timestamp was issued.
  void move(Timestamp now);
  // On the leader of meta: what that request for a hold writes.
  Result<partition::Command> hold_command(const Request& request) const;

 private:
  Timestamp recorded() const;
  // The lowest snapshot that is held, or may be: nothing, while it is not known.
  std::optional<Timestamp> lowest_held() const;

  Meta& meta_;
  Hooks& hooks_;
  const Duration retention_;
  const uint32_t revisions_;
  engine::Engine* engine_ = nullptr;
  Timestamp next_;    // recorded, and not used yet
  Index next_since_;  // ... by what this node has applied then
  OperationIds ids_;
  bool moving_ = false;
};

}  // namespace kahuna::node
