// Admin commands (kahuna/placement/admin_command.h). Each reconciliation compares them with meta, and takes the next step.
#include "kahuna/node/balancer/placer.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::node {
namespace {

using AdminKind = placement::AdminCommand::Kind;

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

void Placer::accept_command(const Request& request, Callback<void(Response&&)> done) {
  auto command = placement::parse_admin_command(request.argument());
  if (!command) return done({.error = std::move(command.error())});
  if (commands_.size() >= kCommandsMax)
    return done({.error = {ErrorCode::kOverloaded,
                           "too many changes of partitions are under way; try again later"}});
  // Report the blocker before the request's own timeout hides it.
  const Time deadline = request.deadline.end_of_wait();
  commands_.push_back(std::make_shared<PendingCommand>(
      PendingCommand{*std::move(command), deadline, std::move(done)}));
  alarm_.within({});
}

void Placer::stopped() {
  for (const PendingPtr& each : std::exchange(commands_, {}))
    each->done({.error = {each->has_begun ? ErrorCode::kUnknown : ErrorCode::kNotLeader,
                          "the leader of meta has changed meanwhile"}});
}

void Placer::advance_commands() {
  std::erase_if(commands_, [this](const PendingPtr& each) {
    const Result<bool> fulfilled = advance(each);
    if (fulfilled && !*fulfilled && now() < each->deadline) return false;
    if (!fulfilled)
      each->done({.error = fulfilled.error()});
    else if (*fulfilled)
      each->done({.answer = Answer::kDone, .value = std::to_string(each->child.value())});
    else
      each->done({.error = {each->has_begun ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                            each->blocker.text}});
    return true;
  });
}

Result<bool> Placer::advance(const PendingPtr& pending) {
  const placement::AdminCommand& command = pending->command;
  if (may_retry(pending->blocker.code) == Retry::kNever) return fail(pending->blocker);
  if (command.partition && !map().find(*command.partition)) {
    if (unrecorded_.contains(*command.partition)) return false;
    if (command.kind == AdminKind::kMerge && *command.partition < orders_.next_partition)
      return true;
    return fail(ErrorCode::kInvalid, "there is no partition " +
                                         std::to_string(command.partition->value()) +
                                         "; 'kahuna partitions' lists them");
  }
  if (command.partition == kMetaPartition && command.kind != AdminKind::kKeep)
    return fail(ErrorCode::kInvalid,
                "partition 0 is meta, which the cluster places itself and never splits or merges");
  // The record keeps all nodes reporting, also after their restarts (placing.h).
  if (!orders_.is_stored()) {
    ledger_.write(orders_);
    return false;
  }
  switch (command.kind) {
    case AdminKind::kSplit:
    case AdminKind::kHalve: return advance_split(pending);
    case AdminKind::kMove: return advance_move(pending);
    case AdminKind::kDrain:
    case AdminKind::kUndrain: return advance_drain(*pending);
    case AdminKind::kReplicas:
    case AdminKind::kInherit: return advance_factor(*pending);
    case AdminKind::kKeep: return advance_pin(pending, Pin::kLeader);
    case AdminKind::kTogether:
    case AdminKind::kSpread: return advance_leaders(*pending);
    case AdminKind::kMerge: break;
  }
  if (map()[1].id == command.partition)
    return fail(ErrorCode::kInvalid,
                "the first partition has no left neighbour; merge the next one into it");
  merge(*command.partition, kByHand, pending);
  return false;
}

Result<bool> Placer::advance_split(const PendingPtr& pending) {
  placement::AdminCommand& command = pending->command;
  std::string at;
  if (command.kind == AdminKind::kSplit) {
    RETURN_IF_ERROR(check_split_key(command.key));
    at = partition::boundary_before(command.key);
  }
  const partition::Descriptor& owner =
      command.partition ? *map().find(*command.partition) : map().owner_of(at);
  if (command.number == 0) command.number = owner.generation;
  if (command.partition && owner.generation != command.number) {
    if (owner.end.empty() || map().owner_of(owner.end).generation <= command.number)
      return fail(ErrorCode::kInvalid,
                  "the partition has changed meanwhile; look at 'kahuna partitions' and try again");
    at = owner.end;
  }
  if (!at.empty() && map().owner_of(at).start == at) {
    pending->child = map().owner_of(at).id;
    return true;
  }
  if (find_ready(owner.id) && census_.room() == 0)
    return fail(ErrorCode::kInvalid, "a cluster has at most " + std::to_string(kPartitionsMax) +
                                         " partitions; merge some first");
  split(owner.id, {.at = std::move(at)}, kByHand, pending);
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

bool Placer::advance_pin(const PendingPtr& pending, Pin pin) {
  if (pending->is_pinned) return true;
  Orders next = orders_;
  next.pin(*pending->command.partition, pin, parts_.service.agreed_clock().wall(),
           policy_.pace * kPinPaces);
  ledger_.write(next, [pending] { pending->is_pinned = true; });
  return false;
}

Result<bool> Placer::advance_move(const PendingPtr& pending) {
  MapRecord record = *parts_.map.record(*pending->command.partition);
  placement::Nodes nodes;
  std::string names;
  for (const std::string& name : pending->command.names) {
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
  if (!advance_pin(pending, Pin::kReplicas)) return false;
  if (orders_.factor_of(record) != nodes.size())
    record.factor = orders_.factor == nodes.size() ? -1 : int(nodes.size());
  else if (record.replicas == nodes)
    return true;
  record.replicas = std::move(nodes);
  record.reason = "placed on " + names + ": " + kByHand;
  pending->has_begun = true;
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

Result<bool> Placer::advance_drain(PendingCommand& pending) {
  const std::string& name = pending.command.names.front();
  const bool drains = pending.command.kind == AdminKind::kDrain;
  ASSIGN_OR_RETURN(const NodeId node, voter_named(name));
  if (orders_.drained.contains(node) == drains) return true;
  Orders next = orders_;
  std::erase_if(next.drained,
                [&](NodeId each) { return each == node || !parts_.peers.members().member(each); });
  if (drains) {
    RETURN_IF_ERROR(may_drain(name));
    next.drained.insert(node);
  }
  pending.has_begun = true;
  ledger_.write(next, [this, name, drains] {
    log(name + (drains ? " is being drained" : " takes replicas again"));
  });
  return false;
}

bool Placer::advance_factor(PendingCommand& pending) {
  const placement::AdminCommand& command = pending.command;
  pending.has_begun = true;
  if (!command.partition) {
    if (orders_.factor == command.number) return true;
    Orders next = orders_;
    next.factor = command.number;
    ledger_.write(next, [this, factor = command.number] {
      log("the replication factor is now " + factor_text(factor));
    });
    return false;
  }
  MapRecord record = *parts_.map.record(*command.partition);
  const int factor = command.kind == AdminKind::kInherit ? -1 : int(command.number);
  if (std::exchange(record.factor, factor) == factor) return true;
  record.reason = "replication factor " + factor_text(orders_.factor_of(record)) + ": " + kByHand;
  write(record);
  return false;
}

}  // namespace kahuna::node
