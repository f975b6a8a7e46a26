#include "sim/cluster/injectors/disk_faults.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/cluster/progress_file.h"
#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

node::BootCounters counters_in(const DiskImage& image) {
  const auto file = image.entries.find(node::ProgressFile::kName);
  if (file == image.entries.end()) return {};
  return node::ProgressFile::parse(file->second.second).counters;
}

}  // namespace

bool DiskFaults::may_harm() {
  if (members_.changed() || options_.repartitions.thin) return false;
  bool has_risen = harmed_ || !options_.upgrades;
  for (size_t node = 0; node < nodes_.size() && !has_risen; ++node) {
    const partition::StateMachine* meta = nodes_.state(node, node::kMetaPartition);
    has_risen = meta && meta->level() == kCurrentSemanticLevel;
  }
  if (!has_risen) return false;
  harmed_ = true;
  return true;
}

bool DiskFaults::may_damage() {
  if ((rolled_back_ && atlas_.mode() == FaultAtlas::Mode::kOff) || !may_harm()) return false;
  damaged_ = true;
  return true;
}

bool DiskFaults::may_roll_back() {
  return !(damaged_ && atlas_.mode() == FaultAtlas::Mode::kOff) && may_harm();
}

void DiskFaults::after_crash(size_t node, uint64_t boot) {
  Slot& slot = slots_[node];
  slot.was_garbled = nodes_.disk(node).counters().pages_garbled > 0;
  if (options_.keep_images && boot != 0 && !slot.image && imaging_.chance(2, 3)) {
    slot.image = nodes_.disk(node).image();
    slot.image_boot = boot;
  }
  if (options_.rots == 0 || nodes_[node].frozen || !may_damage()) return;
  if (atlas_.mode() == FaultAtlas::Mode::kNodes && node + 1 != options_.rots) return;
  uint64_t crash = slot.crashes++;
  if (crash < options_.rots_at || crash - options_.rots_at >= options_.rots_crashes) return;
  for (size_t i = 0; i < options_.rots_engine && atlas_.take(node); ++i) {
    if (!rot_engine(node, random_)) break;
    ++rotten_;
  }
  for (size_t i = 0; i < options_.rots_sectors; ++i)
    if (!damage_journal_of(node, Damage::kAny, random_)) break;
}

std::optional<std::string> DiskFaults::damage_journal_of(size_t node, Damage how,
                                                         RandomStream& dice) {
  // The guarantees do not cover a last write that rots on all replicas that have it.
  JournalDamage damage{
      .how = how,
      .spares_newest = node + 1 != options_.rots &&
                       (atlas_.mode() == FaultAtlas::Mode::kOff || options_.repartitions.on)};
  if (atlas_.mode() == FaultAtlas::Mode::kPlaces)
    damage.may_lose = [&](const auto& ranges) { return atlas_.take_entries(node, ranges); };
  else if (!atlas_.take(node))
    return std::nullopt;
  auto where = damage_journal(nodes_.disk(node), dice, damage);
  if (!where) return std::nullopt;
  // Entries are what a node can always start without.
  if (atlas_.mode() != FaultAtlas::Mode::kPlaces) slots_[node].damaged = true;
  ++rotten_;
  return where;
}

bool DiskFaults::damage(size_t node, FaultKind kind, RandomStream& dice, std::string& text) {
  if (nodes_[node].frozen || !may_damage()) return false;
  if (kind == FaultKind::kMisdirect) return arm_misdirection(node, dice, text);
  const Damage how = kind == FaultKind::kLatent ? Damage::kUnreadable : Damage::kRot;
  // In places only content of entries may be lost, and what cannot be read takes its page with it.
  if (atlas_.mode() == FaultAtlas::Mode::kPlaces && how == Damage::kUnreadable) return false;
  std::optional<std::string> where;
  if (dice.chance(1, 3) && atlas_.take(node)) {
    where = damage_engine(nodes_.disk(node), dice, how);
    slots_[node].engine_damaged |= where.has_value();
  } else {
    where = damage_journal_of(node, how, dice);
  }
  if (!where) return false;
  text += ": " + *where;
  return true;
}

