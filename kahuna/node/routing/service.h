// Requests of clients: validated, given to whoever leads what they concern, answered exactly once.
//
//   S1 an answer says "not done" only when that is provable; otherwise kUnknown;
//   S2 a request that was forwarded to this node is never forwarded again;
//   S3 every accepted request ends by its deadline, which is set once (runtime/deadline.h). The error of a
//      timeout names what the request has waited for;
//   S4 a node that is about to stop takes no new requests, and ends those it has first;
//   S5 no client can use up the stamps: a request whose birth or watermark is further ahead of what
//      this node has heard than all writes of many years is refused, and not heard. However many
//      clients push, they come to half of what stamps may reach, and there all go on;
//   S6 a client that does not take what it reads gets no more: a read ends with kOverloaded when
//      its asker has no room for the result;
//   S7 a request for the child of a split waits a moment for its first leader, so that its client does not back off;
//   S8 frontends may call any method at any time. Until open() every request but a status request
//      ends with kUnavailable, every key lies in meta, and no partition has a leader or a route;
//   S9 a request is served on the loop of its partition. Another loop passes it on as it is, and passes back its response;
//   S10 a request that waits at a silent node (net/codec/silence.h) ends once another leader is known.
//      Without a replica here it ends at once, and the next attempts go to the other replicas;
//   S11 a client's request passes admission (../admission/admission.h) on each loop of its way. It
//      is refused, and not done, once the rest of its timeout is too short for its work.
//
// Each event loop has one. It knows no protocol: frontends turn theirs into requests (request.h).
#pragma once

