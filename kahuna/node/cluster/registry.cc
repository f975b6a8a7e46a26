#include "kahuna/node/cluster/registry.h"

#include <algorithm>
#include <charconv>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr const char* kFoundingKey = "__kahuna:founding";
constexpr const char* kLevelKey = "__kahuna:level";

std::string boot_key(NodeId node) {
  return "__kahuna:boot/" + std::to_string(node.value());
}

std::string encode_boot(Boot boot) {
  return std::to_string(boot.number) + " " + std::to_string(boot.nonce);
}

std::optional<Boot> decode_boot(std::string_view text) {
  Boot boot;
  const char* end = text.data() + text.size();
  auto number = std::from_chars(text.data(), end, boot.number);
  if (number.ec != std::errc() || number.ptr == end || *number.ptr != ' ') return std::nullopt;
  auto nonce = std::from_chars(number.ptr + 1, end, boot.nonce);
  if (nonce.ec != std::errc() || nonce.ptr != end) return std::nullopt;
  return boot;
}

}  // namespace

void Registry::open(NodeId self, Boots boots, std::string founding, SemanticLevel founded,
                    SemanticLevel known) {
  founding_ = std::move(founding);
  founded_ = std::max(founded, kFirstSemanticLevel);
  ids_.emplace(host_, "registry");
  heard(self, std::move(boots), known);
}

void Registry::heard(NodeId node, Boots boots, SemanticLevel level) {
  if (std::exchange(known_[node], level) < level) update();
  Boots& known = heard_[node];
  if (!known.empty() && boots.back().number <= known.back().number) return;
  known = std::move(boots);
  update();
}

Result<> Registry::judge(NodeId node, const std::string& name, const Boots& boots) const {
  auto met = heard_.find(node);
  auto known = recorded(node);
  if (!known)
    return fail(ErrorCode::kUnavailable,
                "what is on record of node '" + name + "' cannot be read: " + known.error().text);
  const bool stale = (met != heard_.end() && !can_have_been(boots, met->second.back())) ||
                     (*known && !can_have_been(boots, **known)) || contradicts_log(node, boots);
  if (!stale || MUTANT(earlier_boot_accepted)) return {};
  SOMETIMES(earlier_boot_refused);
  return fail(
      ErrorCode::kRolledBack,
      "node '" + name +
          "' does not know of the boot in which the cluster has last met it: its data directory "
          "was rolled back or copied; start it on an empty directory, as a new node");
}

bool Registry::contradicts_log(NodeId node, const Boots& boots) const {
  if (MUTANT(unapplied_boots_unknown)) return false;
  const std::string key = boot_key(node);
  bool contradicted = false;
  meta_.visit_unapplied([&](const raft::Entry& entry) {
    if (entry.kind != raft::EntryKind::kCommand) return;
    auto command = partition::decode(entry.payload.view());
    if (!command || command->key != key) return;
    auto boot = decode_boot(command->value);
    contradicted |= boot && !can_have_been(boots, *boot);
  });
  if (contradicted) SOMETIMES(unapplied_boot_contradicts);
  return contradicted;
}

Result<std::optional<Boot>> Registry::recorded(NodeId node) const {
  ASSIGN_OR_RETURN(std::optional<partition::Record> record, meta_.read(boot_key(node)));
  return record ? decode_boot(record->value) : std::nullopt;
}

SemanticLevel Registry::level() const {
  auto record = meta_.read(kLevelKey);
  SemanticLevel level = founded_;
  if (!record || !*record) return level;
  const std::string& text = (*record)->value;
  uint64_t number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc())
    level = std::max(level, SemanticLevel(number));
  return level;
}

Result<std::optional<partition::Command>> Registry::missing_level() {
  const SemanticLevel next = level().next();
  const std::vector<NodeId> members = hooks_.members();
  const bool all_know = std::all_of(members.begin(), members.end(), [&](NodeId node) {
    auto known = known_.find(node);
    return known != known_.end() && known->second >= next;
  });
  if (members.empty() || (!all_know && !MUTANT(level_rises_for_some))) return std::nullopt;
  ASSIGN_OR_RETURN(std::optional<partition::Record> record, meta_.read(kLevelKey));
  SOMETIMES(level_rises);
  partition::Command command;
  command.key = kLevelKey;
  command.value = std::to_string(next.value());
  command.conditions.if_revision = record ? record->revision : Revision();
  command.level = next;
  return command;
}

// The first thing that meta does not say yet.
Result<std::optional<partition::Command>> Registry::missing() {
  ASSIGN_OR_RETURN(std::optional<partition::Record> founding, meta_.read(kFoundingKey));
  if (!founding) {
    partition::Command command;
    command.key = kFoundingKey;
    command.value = founding_;
    command.conditions.if_absent = true;
    return command;
  }
  for (const auto& [node, boots] : heard_) {
    ASSIGN_OR_RETURN(std::optional<partition::Command> command, missing_boot(node, boots));
    if (command) return command;
  }
  ASSIGN_OR_RETURN(std::optional<partition::Command> moved, hooks_.record_moved());
  if (moved) return moved;
  return missing_level();
}

// Who was met while this node's meta was behind may be known to be rolled back by now.
Result<std::optional<partition::Command>> Registry::missing_boot(NodeId node, const Boots& boots) {
  const Boot boot = boots.back();
  ASSIGN_OR_RETURN(std::optional<partition::Record> record, meta_.read(boot_key(node)));
  std::optional<Boot> known = record ? decode_boot(record->value) : std::nullopt;
  if (known && (known->number >= boot.number || !can_have_been(boots, *known))) return std::nullopt;
  partition::Command command;
  command.key = boot_key(node);
  command.value = encode_boot(boot);
  command.conditions.if_revision = record ? record->revision : Revision();
  return command;
}

void Registry::update() {
  if (proposing_ || !ids_ || !meta_.leads()) return;
  auto found = missing();
  if (!found) return try_again();
  if (!*found) return;
  partition::Command& command = **found;
  command.kind = partition::CommandKind::kSet;
  command.operation = ids_->next(std::max(meta_.watermark(), heard_stamp_));
  proposing_ = true;
  if (meta_.propose(std::move(command), [this](auto reply) { proposal_done(reply); })) return;
  proposing_ = false;
  try_again();
}

void Registry::try_again() {
  if (!timer_.is_pending()) timer_.start_after(kRetry, [this] { update(); });
}

void Registry::proposal_done(const Result<partition::Reply>& reply) {
  proposing_ = false;
  if (reply) {
    if (reply->outcome == partition::Outcome::kTooOld) SOMETIMES(registry_record_too_old);
    heard_stamp_ = std::max(heard_stamp_, reply->stamp);
    // The same command would be refused again, and fill the log.
    if (reply->outcome == partition::Outcome::kRefused) return try_again();
  }
  update();
}

}  // namespace kahuna::node