// A journal's write stays in that journal, at a place that is neither written again nor removed
// before the batch that it was of is no longer the last, unless the journal distrusts tears: a last
// write that left no trace passes for torn (journal/format.md).
bool DiskFaults::arm_misdirection(size_t node, RandomStream& dice, std::string& text) {
  if (!nodes_.up(node) || !atlas_.take(node)) return false;
  const uint64_t which = dice.below(6);
  const bool journal = which < 3, engine = which == 3 || which == 4, far = dice.chance(1, 4);
  auto dir = std::make_shared<std::string>();  // of the write
  auto lasting = std::make_shared<std::set<std::string>>();
  auto wanted = [=, this](const std::string& path, ByteView bytes) {
    *dir = path.substr(0, path.rfind('/') + 1);
    if (journal && is_journal_path(path) && !options_.distrust_tears)
      *lasting = lasting_segments(nodes_.disk(node), path, bytes);
    if (is_journal_path(path)) return !engine && (journal || options_.distrust_tears);
    return is_engine_path(path) ? !journal : !journal && !engine;
  };
  auto into = [=, this](const std::string& path, uint64_t offset, ByteView sector) {
    SimDisk& disk = nodes_.disk(node);
    if (path == "lock") return false;
    const bool there =
        journal && !(far && options_.distrust_tears)
            ? (options_.distrust_tears ? path.starts_with(*dir) : lasting->contains(path)) &&
                  is_written_journal_sector(disk, path, offset, sector)
            : far || !engine || is_engine_path(path);
    return there && !(is_journal_path(path) && has_a_write_astray(disk, path, offset));
  };
  text += journal ? ", of its journal" : engine ? ", of its engine" : "";
  nodes_.disk(node).misdirect(RandomStream(world_.seed(), "misdirect", dice.next()), wanted, into,
                              [this, node](const Misdirection& m) {
                                SOMETIMES(sim_write_misdirected);
                                Slot& slot = slots_[node];
                                for (const std::string& path : {m.meant, m.hit})
                                  (is_engine_path(path) ? slot.engine_damaged : slot.damaged) =
                                      true;
                              });
  return true;
}

bool DiskFaults::note_damage(size_t node) {
  slots_[node].damaged = true;
  ++rotten_;
  return true;
}

void DiskFaults::rot_newest(size_t node, RandomStream& dice) {
  if (damage_journal(nodes_.disk(node), dice,
                     {.how = Damage::kRot, .newest = true, .even_without_header = true}))
    note_damage(node);
}

bool DiskFaults::rot_engine(size_t node, RandomStream& dice) {
  const bool is_hit = damage_engine(nodes_.disk(node), dice).has_value();
  slots_[node].engine_damaged |= is_hit;
  return is_hit;
}

bool DiskFaults::damage(size_t node, bool newest) {
  CHECK(!nodes_.up(node));
  // An unreadable page would also take the sectors behind the newest batch, which show that it is the last.
  JournalDamage damage{.newest = newest};
  if (newest) damage.how = Damage::kRot;
  return damage_journal(nodes_.disk(node), random_, damage) && note_damage(node);
}

bool DiskFaults::rot(size_t node) {
  return damage_journal(nodes_.disk(node), random_, {.how = Damage::kRot}) && note_damage(node);
}

bool DiskFaults::lose_entry(size_t node, PartitionId partition, raft::LogPosition entry) {
  constexpr int kTries = 2000;
  const auto is_it = [&](const std::vector<journal::RangeItem>& ranges) {
    return std::any_of(ranges.begin(), ranges.end(), [&](const journal::RangeItem& range) {
      return range.group == partition.value() && range.term == entry.term.value() &&
             range.first <= entry.index.value() && entry.index.value() <= range.last;
    });
  };
  for (int i = 0; i < kTries; ++i)
    if (damage_journal(nodes_.disk(node), random_, {.may_lose = is_it})) return note_damage(node);
  return false;
}

