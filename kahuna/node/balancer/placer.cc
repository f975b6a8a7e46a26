#include "kahuna/node/balancer/placer.h"

#include "kahuna/node/balancer/merges.h"
#include "runtime/probe.h"

namespace kahuna::node {

Placer::Placer(const Placing::Parts& parts, Term term)
    : parts_(parts),
      policy_(parts.options.placement),
      term_(term),
      began_(now()),
      census_(parts.service.agreed_clock(), policy_, parts.map),
      ledger_(parts.meta, parts.host.random("placer", term.value()).next() | 1,
              [this](Callback<void()> apply) {
                deliver([this, apply = std::move(apply)]() mutable {
                  apply();
                  plan_soon();
                });
              }),
      alarm_(*parts.host.clock, [this] { (void)self().tell_control(placer::Tick()); }) {}

Result<> Placer::receive(Suspend, placer::Message message) {
  if (std::holds_alternative<placer::MetaChanged>(message)) alarm_.within({});
  if (std::holds_alternative<placer::Resign>(message)) self().stop();
  if (std::holds_alternative<placer::Tick>(message)) reconcile();
  if (auto* completion = std::get_if<placer::Completion>(&message)) completion->apply();
  if (auto* call = std::get_if<placer::Call>(&message)) {
    const Request& request = call->request;
    if (request.kind() == kPlaceRequest)
      accept_command(request, std::move(call->done));
    else if (request.kind() == kSurveyRequest)
      call->done(survey(request.cursor));
    else
      call->done(take_report(request.command.body));
  }
  return {};
}

void Placer::deliver(Callback<void()> apply) {
  (void)self().tell_control(placer::Completion{alarm_.guard(std::move(apply))});
}

void Placer::log(const std::string& text) const {
  if (parts_.options.on_placement) parts_.options.on_placement(text);
}

Response Placer::take_report(std::string_view body) {
  auto report = decode_report(body);
  if (!report || !parts_.peers.members().member(report->node))
    return {.error = {ErrorCode::kInvalid, "the report is malformed, or comes from no member"}};
  for (const Shape& shape : report->shapes)
    if (when_to_record(map(), shape.descriptor) != Recording::kNever)
      unrecorded_.insert(shape.descriptor.id);
  // Meta issues timestamps long after the last write, and its load alone needs no plan.
  if (report->shapes.size() != 1 || report->shapes.front().descriptor.id != kMetaPartition)
    plan_at_ = std::min(plan_at_, planned_at_ + policy_.pace);
  if (census_.take(*std::move(report))) plan_soon();
  return {.answer = Answer::kDone};
}

Response Placer::survey(const std::string& cursor) {
  if (!refresh() || awaits_reports())
    return {.error = {ErrorCode::kUnavailable,
                      "the leader of meta is new, and not all members have reported to it yet"}};
  return {.answer = Answer::kFound, .body = census_.survey(orders_, cursor)};
}

// --- reconciliation ---

void Placer::reconcile() {
  alarm_.within(commands_.empty() ? policy_.pace : policy_.pace / 10);
  if (!refresh()) return;
  request_reports();
  std::erase_if(unrecorded_, [this](PartitionId id) { return !record(id); });
  if (!is_swept_ && !ledger_.is_writing()) {
    census_.forget_absorbed();
    is_swept_ = ledger_.sweep(map());
  }
  advance_commands();
  if (now() < plan_at_) return alarm_.by(plan_at_);
  // A plan must see the steps of the last one.
  if (ledger_.is_writing() || awaits_reports()) return;
  plan();
}

void Placer::plan() {
  const placement::View cluster = view();
  planned_at_ = now();
  plan_at_ = now() + policy_.pace;
  revise_leaders(cluster);
  if (ledger_.is_writing()) return;
  const auto steps = placement::plan(cluster, policy_);
  const bool awaits_pause =
      cluster.is_hurried || (cluster.leaders.node && census_.has_new_leaders());
  const bool is_idle = steps.empty() && !awaits_pause;
  if (is_idle) plan_at_ = now() + policy_.pace * (kIdlePaces + int64_t(map().size() / 256));
  for (const placement::Step& step : steps) execute(step);
}

bool Placer::refresh() {
  if (!parts_.meta.leads() || !parts_.meta.state() ||
      parts_.shards.replica(kMetaPartition)->term() != term_)
    return false;
  auto orders = read_orders(parts_.meta, founding(), policy_);
  if (!orders) return false;
  orders_ = *std::move(orders);
  std::vector<NodeId> up = parts_.peers.dialers().connected();
  std::erase_if(up, [this](NodeId node) { return parts_.shards.disk_health(node).is_stalled; });
  up.push_back(parts_.identity->node());
  if (census_.update_members(parts_.peers.roster(), up)) plan_soon();
  return true;
}

bool Placer::awaits_reports() const {
  return now() < began_ + policy_.pace * kReportPaces && !census_.unreported().empty();
}

// A report without a body requests a full report.
void Placer::request_reports() {
  if (now() < request_reports_at_) return;
  for (const NodeId node : census_.unreported()) {
    request_reports_at_ = now() + policy_.pace * kReportPaces;
    Request request{
        .command = {.kind = kReportRequest}, .timeout = kRequestTimeout, .forwarded = true};
    if (node == parts_.identity->node())
      parts_.service.ask(std::move(request), [](Response&&) {});
    else
      parts_.service.send_via(node, std::move(request), [](Response&&) {});
  }
}

// A plan visits every partition, so the pause between plans grows with their number.
void Placer::plan_soon() {
  const Duration pause = policy_.pace / 50 + Duration::micros(100) * int64_t(map().size());
  plan_at_ = std::min(plan_at_, planned_at_ + pause);
  alarm_.within(Duration::micros(100));
}

// --- records ---

bool Placer::record(PartitionId id) {
  const Census::Observation* seen = census_.find(id);
  if (!seen || id >= orders_.next_partition) return false;
  const partition::Descriptor& reported = seen->shape.descriptor;
  const Recording when = when_to_record(map(), reported);
  if (when != Recording::kNow) return when == Recording::kLater;
  const partition::Descriptor& owner = map().owner_of(reported.start);
  MapRecord record = *parts_.map.record(owner.id);
  const bool absorbs = owner.id == id && !owner.end.empty() && reported.contains(owner.end);
  const bool is_split = owner.id != id || (!absorbs && record.descriptor.end != reported.end);
  if (absorbs || is_split) {
    // An earlier leader of meta may have requested the change.
    const Census::Observation* target = census_.find(owner.id);
    record.reason = absorbs ? "merged" : "split";
    if (target && target->reason.starts_with(record.reason)) record.reason = target->reason;
  }
  if (owner.id != id && !record.replicas.empty())
    record.replicas = nodes_of(seen->shape.configuration.voters);
  record.descriptor = reported;
  is_swept_ &= !absorbs;
  if (owner.id != id || absorbs)
    write(record);
  else
    ledger_.write(record);
  return true;
}

void Placer::write(const MapRecord& record) {
  ledger_.write(record, [this, id = record.descriptor.id, reason = record.reason] {
    log("partition " + std::to_string(id.value()) + ": " + reason);
  });
}

void Placer::execute(const placement::Step& step) {
  using Kind = placement::Step::Kind;
  if (step.kind == Kind::kLead) return hand_over(step);
  if (step.kind == Kind::kMerge) return merge(step.partition, step.reason, nullptr);
  if (step.kind != Kind::kPlace)
    return split(step.partition, {.by_load = step.kind == Kind::kSplitByLoad}, step.reason,
                 nullptr);
  SOMETIMES(placer_moves_replicas);
  MapRecord record = *parts_.map.record(step.partition);
  record.replicas = step.nodes;
  record.reason = step.reason;
  write(record);
}

// --- requests to leaders ---

Census::Observation* Placer::find_ready(PartitionId id) {
  Census::Observation* seen = census_.find(id);
  return seen && !census_.is_busy(*seen) ? seen : nullptr;
}

void Placer::split(PartitionId id, partition::Split split, const std::string& cause,
                   const PendingPtr& pending) {
  Census::Observation* seen = find_ready(id);
  if (!seen) return;
  const bool by_hand = pending != nullptr;
  if (!seen->child || (by_hand && !seen->child_is_pinned))
    return allocate_child_id(seen->shape.descriptor, by_hand);
  if (!by_hand) SOMETIMES(placer_splits_unasked);
  split.generation = seen->shape.descriptor.generation;
  split.child = seen->child;
  seen->reason = "split " + std::to_string(split.child.value()) + " off " +
                 std::to_string(id.value()) + ": " + cause;
  change_range(id, partition::split_command(split), pending);
}

void Placer::allocate_child_id(const partition::Descriptor& parent, bool pinned) {
  Orders next = orders_;
  const PartitionId child = std::exchange(next.next_partition, next.next_partition.next());
  if (pinned && policy_.merge_bytes > 0)
    next.pin(child, Pin::kStart, parts_.service.agreed_clock().wall(),
             policy_.merge_after * kStartPinFactor);
  ledger_.write(next, [this, parent, child, pinned] {
    Census::Observation* seen = census_.find(parent.id);
    if (!seen || seen->shape.descriptor != parent) return;
    seen->child = child;
    seen->child_is_pinned = pinned;
  });
}

void Placer::merge(PartitionId id, const std::string& cause, const PendingPtr& pending) {
  const auto right =
      std::ranges::lower_bound(map(), map().find(id)->start, {}, &partition::Descriptor::start);
  const partition::Descriptor& left = *std::prev(right);
  Census::Observation* absorber = find_ready(left.id);
  // The right partition serves nothing until the left one has answered.
  if (!absorber || !census_.is_up(absorber->leader) || !find_ready(id)) return;
  if (!pending) SOMETIMES(placer_merges_unasked);
  absorber->reason = "merged " + std::to_string(id.value()) + " into " +
                     std::to_string(left.id.value()) + ": " + cause;
  absorber->next_request_at = now() + policy_.pace;
  change_range(id, partition::freeze_command(left, *right), pending);
}

void Placer::change_range(PartitionId id, partition::Command command, const PendingPtr& pending) {
  if (pending) pending->has_begun = true;
  send(split_merge_request(id, std::move(command)),
       [this, pending](Census::Observation& seen, const Response& response) {
         if (response.answer == Answer::kDone) {
           seen.refusals = 0;
           return;
         }
         const Error refusal =
             response.ok() ? Error(ErrorCode::kUnavailable,
                                   "the partition has transactions under way, or has just changed")
                           : response.error;
         if (pending) {
           pending->blocker = refusal;
           return;
         }
         SOMETIMES(placer_backs_off);
         constexpr int kDoublingsMax = 8;
         seen.refuses_until = now() + policy_.pace * (kRefusalPaces << seen.refusals);
         if (may_retry(refusal.code) == Retry::kNever)
           seen.refusals = std::min(seen.refusals + 1, kDoublingsMax);
         log("partition " + std::to_string(seen.shape.descriptor.id.value()) +
             " keeps its range: " + refusal.text);
       });
}

void Placer::hand_over(const placement::Step& step) {
  SOMETIMES(placer_moves_a_leader);
  const std::string& name = parts_.peers.members().member(step.nodes.front())->name;
  std::string limits;
  if (step.ephemeral_bytes_max)
    limits = encode_transfer_limits(
        {census_.find(step.partition)->shape.term, *step.ephemeral_bytes_max});
  send({.command = {.kind = kMoveLeaderRequest, .key = name, .body = std::move(limits)},
        .partition = step.partition,
        .own = true},
       [this, step](Census::Observation& seen, const Response& response) {
         // A failed hand-over has held up the partition's writes. A declined hand-over has not.
         if (!response.ok()) SOMETIMES(placer_fails_to_move_a_leader);
         seen.leader_calm_at = now() + policy_.pace * Census::kCalmPaces * (response.ok() ? 1 : 10);
         seen.paused_until = seen.leader_calm_at;
         const MapRecord* known = parts_.map.record(step.partition);
         if (!response.ok() || response.answer != Answer::kDone || !known || !refresh()) return;
         MapRecord record = *known;
         record.reason = step.reason;
         write(record);
       });
}

void Placer::send(Request request, Callback<void(Census::Observation&, const Response&)> then) {
  Census::Observation& target = *census_.find(request.partition);
  target.has_request = true;
  auto ended = [this, before = target.shape.descriptor,
                then = std::move(then)](const Response& response) mutable {
    Census::Observation* seen = census_.find(before.id);
    if (!seen) return;
    seen->has_request = false;
    // The report of the outcome may still be on its way.
    if (seen->shape.descriptor == before) seen->next_request_at = now() + policy_.pace / 4;
    then(*seen, response);
    plan_at_ = std::min(plan_at_, now() + policy_.pace / 4);
    alarm_.within({});
  };
  auto on_reply = [this, ended = std::move(ended)](Response&& response) mutable {
    deliver(
        [ended = std::move(ended), response = std::move(response)]() mutable { ended(response); });
  };
  parts_.router.send(std::move(request), now() + kRequestTimeout,
                     alarm_.guard(std::move(on_reply)));
}

}  // namespace kahuna::node