#include <array>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kahuna/node/api/activity.h"
#include "kahuna/node/api/clients/client_connection.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/api/interfaces.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/waiting.h"
#include "kahuna/node/routing/leader_hints.h"
#include "kahuna/node/routing/options.h"
#include "kahuna/node/routing/timeouts.h"
#include "kahuna/partition/format/map.h"
#include "net/codec/silence.h"
#include "runtime/counted.h"
#include "runtime/memory_budget.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Service final : public FrontendApi {
 public:
  // The parts above this folder that a request needs. They are set before open(), and outlive all requests.
  struct Links {
    Forwarder* peers = nullptr;
    LoopSender* loops = nullptr;
    TimeSource* time = nullptr;
    WriteBarrier* barrier = nullptr;
    LeaderHints::Candidates possible_leaders;
    std::shared_ptr<SharedQuotas> quotas = std::make_shared<SharedQuotas>();
    // For frontends.
    Gate* gate = nullptr;
    Runner* runner = nullptr;
    std::function<Timestamp()> new_age;  // of a transaction
    std::function<std::vector<NodeId>()> members;
    std::function<void(Callback<void(const NodeStatus&)>)> collect_status;
  };

  static constexpr Duration kDeadlineGrain = Duration::millis(64);
  static constexpr Duration kHoldMax = Duration::millis(100);  // S7

  Service(Host& host, Partitions& partitions, HighWater& high_water, const RoutingOptions& options);
  ~Service() override;
  Links& links() { return links_; }
  Handlers& handlers() { return handlers_; }

  // The cluster is founded and recovered: from now on requests are served. `map` outlives this.
  void open(const partition::Map& map, NodeId self, ClusterId cluster = {}) {
    view_.open(map, self, cluster);
  }

  // --- FrontendApi ---
  void ask(Request&& request, CountedPtr<Responder> asker, uint64_t id) override;
  void ask(Request&& request, Respond done) override;
  void send_via(NodeId node, Request&& request, Respond done) override;
  void send_to_loop(size_t loop, Request&& request, Respond done) override;
  const NodeView& view() const override { return view_; }
  NodeId leader_of(PartitionId partition) override;
  std::optional<Route> route_of(PartitionId partition) const override;
  void collect_status(Callback<void(const NodeStatus&)> done) override {
    links_.collect_status(std::move(done));
  }
  const FrontendOptions& frontend_options() const override { return frontend_options_; }
  const Handlers& handlers() const override { return handlers_; }
  Gate& gate() override { return *links_.gate; }
  Runner& runner() override { return *links_.runner; }
  Meter& meter() override { return meter_; }
  Admission& admission() override { return *admission_; }
  Connections& connections() override { return *connections_; }
  const CountedPtr<MemoryBudget>& budget() const override { return budget_; }
  FrontendChannel& frontends() override { return frontends_; }

  // --- for the node's own parts ---
  // Forwards the request to the node that leader_of() has named.
  void send_to_leader(PartitionId partition, NodeId leader, Request&& request,
                      Callback<void(Response&&)> done);
  // The node has left a ping unanswered, and has sent no response since.
  bool is_silent(NodeId node) const;
  // The two ends of LoopSender::send().
  void on_loop_request(NodeId via, Request& request, CountedPtr<Responder> asker, Token token);
  void on_loop_response(Token token, Response&& response);
  // For a handler on the leader of meta: proposes the change as the call's operation, and responds. Without a
  // change, the call is done already.
  void write_meta(Call& call, Result<std::optional<partition::Command>> change);
  // New requests are sent elsewhere from now on; `idle` runs when none is left.
  void close(Callback<void()> idle);
  // Another node's answer to a forwarded request.
  void on_response(Token token, Watermark watermark, Response&& response);
  // The connection broke on which everything went that was forwarded to that node.
  void on_node_down(NodeId node);
  // Partitions have other leaders: requests that wait in vain at the former ones end. Looks at all that is
  // in flight.
  void on_leaders();
  // The map has changed, or that partition has another leader (S7).
  void on_map() { holds_until_ = host_.clock->now() + kHoldMax; }
  void on_leader(PartitionId partition);

  // How far a client's knowledge may be ahead of this node's (S5). Every write is one step.
  static constexpr uint64_t kLeadMax = uint64_t{1} << 40;
  // Above this height only so little that nobody comes to the end, and still more than honest ones
  // differ by.
  static constexpr uint64_t kNamedMax = uint64_t{1} << 60;
  static constexpr uint64_t kLeadMaxThere = uint64_t{1} << 20;
  bool credible(Watermark watermark) const {
    const Watermark known = high_water_.watermark();
    if (watermark <= known) return true;
    const uint64_t lead = watermark.value() - known.value();
    return lead <= (watermark.value() <= kNamedMax ? kLeadMax : kLeadMaxThere);
  }
  void hear(Watermark watermark) { high_water_.observe({.stamp = watermark}); }
  void hear(HighWaterMarks heard) { high_water_.observe(heard); }
  void observe_span(ElectionFreeSpan span) { high_water_.observe_span(span); }
  // Hints learn from the answers to requests that others have sent to leader_of().
  void note_answer(PartitionId partition, NodeId asked, const Response& response);
  Time now() const { return host_.clock->now(); }
  size_t in_flight() const { return pending_.size(); }
  size_t open_permits() const;
  size_t deadlines() const { return dated_; }
  AgreedClock& agreed_clock() { return agreed_clock_; }
  Activity& activity() { return activity_; }
  const RoutingOptions& options() const { return options_; }

 private:
  // Where an answer goes.
  struct Origin {
    CountedPtr<Responder> asker;
    uint64_t id = 0;
    Meter::Begun begun = {};
    Token permit = 0;  // of admission; 0: none
  };
  struct Pending {
    Origin origin;
    partition::CommandKind kind{};
    const Handler* handler = nullptr;
    PartitionId partition;
    NodeId forwarded_to;     // none: local
    bool to_leader = false;  // ... as the partition's leader
    bool writes = false;
    Timestamp at;  // of a read; 0: the latest
    Time received;
    Deadline deadline;
    Time due;  // it ends then, with the error for `awaited`
    Awaited awaited{};
    Timestamp age;  // of a write that has queued
    bool is_proposed = false;
    std::unique_ptr<Request> queued_read = {};  // its handler takes it if it meets a due key
    std::unique_ptr<Request> unadmitted = {};   // it waits for admission
  };

  struct Held {
    explicit Held(Clock& clock) : timer(clock) {}
    std::vector<std::pair<Token, Request>> requests;
    Timer timer;
  };

  // S11 (service_admission.cc).
  void ask_admitted(Request& request, Origin&& origin);
  void await_admission(Request& request, Origin&& origin);
  void on_admitted(Token token);
  void admit_withdrawn(const Request& withdrawal);
  void forget_unadmitted(Token token, const Request& request);
  // Whether the loop has its limit of admitted requests, and this one may not pass it.
  bool is_full(const Request& request) const;
  void note_wait(const Origin& origin, Wait wait);
  void answer(const Origin& origin, Response&& response);

  void ask(Request& request, Origin&& origin);
  // Finds the partitions of a sound request by the map of this turn.
  void route(Request& request, Origin&& origin);
  void hold(Request& request, PartitionId partition, Origin origin);
  void release(PartitionId partition);
  Meter::Operation& operation_of(partition::CommandKind kind);
  // The request names a time that this node has not heard of. It may have been issued since.
  bool has_unseen_timestamp(const Request& request) const;
  void check_time(Request& request, Origin origin);
  Error overloaded() const;
  void await_intent(Token token, std::string_view intent, Timestamp age, size_t bytes,
                    Callback<void()> retry);
  // Whether this node leads the partition and this is that loop. Otherwise the request was refused, or sent on.
  bool is_served_here(Request& request, PartitionId partition, size_t loop, Origin& origin);
  void cross(Request& request, size_t loop, Origin origin);
  void send_via(NodeId node, const Request& request, Origin origin);
  void finish_remote(Token token, Response&& response);
  // Each request that enters this loop gets its deadline here, unless it has one.
  void set_deadline(Request& request) const;
  Token add(const Request& request, PartitionId partition, Origin&& origin, Awaited awaited,
            Time due = Time::max());
  // The request ends at `due` from now on, or earlier if its deadline demands that.
  void await(Token token, Awaited awaited, Time due = Time::max());
  void sample(const Request& request);
  void serve(Request& request, PartitionId partition, Origin&& origin);
  // Waits for the write's turn at its keys, and then calls one of the next two.
  void write(Token token, PartitionId partition, partition::Command& command, bool ephemeral);
  template <class Done>
  void propose(PartitionId partition, partition::Command& command, Done done);
  template <class Done>
  void apply_ephemeral(PartitionId partition, partition::Command& command, Done done);
  void forward(Request& request, PartitionId partition, NodeId leader, Origin origin);
  // A request whose kind has only a handler.
  void dispatch(const Handler& handler, Request& request, Origin origin);
  void call_at_leader(const Handler& handler, Request& request, PartitionId partition,
                      Origin origin);
  void call(const Handler& handler, Token token, Request& request);
  void read(Token token, ReadRequest&& request);
  void read_at_new_time(Request& request, PartitionId partition, Origin origin);
  void on_write(Token token, Result<partition::Reply>&& reply);
  void on_refused(Token token, const partition::Reply& reply);
  void on_read(Token token, Result<ReadAnswer>&& answer);
  Result<> admit(Token token, size_t bytes = 0);
  // finish(), if the asker has room for the response.
  void finish_read(Token token, Response&& response);
  void finish(Token token, Response&& response);
  void consider_idle();
  void refuse(const Origin& origin, Error error,
              std::optional<PartitionId> partition = std::nullopt);
  void expire();
  void time_out(Token token);
  void forget_ended();
  Error stopping() const;

  // S10 (service_failover.cc).
  codec::Silence& silence_of(NodeId node);
  void ping(NodeId node);
  void on_silent(NodeId node);
  // Leaves out silent nodes, unless all are silent.
  std::vector<NodeId> possible_leaders(PartitionId partition, bool widely) const;
  bool waits_in_vain(const Pending& pending) const;
  void stop_waiting(Token token);

  Host& host_;
  Partitions& partitions_;
  HighWater& high_water_;
  AgreedClock agreed_clock_{*host_.clock};
  Links links_;
  NodeView view_{host_.loops ? host_.loops->self() : 0,
                 {partitions_, high_water_, agreed_clock_, links_.quotas, links_.members}};
  Handlers handlers_;
  FrontendChannel frontends_{handlers_};
  const RoutingOptions options_;
  const FrontendOptions frontend_options_{options_.requests_max, options_.answer_bytes_max,
                                          options_.measure_process, options_.readiness_polls};
  const CountedPtr<MemoryBudget> budget_ =
      make_counted<MemoryBudget>(options_.request_memory_bytes);
  LeaderHints hints_{std::bind_front(&Service::possible_leaders, this)};
  std::map<NodeId, codec::Silence> silences_;
  Time next_wake_;  // on_silent() wakes no partitions before

  partition::PositionRange reach_;  // scratch of route()
  Waiting<Pending> pending_;
  std::map<PartitionId, Held> held_;
  Time holds_until_;
  Callback<void()> idle_;  // to be told when closed
  std::map<Time, std::vector<Token>>
      deadlines_;     // rounded up to the grain; of some that have ended, too
  size_t dated_ = 0;  // tokens there
  Timer timer_{*host_.clock};
  Meter meter_;
  const std::unique_ptr<Admission> admission_;
  const std::unique_ptr<Connections> connections_;
  size_t unadmitted_ = 0;  // of pending_
  std::multimap<std::pair<uint64_t, uint64_t>, Token> unadmitted_locks_;  // by operation
  Activity activity_;
  std::array<Meter::Operation*, 256> native_{};  // by kind
};

}  // namespace kahuna::node
