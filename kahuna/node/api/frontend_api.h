// All that a frontend may use of its node. Each event loop has one, which outlives the loop's
// frontends. routing/service.h implements it, and states its invariants.
//
// A frontend may call any method at any time, also while the node starts.
#pragma once

#include "kahuna/node/api/frontend.h"
#include "kahuna/node/api/frontend_channel.h"
#include "kahuna/node/api/maintenance/readiness_polls.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/api/node_view.h"
#include "runtime/memory_budget.h"

namespace kahuna::node {

struct NodeStatus;  // loops/status.h
class Runner;       // transactions/runner/runner.h
class Gate;         // auth/gate.h
class Admission;    // admission/admission.h
class Connections;  // admission/connections.h

// Copies of the node's options with these names.
struct FrontendOptions {
  size_t requests_max = 0, answer_bytes_max = 0;
  std::function<ProcessFigures()> measure_process;
  std::shared_ptr<ReadinessPolls> readiness_polls;
};

class FrontendApi {
 public:
  virtual ~FrontendApi() = default;

  // Makes one attempt, without authorization. client/router.h retries, and auth/rights.h authorizes.
  virtual void ask(Request&& request, CountedPtr<Responder> responder, uint64_t id) = 0;
  virtual void ask(Request&& request, Respond done) = 0;
  // The same on another node, or on another loop of this node.
  virtual void send_via(NodeId node, Request&& request, Respond done) = 0;
  virtual void send_to_loop(size_t loop, Request&& request, Respond done) = 0;

  virtual const NodeView& view() const = 0;
  // The leader as the replica here knows it, or else a guess. None: the partition has no leader now.
  virtual NodeId leader_of(PartitionId partition) = 0;
  // None for meta, which clients do not address.
  virtual std::optional<Route> route_of(PartitionId partition) const = 0;
  virtual void collect_status(Callback<void(const NodeStatus&)> done) = 0;
  virtual const FrontendOptions& frontend_options() const = 0;
  virtual const Handlers& handlers() const = 0;

  virtual Gate& gate() = 0;
  virtual Runner& runner() = 0;
  virtual Meter& meter() = 0;
  virtual Admission& admission() = 0;
  virtual Connections& connections() = 0;
  virtual const CountedPtr<MemoryBudget>& budget() const = 0;
  virtual FrontendChannel& frontends() = 0;
};

}  // namespace kahuna::node
