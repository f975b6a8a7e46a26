#include "kahuna/node/replica/snapshot_installer.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/replica/applier.h"
#include "kahuna/node/replica/state/load_meter.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/partition/indexes/names.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Whether the part's rows are puts into the partition's ranges, ascending from behind `after`. Then
// the last of them is in `last`.
bool read_rows(const SnapshotPart& part, const partition::Descriptor& descriptor,
               std::string_view after, std::string& last) {
  const std::vector<engine::RowRange> ranges = partition::rows_of(descriptor);
  last = after;
  bool good = true;
  bool whole = engine::WriteBatch::for_each_in(
      part.rows, [&](const engine::WriteBatch::Operation& operation) {
        const bool inside =
            std::any_of(ranges.begin(), ranges.end(), [&](const engine::RowRange& range) {
              return operation.row >= range.first && operation.row < range.second;
            });
        good = good && operation.kind == engine::WriteBatch::kPut && inside && operation.row > last;
        last = operation.row;
      });
  return good && whole;
}

}  // namespace

Result<> SnapshotInstaller::recover_install(const partition::Descriptor& descriptor,
                                            std::optional<Install>& install) {
  std::string value;
  ASSIGN_OR_RETURN(bool found, engine_.get(partition::make_install_row(descriptor.id), value));
  if (!found) return {};
  auto row = partition::read_install_value(value);
  if (!row)
    return fail(ErrorCode::kDamaged,
                "partition " + std::to_string(descriptor.id.value()) + ": malformed install row");
  SOMETIMES(snapshot_install_was_cut_short);
  install.emplace();
  install->stream = row->stream;
  install->position = row->position;
  install->written = install->accepted = row->parts;
  install->written_row = install->accepted_row = row->last_row;
  install->begins = row->parts == 0;
  install->descriptor = descriptor;
  install->vacates = row->vacant;
  return {};
}

void SnapshotInstaller::answer(Group& group, const SnapshotPart& part, SnapshotAnswer answer,
                               uint64_t parts, const std::string& row, raft::LogPosition position) {
  hooks_.send(SnapshotReply{group.id, group.replica.status().self, part.from, part.stream, answer,
                            parts, row, position});
  groups_.schedule();  // ends the turn's messages
}

void SnapshotInstaller::receive(Group& group, SnapshotPart part) {
  if (part.to != group.replica.status().self) return;
  if (checksum_of(part) != part.checksum) {
    SOMETIMES(snapshot_part_was_damaged);
    return;  // as if lost
  }
  if (part.stream == 0 || part.position.term < Term(1)) return;
  raft::Offer offer =
      group.replica.snapshot_offered(host_.clock->now(), part.from, part.term, part.position);
  groups_.touch(group);
  if (offer == raft::Offer::kStale) {
    SOMETIMES(snapshot_refused_as_stale);
    return answer(group, part, SnapshotAnswer::kStale, 0, {});
  }
  if (offer == raft::Offer::kHave) return answer(group, part, SnapshotAnswer::kHave, 0, {});
  std::optional<Install>& install = own(group);
  if (!install || install->stream != part.stream || install->position != part.position) {
    // A complete snapshot, a removal or a split finishes first.
    if ((install && (install->last || install->vacates)) ||
        RangeClaims::has_unfinished_split(group))
      return answer(group, part, SnapshotAnswer::kBusy, 0, {});
    // An older snapshot does not replace a newer one, whose rows may stay visible (E7 of engine.h).
    // A new leader's applied state may be older for a moment.
    if (install && part.position.index < install->position.index) {
      SOMETIMES(snapshot_refused_as_older);
      return answer(group, part, SnapshotAnswer::kBusy, 0, {}, install->position);
    }
    if (part.number != 0) return answer(group, part, SnapshotAnswer::kResend, 0, {});
    if (!begin_install(group, part)) {
      SOMETIMES(snapshot_refused_for_others);
      return answer(group, part, SnapshotAnswer::kBusy, 0, {});
    }
  }
  install->from = part.from;
  install->last_part_at = host_.clock->now();
  if (install->last || part.number < install->accepted)
    return answer(group, part, SnapshotAnswer::kParts, install->written, install->written_row);
  const bool gap = part.number > install->accepted;
  const bool made_again = part.number == install->accepted && part.after != install->accepted_row;
  if (made_again) SOMETIMES(snapshot_part_follows_another_row);
  if (gap || made_again)
    return answer(group, part, SnapshotAnswer::kResend, install->accepted, install->accepted_row);
  accept_part(group, std::move(part));
}

