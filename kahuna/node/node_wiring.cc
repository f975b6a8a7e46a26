// Connects the parts of a node: the handlers that no single part owns, and the subscribers of replica events.

#include "kahuna/node/clock/clock_handlers.h"
#include "kahuna/node/node_impl.h"
#include "kahuna/node/routing/member_relay.h"

namespace kahuna::node {

void NodeImpl::connect() {
  shards_.connect(assembly_.links(peers_, peers_.arrivals()));
  assembly_.on_leaders = [this] { watches_.on_map(); };
  service_.links().possible_leaders = std::bind_front(&Reconciler::possible_leaders, &reconciler_);
  service_.links().collect_status = std::bind_front(&NodeImpl::collect_status, this);
  add_clock_handlers(service_, oracle_, horizon_, strict_snapshots_);

  auto status = [this](Call&& call) {
    collect_status([done = std::move(call.done)](const NodeStatus& its) mutable {
      done({.status = to_json(its)});
    });
  };
  auto scrub = [this](Call&& call) {
    if (const std::string& question = call.request.command.body; !question.empty())
      return call.done({.answer = Answer::kDone, .value = comparison_.answer(question)});
    if (call.request.argument() == options_.name && started()) scrubber_.begin();
    call.done({.status = scrubber_.to_json(options_.name)});
  };
  service_.handlers().add(kStatusRequest, {.name = "status",
                                           .permission = partition::Permission::kSignedIn,
                                           .runs_on = Place::kAnyNode,
                                           .serves_while_starting = true,
                                           .has_deadline = false,
                                           .serve = with_member_relay(service_, status)});
  service_.handlers().add(kScrubRequest, {.name = "scrub",
                                          .permission = partition::Permission::kScrub,
                                          .runs_on = Place::kAnyNode,
                                          .has_deadline = false,
                                          .serve = with_member_relay(service_, scrub)});
  subscribe();
}

void NodeImpl::subscribe() {
  reconciler_.subscribe(events_);
  events_.subscribe<LeaderChanged>([this](const LeaderChanged& event) {
    if (event.partition == kMetaPartition) placing_->on_meta();
  });
  events_.subscribe<MetaServing>([this](const auto&) {
    peers_.on_meta_serving();
    operations_.on_meta();
    placing_->on_meta();
  });
  events_.subscribe<MetaApplied>([this](const auto&) {
    peers_.on_meta_applied();
    horizon_.update();
    placing_->on_meta();
    gate_.directory.update();
    tls_requirement_.update();
    operations_.on_meta();
    prefix_horizons_.update(shared_.quotas->get());
  });
  events_.subscribe<ShapeChanged>([this](const auto&) { placing_->on_shape(); });
  events_.subscribe<StorageFailed>([this](const auto& event) {
    event.is_engine_damaged ? on_engine_damaged(event.reason) : stop(event.reason);
  });
  events_.subscribe<DamageNotice>([this](const auto& event) { on_damage(event.text); });
  events_.subscribe<ReplicaHashed>([this](const auto& event) { comparison_.on_hashed(event); });
  events_.subscribe<DiskFull>([this](const auto& event) { disk_.on_refusal(event.why); });
  events_.subscribe<DiskStalled>([this](const auto& event) { disk_.on_stall(event); });
  events_.subscribe<SlowDiskNotice>([this](const auto& event) {
    placing_->on_slow_disk();
    if (options_.on_slow_disk) options_.on_slow_disk(event.text);
  });
  events_.subscribe<EphemeralLoss>([this](const auto& event) {
    if (options_.on_ephemeral_loss) options_.on_ephemeral_loss(event.text);
  });
}

void NodeImpl::on_map() {
  assembly_.on_map();
  other_loops_.on_map();
}

}  // namespace kahuna::node
