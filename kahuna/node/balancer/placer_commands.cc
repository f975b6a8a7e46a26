// The wishes of operators (kahuna/placement/wish.h). Every look compares each wish with meta, and takes the next step.
#include "kahuna/node/balancer/placer.h"
#include "kahuna/partition/position.h"

namespace kahuna::node {
namespace {

using WishKind = placement::Wish::Kind;

constexpr const char* kByHand = "an operator asked for it";

Result<> check_split_key(const std::string& key) {
  if (key.empty() || key.size() > partition::kKeyBytesMax)
    return fail(ErrorCode::kInvalid, "the key of a split has 1 to " +
                                         std::to_string(partition::kKeyBytesMax) + " bytes");
  if (partition::position_of(key) < partition::user_positions())
    return fail(ErrorCode::kInvalid, "this key lies in the meta partition, which is never split");
  return {};
}

std::string factor_text(uint64_t factor) {
  return factor == 0 ? "all" : std::to_string(factor);
}

}  // namespace

void Placer::wish(const Request& request, Callback<void(Response&&)> done) {
  auto wish = placement::read_wish(request.command.key);
  if (!wish) return done({.error = std::move(wish.error())});
  if (wishes_.size() >= kWishesMax)
    return done({.error = {ErrorCode::kOverloaded,
                           "too many changes of partitions are under way; try again later"}});
  // The obstacle is told before the request's own deadline hides it.
  const Duration timeout =
      request.timeout > Duration() ? request.timeout : parts_.options.request_timeout;
  const Time deadline = now() + std::min(timeout, Service::kTimeoutMax) * 3 / 4;
  wishes_.push_back(
      std::make_shared<Wishing>(Wishing{*std::move(wish), deadline, std::move(done)}));
  alarm_.within({});
}

void Placer::stopped() {
  for (const WishPtr& each : std::exchange(wishes_, {}))
    each->done({.error = {each->has_begun ? ErrorCode::kUnknown : ErrorCode::kNotLeader,
                          "the leader of meta has changed meanwhile"}});
}

void Placer::pursue_wishes() {
  std::erase_if(wishes_, [this](const WishPtr& each) {
    const Result<bool> fulfilled = pursue(each);
    if (fulfilled && !*fulfilled && now() < each->deadline) return false;
    if (!fulfilled)
      each->done({.error = fulfilled.error()});
    else if (*fulfilled)
      each->done({.answer = Answer::kDone, .value = std::to_string(each->child.value())});
    else
      each->done({.error = {each->has_begun ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                            each->obstacle.text}});
    return true;
  });
}

Result<bool> Placer::pursue(const WishPtr& wishing) {
  const placement::Wish& wish = wishing->wish;
  if (may_retry(wishing->obstacle.code) == Retry::kNever) return fail(wishing->obstacle);
  if (wish.partition && !map().find(*wish.partition)) {
    if (unrecorded_.contains(*wish.partition)) return false;
    if (wish.kind == WishKind::kMerge && *wish.partition < orders_.next_partition) return true;
    return fail(ErrorCode::kInvalid, "there is no partition " +
                                         std::to_string(wish.partition->value()) +
                                         "; 'kahuna partitions' lists them");
  }
  if (wish.partition == kMetaPartition)
    return fail(ErrorCode::kInvalid,
                "partition 0 is meta, which the cluster places itself and never splits or merges");
  // The record keeps all nodes reporting, also after their restarts (placing.h).
  if (!orders_.is_stored()) {
    ledger_.write(orders_);
    return false;
  }
  switch (wish.kind) {
    case WishKind::kSplit:
    case WishKind::kHalve: return pursue_split(wishing);
    case WishKind::kMove: return pursue_move(wishing);
    case WishKind::kDrain:
    case WishKind::kUndrain: return pursue_drain(*wishing);
    case WishKind::kReplicas:
    case WishKind::kInherit: return pursue_factor(*wishing);
    case WishKind::kKeep: return pursue_pin(wishing, Pin::kLeader);
    case WishKind::kMerge: break;
  }
  if (map()[1].id == wish.partition)
    return fail(ErrorCode::kInvalid,
                "the first partition has no left neighbour; merge the next one into it");
  merge(*wish.partition, kByHand, wishing);
  return false;
}

Result<bool> Placer::pursue_split(const WishPtr& wishing) {
  placement::Wish& wish = wishing->wish;
  std::string at;
  if (wish.kind == WishKind::kSplit) {
    RETURN_IF_ERROR(check_split_key(wish.key));
    at = partition::boundary_before(wish.key);
  }
  const partition::Descriptor& owner =
      wish.partition ? *map().find(*wish.partition) : map().owner_of(at);
  if (wish.number == 0) wish.number = owner.generation;
  if (wish.partition && owner.generation != wish.number) {
    if (owner.end.empty() || map().owner_of(owner.end).generation <= wish.number)
      return fail(ErrorCode::kInvalid,
                  "the partition has changed meanwhile; look at 'kahuna partitions' and ask again");
    at = owner.end;
  }
  if (!at.empty() && map().owner_of(at).start == at) {
    wishing->child = map().owner_of(at).id;
    return true;
  }
  if (find_ready(owner.id) && census_.room() == 0)
    return fail(ErrorCode::kInvalid, "a cluster has at most " + std::to_string(kPartitionsMax) +
                                         " partitions; merge some first");
  split(owner.id, {.at = std::move(at)}, kByHand, wishing);
  return false;
}

Result<NodeId> Placer::voter_named(const std::string& name) const {
  const RosterMember* member = find_member(parts_.peers.roster(), name);
  if (!member)
    return fail(ErrorCode::kInvalid,
                "this cluster has no member '" + name + "'; see 'kahuna members list'");
  if (member->state == MemberState::kVoter) return member->node;
  return fail(ErrorCode::kInvalid,
              "'" + name + "' is a learner, which gets every partition; promote it first");
}

bool Placer::pursue_pin(const WishPtr& wishing, Pin pin) {
  if (wishing->is_pinned) return true;
  Orders next = orders_;
  next.pin(*wishing->wish.partition, pin, parts_.host.clock->wall(), policy_.pace * kPinPaces);
  ledger_.write(next, [wishing] { wishing->is_pinned = true; });
  return false;
}

Result<bool> Placer::pursue_move(const WishPtr& wishing) {
  MapRecord record = *parts_.map.record(*wishing->wish.partition);
  placement::Nodes nodes;
  std::string names;
  for (const std::string& name : wishing->wish.names) {
    ASSIGN_OR_RETURN(const NodeId node, voter_named(name));
    if (placement::has(nodes, node))
      return fail(ErrorCode::kInvalid, "'" + name + "' is named twice");
    if (orders_.drained.contains(node))
      return fail(ErrorCode::kInvalid, "'" + name + "' is drained; 'kahuna drain " + name +
                                           " --undo' lets it hold replicas");
    if (!census_.is_up(node) && !record.replicas.empty() && !placement::has(record.replicas, node))
      return fail(ErrorCode::kUnavailable, "'" + name + "' is down, and cannot take a replica");
    nodes.push_back(node);
    names += (names.empty() ? "" : ",") + name;
  }
  std::ranges::sort(nodes);
  if (!pursue_pin(wishing, Pin::kReplicas)) return false;
  if (orders_.factor_of(record) != nodes.size())
    record.factor = orders_.factor == nodes.size() ? -1 : int(nodes.size());
  else if (record.replicas == nodes)
    return true;
  record.replicas = std::move(nodes);
  record.reason = "placed on " + names + ": " + kByHand;
  wishing->has_begun = true;
  write(record);
  return false;
}

Result<> Placer::may_drain(const std::string& name) const {
  size_t needed = 0, others = 0;
  for (const partition::Descriptor& each : map()) {
    const size_t factor = orders_.factor_of(*parts_.map.record(each.id));
    needed = std::max(needed, factor == 0 ? placement::kDrainFloor : factor);
  }
  for (const RosterMember& each : parts_.peers.roster().members)
    others += each.state == MemberState::kVoter && each.name != name &&
              !orders_.drained.contains(each.node);
  if (others >= needed) return {};
  return fail(ErrorCode::kInvalid,
              "partitions need " + std::to_string(needed) + " members, and " +
                  std::to_string(others) + " would be left without '" + name +
                  "'; add a node first, or lower the factor with 'kahuna partitions replicas'");
}

Result<bool> Placer::pursue_drain(Wishing& wishing) {
  const std::string& name = wishing.wish.names.front();
  const bool drains = wishing.wish.kind == WishKind::kDrain;
  ASSIGN_OR_RETURN(const NodeId node, voter_named(name));
  if (orders_.drained.contains(node) == drains) return true;
  Orders next = orders_;
  std::erase_if(next.drained,
                [&](NodeId each) { return each == node || !parts_.peers.member(each); });
  if (drains) {
    RETURN_IF_ERROR(may_drain(name));
    next.drained.insert(node);
  }
  wishing.has_begun = true;
  ledger_.write(next, [this, name, drains] {
    tell(name + (drains ? " is being drained" : " takes replicas again"));
  });
  return false;
}

bool Placer::pursue_factor(Wishing& wishing) {
  const placement::Wish& wish = wishing.wish;
  wishing.has_begun = true;
  if (!wish.partition) {
    if (orders_.factor == wish.number) return true;
    Orders next = orders_;
    next.factor = wish.number;
    ledger_.write(next, [this, factor = wish.number] {
      tell("the replication factor is now " + factor_text(factor));
    });
    return false;
  }
  MapRecord record = *parts_.map.record(*wish.partition);
  const int factor = wish.kind == WishKind::kInherit ? -1 : int(wish.number);
  if (std::exchange(record.factor, factor) == factor) return true;
  record.reason = "replication factor " + factor_text(orders_.factor_of(record)) + ": " + kByHand;
  write(record);
  return false;
}

}  // namespace kahuna::node