// False: too many installs are in progress, or another replica owns a part of the range.
bool SnapshotInstaller::begin_install(Group& group, const SnapshotPart& part) {
  const Time now = host_.clock->now();
  const Duration timeout = options_.raft.election_timeout_max * kSnapshotPatience;
  auto busy = std::count_if(groups_.begin(), groups_.end(), [&](const auto& other) {
    return other.get() != &group && other->install && other->install->from &&
           now - other->install->last_part_at < timeout;
  });
  if (size_t(busy) >= kSnapshotStreamsMax) return false;
  const partition::Descriptor& known = group.claim ? *group.claim : group.state.descriptor();
  auto descriptor = partition::decode_descriptor(part.descriptor);
  if (part.descriptor.empty() && known.generation == 1) descriptor = known;
  if (!descriptor || descriptor->id != group.id || !claims_.claim(group, *descriptor)) return false;
  groups_.publish(RangeChanged{*descriptor});
  if (group.install) {
    SOMETIMES(snapshot_install_restarts);
  } else {
    SOMETIMES(snapshot_install_begins);
    discard(group);
  }
  std::string names_removed_to = group.install ? std::move(own(group)->names_removed_to) : "";
  own(group).emplace();
  own(group)->names_removed_to = std::move(names_removed_to);
  own(group)->stream = part.stream;
  own(group)->position = part.position;
  own(group)->descriptor = *std::move(descriptor);
  reads_.release_reads(group);
  return true;
}

void SnapshotInstaller::discard(Group& group) {
  group.replica.discard_state(host_.clock->now());
  Applier::discard(group);
  saver_.forget_unsaved(group);
}

void SnapshotInstaller::accept_part(Group& group, SnapshotPart part) {
  Install& install = *own(group);
  std::string last_row;
  if (!read_rows(part, install.descriptor, install.accepted_row, last_row))
    return;  // its sender is at fault
  install.waiting.push_back(std::move(part.rows));
  install.accepted = part.number + 1;
  install.accepted_row = std::move(last_row);
  install.last = part.last;
  save_soon(group);
  saver_.consider_save();
  if (FAULT_POINT(snapshot_part_is_flushed)) saver_.start_flush();
}

void SnapshotInstaller::begin_reseed(Group& group) {
  discard(group);
  own(group).emplace();
  reads_.release_reads(group);
  save_soon(group);
}

void SnapshotInstaller::begin_without_state(Group& group, std::optional<Install> recovered) {
  if (!recovered && group.claim) save_soon(group);
  own(group) = std::move(recovered).value_or(Install());
}

void SnapshotInstaller::begin_vacancy(Group& group) {
  Install vacancy{.position = group.install ? group.install->position : group.state.applied(),
                  .vacates = true};
  vacancy.had_state = !group.install && vacancy.position.index;
  if (!group.install) discard(group);
  own(group) = std::move(vacancy);
  reads_.release_reads(group);
  save_soon(group);
}

void SnapshotInstaller::end_vacancy(Group& group) {
  group.state = partition::StateMachine::make_empty(engine_, *group.claim);
  claims_.release(group);
  own(group)->vacates = false;
  LoadMeter::forget_keys(group);
  saver_.flush_soon();
}

