#include "kahuna/node/balancer/placing.h"

#include "kahuna/node/balancer/placer.h"
#include "kahuna/node/balancer/reporter.h"

namespace kahuna::node {
namespace {

class PlacingImpl final : public Placing {
 public:
  explicit PlacingImpl(const Parts& parts)
      : parts_(parts), reporter_(parts_), alarm_(*parts.host.clock, [this] { follow_meta(); }) {
    const auto serve = [this](Call&& call) { handle(call.request, std::move(call.done)); };
    Handlers& handlers = parts.service.handlers();
    handlers.add(kPlaceRequest, {.name = "place",
                                 .permission = partition::Permission::kPlace,
                                 .runs_on = Place::kMetaLeader,
                                 .effect = Effect::kWrites,
                                 .reads_meta = true,
                                 .serve = serve});
    handlers.add(kSurveyRequest, {.name = "partitions",
                                  .permission = partition::Permission::kReadAll,
                                  .runs_on = Place::kMetaLeader,
                                  .reads_meta = true,
                                  .serve = serve});
    handlers.add(kReportRequest, {.permission = partition::Permission::kAdmin,
                                  .runs_on = Place::kAnyNode,
                                  .sender = Sender::kOtherNode,
                                  .effect = Effect::kControls,
                                  .serve = serve});
    handlers.add(kMoveLeaderRequest,
                 {.name = "move-leader",
                  .permission = partition::Permission::kAdmin,
                  .runs_on = Place::kPartitionLeader,
                  .effect = Effect::kControls,
                  .check = [this](const Request& request,
                                  PartitionId id) { return check_move(request, id); },
                  .serve = [this](Call&& call) { move_leader(call); }});
  }

  void on_meta() override { alarm_.within({}); }
  void on_shape() override { reporter_.hurry(); }
  void on_slow_disk() override { reporter_.on_slow_disk(); }
  void on_stopping() override { reporter_.on_stopping(); }

  void send(std::string command) override {
    if (!parts_.shards.started()) return;
    parts_.router.send({.command = {.kind = kPlaceRequest, .key = std::move(command)}},
                       parts_.host.clock->now() + parts_.options.request_timeout,
                       [](Response&&) {});
  }

  placement::Leaders leaders() override {
    if (!parts_.shards.started()) return {};
    const auto orders = local_orders();
    return orders ? orders->leaders : placement::Leaders();
  }

  void describe(NodeStatus& status) override {
    status.zone = parts_.options.zone;
    if (!parts_.shards.started()) return;
    status.cluster_partitions = parts_.map.map().size();
    const auto orders = local_orders();
    if (!orders) return;
    status.factor = orders->factor;
    status.drained = orders->drained.contains(status.node);
    for (const LoopStatus& part : status.parts)
      for (const ReplicaStatus& replica : part.replicas)
        describe_replica(replica.raft, *orders, status);
  }

 private:
  const Founding& founding() const { return *parts_.identity->founding(); }
  Result<Orders> local_orders() const {
    return read_orders(parts_.meta, founding(), parts_.options.placement);
  }

  std::optional<Response> check_move(const Request& request, PartitionId id) {
    if (!parts_.map.map().find(id))
      return Response{.error = {ErrorCode::kInvalid, "there is no partition " +
                                                         std::to_string(id.value()) +
                                                         "; 'kahuna status --json' lists them"}};
    if (!find_member(parts_.peers.roster(), request.argument()))
      return Response{.error = {ErrorCode::kInvalid, "no node of this cluster is named '" +
                                                         request.argument() +
                                                         "'; 'kahuna status' lists them"}};
    // The balancer must not undo an operator's choice.
    if (!request.own && !request.forwarded && parts_.options.placement.balances)
      send("keep " + std::to_string(id.value()));
    return std::nullopt;
  }

