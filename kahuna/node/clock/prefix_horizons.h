// Lets the engine drop the history of prefixes whose quotas have a retention of their own
// (partition/format/retention_rules.h). Lives on the main loop.
//
//   PHZ1 the time and the holds come from one state of this node's replica of meta. So a replica that
//        lags drops too little, and never a value that a later hold of the present needs;
//   PHZ2 the engine learns of replaced values once their retention has ended, and may then compact.
//
// Only timestamps move that time, so a node with such values requests them.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/quotas.h"
#include "runtime/timer.h"

namespace kahuna::node {

class PrefixHorizons {
 public:
  // All outlive it.
  PrefixHorizons(Clock& clock, Meta& meta, partition::SharedRetention& shared,
                 std::function<Timestamp()> highest_version,
                 std::function<void(Time until)> request_timestamp)
      : clock_(clock),
        meta_(meta),
        shared_(shared),
        highest_version_(std::move(highest_version)),
        request_timestamp_(std::move(request_timestamp)) {}

  void open(engine::Engine& engine) { engine_ = &engine; }
  // This node's replica of meta has applied entries. `quotas` are those of its state.
  void update(std::shared_ptr<const Quotas> quotas);

 private:
  void publish_rules();
  // None: meta cannot be read now.
  std::optional<Timestamp> read_time();
  void step();

  Clock& clock_;
  Meta& meta_;
  partition::SharedRetention& shared_;
  const std::function<Timestamp()> highest_version_;  // that this node has seen
  const std::function<void(Time until)> request_timestamp_;
  engine::Engine* engine_ = nullptr;
  std::shared_ptr<const Quotas> quotas_;
  Timestamp now_, lowest_held_ = kLatest;
  std::vector<std::deque<engine::Garbage>> replaced_;  // for each rule, oldest first
  Timer timer_{clock_};
};

}  // namespace kahuna::node