bool DiskFaults::lose_newest(size_t node, uint64_t batches) {
  CHECK(!nodes_.up(node));
  return lose_newest_batch(nodes_.disk(node), random_, batches) && note_damage(node);
}

void DiskFaults::lose_journals(size_t node) {
  CHECK(!nodes_.up(node));
  remove_journals(nodes_.disk(node));
  note_damage(node);
}

bool DiskFaults::damage_engine_of(size_t node, size_t bits) {
  for (size_t i = 0; i < bits; ++i)
    if (!rot_engine(node, random_)) return false;
  return true;
}

// It finds its identity damaged, or an empty directory.
void DiskFaults::damage_founder(size_t node, uint64_t how) {
  Slot& slot = slots_[node];
  if (atlas_.mode() == FaultAtlas::Mode::kPlaces || !claim(node)) return;
  if (how % 2 == 0)
    slot.awaits_wipe = true;
  else
    slot.damaged |= damage_identity(nodes_.disk(node), how / 2);
}

void DiskFaults::reinstall_if_due(size_t node) {
  Slot& slot = slots_[node];
  if (!std::exchange(slot.awaits_wipe, false)) return;
  SOMETIMES(sim_founder_starts_empty);
  slot.was_reinstalled = true;
  slot.damaged = slot.engine_damaged = false;
  nodes_.empty_directory(node);
}

// The disk of a node that has opened a new engine beside its damaged one is full, for a while.
node::OpenEngine DiskFaults::fill_disk_of_a_salvage(size_t node, node::OpenEngine open) {
  return [this, node, open = std::move(open)](Suspend s, Host& host, Fibers& fibers,
                                              const std::string& dir) {
    auto engine = open(s, host, fibers, dir);
    SimDisk& disk = nodes_.disk(node);
    if (!engine || run_.is_calm() || dir != "engine" || !disk.exists("engine.old") ||
        salvages_to_fill_ == 0)
      return engine;
    --salvages_to_fill_;
    disk.set_full(true);
    world_.call_at(world_.now() + Duration::millis(300), [&disk] { disk.set_full(false); });
    return engine;
  };
}

void DiskFaults::wipe(size_t node) {
  CHECK(!nodes_.up(node));
  nodes_.disk(node).wipe();
  slots_[node].lost = slots_[node].forgot = true;
}

void DiskFaults::roll_back(size_t node, const DiskImage& image) {
  CHECK(!nodes_.up(node));
  nodes_.disk(node).restore(image);
  slots_[node].lost = slots_[node].forgot = true;
}

std::optional<uint64_t> DiskFaults::boot_known(size_t node, NodeId of) {
  if (!of || !nodes_.is_ready(node) || slots_[node].forgot) return std::nullopt;
  auto* meta = const_cast<partition::StateMachine*>(nodes_[node].node->state(PartitionId(0)));
  if (!meta) return std::nullopt;
  std::optional<uint64_t> known;
  world_.in_turn(nodes_[node].handle, [&] {
    auto record = meta->get(fmt::format("{}boot/{}", partition::kReservedPrefix, of.value()));
    if (!record || !*record) return;
    const std::string_view text = (*record)->value;
    uint64_t number = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc())
      known = number;
  });
  return known;
}

bool DiskFaults::has_outdated_snapshot(size_t node) {
  Slot& slot = slots_[node];
  if (!nodes_.is_ready(node) || slot.forgot || nodes_.size() < 2) return false;
  if (!slot.snapshot) {
    slot.snapshot = nodes_.disk(node).image();
    return false;
  }
  const node::BootCounters claimed = counters_in(*slot.snapshot);
  for (const size_t other : nodes_.all())
    if (other != node && !members_[other].vacant &&
        !counters_in(nodes_.disk(other).image()).disproves(claimed, nodes_[node].node->id()))
      return false;
  return true;
}