void SnapshotInstaller::collect_installs(engine::WriteBatch& batch) {
  for (Group* group : std::exchange(installs_due_, {})) {
    Install& install = *own(*group);
    if (install.vacates) {
      if (!collect_vacancy(*group, batch)) save_soon(*group);
      continue;
    }
    if (install.begins && !install.waiting.empty() && !collect_name_removals(*group, batch)) {
      save_soon(*group);
      continue;
    }
    const std::string row = partition::make_install_row(group->id);
    std::vector<std::string> parts;
    parts.swap(install.waiting);
    if (!parts.empty() && std::exchange(install.begins, false)) {
      partition::remove_state(*group->claim, batch);
      // After a crash, the descriptor row restores the claim.
      if (install.descriptor.generation > 1) partition::put_descriptor(install.descriptor, batch);
    }
    for (const std::string& rows : parts)
      engine::WriteBatch::for_each_in(rows, [&](const engine::WriteBatch::Operation& operation) {
        batch.put(operation.row, operation.value);
      });
    if (install.last) {
      batch.remove(row);
      batch.set_applied({group->id, install.position});
    } else {
      std::string value;
      partition::make_install_value(
          {install.stream, install.position, install.accepted, install.accepted_row}, value);
      batch.put(row, value);
    }
    installs_saving_.push_back(
        {group, install.stream, install.accepted, install.accepted_row, install.last});
  }
}

// False: another step follows. After an error some names stay, which is harmless.
bool SnapshotInstaller::collect_name_removals(Group& group, engine::WriteBatch& batch) {
  return !partition::remove_shared_names(engine_, *group.claim, own(group)->names_removed_to, batch)
              .value_or(false);
}

bool SnapshotInstaller::collect_vacancy(Group& group, engine::WriteBatch& batch) {
  const Install& install = *group.install;
  if (!collect_name_removals(group, batch)) return false;
  partition::remove_state(*group.claim, batch);
  partition::put_descriptor(*group.claim, batch);
  std::string value;
  partition::make_install_value({.position = install.position, .vacant = true}, value);
  batch.put(partition::make_install_row(group.id), value);
  // Once this mark is flushed, the journal releases the log before it.
  if (install.had_state) batch.set_applied({group.id, install.position});
  installs_saving_.push_back({.group = &group, .vacates = true});
  return true;
}

void SnapshotInstaller::installs_saved() {
  std::vector<InstallSaving> saved;
  saved.swap(installs_saving_);
  for (InstallSaving& each : saved) {
    std::optional<Install>& install = own(*each.group);
    if (each.vacates) end_vacancy(*each.group);
    if (each.vacates || !install || install->stream != each.stream) continue;
    if (each.parts > 0) claims_.narrow(*each.group, install->descriptor);
    install->written = each.parts;
    install->written_row = std::move(each.row);
    install->whole = each.whole;
    if (install->whole) saver_.start_flush();
    if (!install->from) continue;
    hooks_.send(SnapshotReply{each.group->id, each.group->replica.status().self, install->from,
                              install->stream, SnapshotAnswer::kParts, install->written,
                              install->written_row});
    groups_.schedule();
  }
}

bool SnapshotInstaller::is_flushed(const Group& group) const {
  if (!group.install || !group.install->whole) return false;
  const auto mark = engine_.flushed().find(group.id);
  return mark != engine_.flushed().end() && mark->second == group.install->position;
}

void SnapshotInstaller::acknowledge(const Group& group, const Install& ended) {
  SOMETIMES(snapshot_installed);
  if (ended.from)
    hooks_.send(SnapshotReply{group.id, group.replica.status().self, ended.from, ended.stream,
                              SnapshotAnswer::kHave});
}

void SnapshotInstaller::end(Group& group, partition::StateMachine state, Index applied) {
  own(group).reset();
  group.state = std::move(state);
  Applier::restart(group, applied);
}

}  // namespace kahuna::node