  void move_leader(Call& call) {
    const PartitionId id = call.request.partition;
    const NodeId to = find_member(parts_.peers.roster(), call.request.argument())->node;
    auto done = [this, id,
                 respond = std::make_shared<Respond>(std::move(call.done))](Result<> moved) {
      Response response{.answer = Answer::kDone};
      // The leader has declined, since the placer's limits do not hold.
      if (!moved && moved.error().code == ErrorCode::kInUse)
        response.answer = Answer::kNotSet;
      else if (!moved)
        response = {.error = std::move(moved.error())};
      response.route = parts_.service.route_of(id);
      (*respond)(std::move(response));
    };
    if (to == parts_.identity->node() && parts_.service.view().leads(id)) return done({});
    const auto limits = decode_transfer_limits(call.request.command.body);
    if (auto begun = parts_.shards.transfer(id, to, done, limits); !begun) done(std::move(begun));
  }

  void handle(const Request& request, Callback<void(Response&&)> done) {
    if (!parts_.shards.started())
      return done({.error = {ErrorCode::kUnavailable, "this node is starting"}});
    // A group may be on the stack.
    parts_.host.scheduler->post(alarm_.guard([this, request, done = std::move(done)]() mutable {
      is_awake_ = true;
      follow_meta();
      serve(request, std::move(done));
    }));
  }

  void follow_meta() {
    if (!parts_.shards.started()) return;
    if (!is_awake_) {
      const auto orders = local_orders();
      is_awake_ =
          parts_.options.placement.is_on() || !orders || orders->factor > 0 || orders->is_stored();
    }
    if (!is_awake_) return;
    const Term term = parts_.shards.replica(kMetaPartition)->term();
    const bool is_new_term = std::exchange(term_, term) != term;
    if (placer_ && (is_new_term || !parts_.meta.leads())) {
      if (!placer_.tell(placer::Resign())) placer_.stop();
      placer_ = {};
    }
    if (!placer_ && parts_.meta.leads())
      placer_ = actors_.spawn<placer::Message>("placer", Placer::kOptions, [this, term] {
        return std::make_unique<Placer>(parts_, term);
      });
    // A full control queue holds this message already.
    if (placer_) (void)placer_.tell_control(placer::MetaChanged());
    reporter_.report_to(parts_.shards.leader_of(kMetaPartition), term);
  }

  void serve(const Request& request, Callback<void(Response&&)> done) {
    if (request.kind() == kReportRequest && request.command.body.empty()) {
      reporter_.report_all();
      return done({.answer = Answer::kDone});
    }
    if (!placer_)
      return done({.error = {ErrorCode::kNotLeader, "this node does not lead the meta partition"}});
    placer::Message call = placer::Call{request, std::move(done)};
    if (auto sent = placer_.tell(std::move(call)); !sent)  // a refused message is not moved from
      std::get<placer::Call>(call).done({.error = std::move(sent.error())});
  }

  void describe_replica(const raft::Status& replica, const Orders& orders,
                        NodeStatus& status) const {
    const MapRecord* record = parts_.map.record(replica.group);
    if (!record) {
      status.passing.insert(replica.group);
      return;
    }
    Wanted wanted = wanted_by(status.roster, replica.group, record->replicas);
    const bool is_meta = replica.group == kMetaPartition;
    if (!is_meta && !record->replicas.empty() && (!wanted.has(status.node) || replica.stateless))
      status.passing.insert(replica.group);
    if (replica.role != raft::Role::kLeader) return;
    // Any member may be chosen for a replica that is lacking.
    if (!is_meta && wanted.voters.size() < orders.factor_of(*record))
      wanted = wanted_by(status.roster);
    for (const ReplicaId voter : wanted.voters)
      if (!replica.configuration->votes(voter)) status.coming[replica.group].push_back(voter);
    for (const ReplicaId learner : wanted.learners)
      if (!replica.configuration->contains(learner))
        status.coming[replica.group].push_back(learner);
  }

  const Parts parts_;
  Reporter reporter_;
  Fibers fibers_{*parts_.host.clock, *parts_.host.scheduler};
  ActorSystem actors_{fibers_, [this](const std::string&, const Error&) { placer_ = {}; }};
  ActorRef<placer::Message> placer_;  // empty unless this node leads meta
  Term term_;                         // of meta
  bool is_awake_ = false;
  Alarm alarm_;
};

}  // namespace

std::unique_ptr<Placing> Placing::create(const Parts& parts) {
  return std::make_unique<PlacingImpl>(parts);
}

}  // namespace kahuna::node