bool DiskFaults::may_forget(size_t node, FaultKind kind, bool has_clones) {
  Slot& slot = slots_[node];
  if (nodes_[node].frozen || slot.forgot || !nodes_[node].node) return false;
  if (!(kind == FaultKind::kRollBack ? may_roll_back() : may_harm())) return false;
  if (kind == FaultKind::kWipe) {
    for (const size_t each : nodes_.all())
      if (!nodes_[each].booted_once && !nodes_.is_ready(each)) return false;
    return atlas_.take_memory(node);
  }
  if (has_clones) return false;  // the node would forget what it knows of them
  if ((!slot.image || imaging_.chance(1, 2)) && has_outdated_snapshot(node)) {
    if (!atlas_.take_memory(node)) return false;
    SOMETIMES(sim_node_returns_with_a_snapshot);
    slot.image = slot.snapshot;
    return true;
  }
  if (!slot.image) return false;
  for (const size_t other : nodes_.all()) {
    if (other == node) continue;
    auto known = boot_known(other, nodes_[node].node->id());
    if (!known || *known <= slot.image_boot) return false;
  }
  return atlas_.take_memory(node);
}

void DiskFaults::forget(size_t node, FaultKind kind) {
  if (kind == FaultKind::kWipe) {
    SOMETIMES(sim_node_was_wiped);
    wipe(node);
  } else {
    SOMETIMES(sim_node_was_rolled_back);
    rolled_back_ = true;
    roll_back(node, *slots_[node].image);
  }
}

// A disk that refuses, or is full at boot, is the world's doing. Damage and foreign directories are
// not, but for damage that the plan made.
void DiskFaults::check_fatal(size_t node, const Error& error) {
  if (slots_[node].forgot) {
    SOMETIMES(sim_node_that_forgot_refuses_to_boot);
    nodes_.set_frozen(node, true);
    return;
  }
  switch (error.code) {
    case ErrorCode::kIo: return;
    case ErrorCode::kRemoved:
      if (slots_[node].was_reinstalled && !members_[node].leaving) return founded_without(node);
      if (!members_[node].leaving) break;
      SOMETIMES(sim_member_has_left);
      return;
    case ErrorCode::kNoSpace:
      if (!nodes_[node].node->booted()) return;  // one that runs waits for room
      break;
    case ErrorCode::kDamaged:
      // An engine found damaged is rebuilt at the next start.
      if (slots_[node].engine_damaged && nodes_[node].node->renews_engine() &&
          nodes_.disk(node).open("engine.damaged", OpenOptions{}))
        return;
      // A single node has no peer that could send it a snapshot.
      if (!slots_[node].damaged &&
          !(slots_[node].engine_damaged &&
            (nodes_.size() == 1 || nodes_.disk(node).open("engine.only", OpenOptions{}))))
        break;
      SOMETIMES(sim_damaged_node_refuses_to_boot);
      // Before a cluster is founded, which takes all founders, the operator does as the message
      // says.
      if (!nodes_.is_founded()) {
        slots_[node].awaits_wipe = true;
        return;
      }
      nodes_.set_frozen(node, true);
      slots_[node].lost = true;
      return;
    case ErrorCode::kWrongCluster:
      if (!slots_[node].was_reinstalled) break;
      return founded_without(node);
    default: break;
  }
  run_.report("fatal", fmt::format("{} stopped: {} ({})", nodes_[node].name, error.text,
                                   name_of(error.code)));
}

// The others have founded the cluster with the directory that the node had before.
void DiskFaults::founded_without(size_t node) {
  SOMETIMES(sim_founded_without_the_new_directory);
  nodes_.set_frozen(node, true);
  slots_[node].lost = true;
}

void DiskFaults::on_damage_report(size_t node, std::string_view text) {
  Slot& slot = slots_[node];
  slot.damage_reports.emplace_back(text);
  if (!text.starts_with("the log:") && !text.starts_with("the store:")) return;
  if (rotten_ == 0 && !slot.damaged && !slot.engine_damaged && !slot.was_garbled)
    run_.report("scrub",
                fmt::format("{} finds damage where there is none: {}", nodes_[node].name, text));
}

}  // namespace kahuna::sim
