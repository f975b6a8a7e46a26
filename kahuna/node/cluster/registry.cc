#include "kahuna/node/cluster/registry.h"

#include <algorithm>
#include <charconv>

#include "kahuna/node/cluster/progress_keeper.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr const char* kFoundingKey = "__kahuna:founding";
constexpr std::string_view kHeldWord = " held", kReleasedWord = " released ";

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
  founded_ = founded;
  own_level_ = known;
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
                "the boot record of node '" + name + "' cannot be read: " + known.error().text);
  const bool stale = (*known && !can_have_been(boots, **known)) || contradicts_log(node, boots);
  const bool has_rival = met != heard_.end() && !can_have_been(boots, met->second.back());
  if (!stale && !has_rival) return {};
  SOMETIMES(earlier_boot_refused);
  if (stale) return fail(earlier_copy(name));
  // Either of the two may be the copy, so this refusal stops no node.
  return fail(ErrorCode::kUnavailable, "another boot of node '" + name +
                                           "' was seen; one of the two runs on an earlier copy");
}

bool Registry::has_recorded_met(NodeId node) const {
  const auto known = recorded(node);
  return known && *known && (*known)->nonce == met(node).nonce;
}

bool Registry::met_contradicts_record(NodeId node) const {
  const auto met = heard_.find(node);
  if (met == heard_.end()) return false;
  const auto known = recorded(node);
  // A record with a higher number may be of a later boot of the same directory.
  return known && *known && (*known)->number <= met->second.back().number &&
         !can_have_been(met->second, **known);
}

bool Registry::contradicts_log(NodeId node, const Boots& boots) const {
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

partition::Command Registry::LevelRecord::command() const {
  partition::Command command;
  command.kind = partition::CommandKind::kSet;
  command.key = kLevelKey;
  command.value = std::to_string(level.value());
  if (is_held)
    command.value += kHeldWord;
  else if (released > level)
    command.value.append(kReleasedWord).append(std::to_string(released.value()));
  command.conditions.if_revision = revision;
  return command;
}

Result<Registry::LevelRecord> Registry::level_record() const {
  ASSIGN_OR_RETURN(const std::optional<partition::Record> stored, meta_.read(kLevelKey));
  const std::string text = stored ? stored->value : "";
  const auto level_at = [&](size_t at) {
    uint64_t number = 0;
    std::from_chars(text.data() + at, text.data() + text.size(), number);
    return SemanticLevel(number);
  };
  const SemanticLevel recorded = std::max(founded_, level_at(0));
  return LevelRecord{
      .level = std::max(recorded, kOldestLiveLevel),
      .released = text.contains(kReleasedWord) ? level_at(text.rfind(' ') + 1) : SemanticLevel(),
      .is_held = text.ends_with(kHeldWord),
      .is_raised = recorded < kOldestLiveLevel,
      .revision = stored ? stored->revision : Revision()};
}

SemanticLevel Registry::level() const {
  const auto record = level_record();
  return record ? record->level : std::max(founded_, kOldestLiveLevel);
}

bool Registry::has_recorded_floor() const {
  if (!ids_) return false;
  const auto record = level_record();
  return record && !record->is_raised;
}

void Registry::set_wants_hold(NodeId node, bool wants) {
  if (wants)
    want_hold_.insert(node);
  else
    want_hold_.erase(node);
}

bool Registry::is_hold_wanted(const LevelRecord& record) const {
  return !want_hold_.empty() && record.level >= record.released && record.level < own_level_;
}

bool Registry::is_held() const {
  const auto record = level_record();
  return record && (record->is_held || is_hold_wanted(*record));
}

Result<std::optional<partition::Command>> Registry::change_hold(std::string_view what) const {
  if (what != "hold" && what != "release")
    return fail(ErrorCode::kInvalid, "the level can be held or released");
  if (!meta_.leads() || !meta_.state())
    return fail(ErrorCode::kNotLeader, "this node does not lead the meta partition");
  ASSIGN_OR_RETURN(LevelRecord record, level_record());
  const bool holds = what == "hold";
  if (holds == record.is_held && (holds || std::max(record.level, record.released) >= own_level_))
    return std::nullopt;
  record.is_held = holds;
  record.released = own_level_;
  return record.command();
}

Result<std::optional<partition::Command>> Registry::missing_level() {
  ASSIGN_OR_RETURN(LevelRecord record, level_record());
  if (record.is_raised) {
    SOMETIMES(level_rises_to_the_floor);
    return record.command();
  }
  if (record.is_held) return std::nullopt;
  if (is_hold_wanted(record)) {
    SOMETIMES(level_is_held);
    record.is_held = true;
    return record.command();
  }
  const SemanticLevel next = record.level.next();
  const std::vector<NodeId> members = hooks_.members();
  const bool all_know = std::all_of(members.begin(), members.end(), [&](NodeId node) {
    auto known = known_.find(node);
    return known != known_.end() && known->second >= next;
  });
  if (members.empty() || !all_know) return std::nullopt;
  SOMETIMES(level_rises);
  record.level = next;
  partition::Command command = record.command();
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
