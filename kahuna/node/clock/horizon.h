// The horizon: the oldest timestamp at which keys can be read. A record of meta holds it. The leader of meta
// advances it to `retention` ago, but not past a held snapshot. Holds are keys of meta that expire.
//
//   HZN1 a node lets its engine drop versions only after its replica of meta has flushed that record. So after a
//        restart it knows which versions may be missing;
//   HZN2 before that, all replicas of the node stop reading snapshots below the horizon.
//
// Only timestamps move it. So a node whose engine could reclaim much room requests one now and then.
//
// Lives on the main loop.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/api/request.h"
#include "runtime/host.h"
#include "runtime/timer.h"

namespace kahuna::node {

inline constexpr std::string_view kHorizonKey = "__kahuna:horizon", kHoldPrefix = "__kahuna:hold/";

class Horizon {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // No snapshot below it is read here from now on.
    virtual void set_horizon(Timestamp horizon) = 0;
    // The index up to which this node's replica of meta is durable in the engine.
    virtual Index meta_flushed() const = 0;
    // Flushes it before that is due, and then calls update().
    virtual void flush_meta() = 0;
    virtual void request_timestamp(Time until) = 0;
  };

  // All outlive it.
  Horizon(Host& host, Meta& meta, Hooks& hooks, Duration retention, uint32_t revisions)
      : meta_(meta),
        hooks_(hooks),
        retention_(retention),
        revisions_(revisions),
        ids_(host, "horizon"),
        clock_(*host.clock) {}

  // Nothing was applied yet: the engine reports which versions it may have dropped.
  void open(engine::Engine& engine);
  // This node's replica of meta may have applied or flushed more.
  void update();
  // On the leader of meta: a timestamp was issued.
  void move(Timestamp now);
  // On the leader of meta: holds keep the versions since this one readable. kLatest: there
  // is no hold. A hold of a time below the horizon revives nothing.
  Timestamp held_from();
  // On the leader of meta: the write for a request for a hold.
  Result<partition::Command> hold_command(const Request& request) const;
  // On the leader of meta: all holds, as the report of `kahuna holds`.
  Result<std::string> holds_json() const;

 private:
  Timestamp recorded() const;
  void check_later();
  // The lowest snapshot that is held, or may be. Empty while it is unknown.
  std::optional<Timestamp> lowest_held() const;

  Meta& meta_;
  Hooks& hooks_;
  const Duration retention_;
  const uint32_t revisions_;
  engine::Engine* engine_ = nullptr;
  Timestamp next_;    // recorded, and not used yet
  Index next_since_;  // meta's applied index at that moment
  Timestamp held_from_;
  Index held_from_as_of_;  // meta's applied index
  OperationIds ids_;
  bool moving_ = false;
  Clock& clock_;
  Timer timer_{clock_};
};

}  // namespace kahuna::node
