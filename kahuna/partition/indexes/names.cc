#include "kahuna/partition/indexes/names.h"

#include <algorithm>
#include <map>
#include <unordered_set>
#include <utility>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/key_counts.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

using engine::RowKind;

constexpr size_t kSpaceStartBytes = 10, kSlotShift = 4;
constexpr uint8_t kSlots = 16;
// A search passes so many rows of a slot that it cannot use, and then ends early.
constexpr size_t kPassedMax = 512;
// Saved changes stay for so much log time, unless there are more than so many times `kept_min`.
constexpr uint64_t kKeptMs = 500;
constexpr size_t kKeptFactor = 16;

// Of a live name; little-endian.
struct NameValue {
  uint64_t epoch = 0, since = 0;
  int64_t revision = -1;
};

uint8_t slot_of(std::string_view position) {
  if (position.size() <= 2) return position <= user_positions() ? 0 : kSlots - 1;
  return static_cast<uint8_t>(position[2]) >> kSlotShift;
}

PositionRange positions_of_slot(uint8_t slot) {
  constexpr size_t kShift = 64 - kSlotShift;
  return {position_of_hash(uint64_t{slot} << kShift),
          slot + 1 == kSlots ? std::string("\0\2", 2) : position_of_hash((slot + 1UL) << kShift)};
}

std::string slotted(uint8_t slot, std::string_view name) {
  return std::string(1, static_cast<char>(slot)).append(name);
}
// `to` empty: the slot's end.
std::string slotted_end(uint8_t slot, std::string_view to) {
  return to.empty() ? slotted(slot + 1, {}) : slotted(slot, to);
}
std::string slotted(std::string_view position) {
  return slotted(slot_of(position), name_in(position));
}

std::string position_of_name(std::string_view name) {
  std::string position = position_of_hash(0).append(name);
  // Only a byte 00 makes a name differ from its key.
  const std::string_view plain = name.substr(0, name.size() - 2);
  const std::string key = plain.contains('\0') ? key_of(position) : "";
  return position.replace(0, kSpaceStartBytes,
                          position_in(space_of(key.empty() ? plain : key), {}));
}

void remove_name(std::string_view position, engine::WriteBatch& batch) {
  for (const RowKind kind : {RowKind::kLiveNames, RowKind::kDeadNames})
    batch.remove(rows_from(kind, slotted(position)));
}

}  // namespace

std::string_view name_in(std::string_view position) {
  return position.substr(kSpaceStartBytes);
}

std::string name_bound(std::string_view key) {
  return position_in({}, key).substr(kSpaceStartBytes);
}

bool is_listed(std::string_view position) {
  return !name_in(position).starts_with(kNamedPrefix);
}

std::vector<engine::RowRange> name_rows_of(const Descriptor& descriptor) {
  uint8_t first = 0, end = kSlots;
  while (first < end && !descriptor.covers(positions_of_slot(first))) ++first;
  while (first < end && !descriptor.covers(positions_of_slot(end - 1))) --end;
  std::vector<engine::RowRange> ranges;
  if (first == end) return ranges;
  for (const RowKind kind : {RowKind::kLiveNames, RowKind::kDeadNames})
    ranges.emplace_back(rows_from(kind, slotted(first, {})), rows_from(kind, slotted(end, {})));
  return ranges;
}

Result<bool> remove_shared_names(engine::Engine& engine, const Descriptor& descriptor,
                                 std::string& cursor, engine::WriteBatch& batch) {
  const auto is_shared = [&](std::string_view position) {
    return position >= user_positions() && !descriptor.covers(positions_of_slot(slot_of(position)));
  };
  const bool ends_with_a_slot =
      descriptor.end.empty() || descriptor.end == positions_of_slot(slot_of(descriptor.end)).start;
  if (!is_shared(descriptor.start) && ends_with_a_slot) return false;
  // After a crash the replica may have its state again, and must rebuild the names.
  batch.remove(make_indexes_row(descriptor.id, IndexesPart::kProgress));
  const auto [first, end] = rows_of(descriptor).front();
  const std::string from = cursor.empty() ? first : std::exchange(cursor, {});
  WalkBudget budget{FAULT_POINT(names_are_removed_in_small_steps) ? 1 : kWalkRecords};
  const auto remove = [&](std::string_view row, std::string_view value) {
    if (!budget.spend(value.size())) {
      cursor = row;
      return false;
    }
    const std::string_view position = position_in_record_row(row);
    if (is_user_key(position) && is_shared(position)) remove_name(position, batch);
    return true;
  };
  RETURN_IF_ERROR(engine.visit_rows({.from = from, .to = end, .newest_only = true}, remove));
  return !cursor.empty();
}

// --- changes ---

void Names::put(std::string_view position, const Head& head, engine::WriteBatch& batch) const {
  const bool is_first = head.created == Origin{head.version, head.revision};
  put({.position = std::string(position),
       .version = head.alive ? head.created.version : head.version,
       .revision = is_first ? head.revision : Revision(),
       .what = head.alive ? What::kCreated : What::kDeleted},
      batch);
}

void Names::put(const Change& change, engine::WriteBatch& batch) const {
  if (change.what > What::kDeleted) return remove_name(change.position, batch);
  thread_local std::string row;
  row.assign({static_cast<char>(RowKind::kLiveNames), static_cast<char>(slot_of(change.position))});
  row.append(name_in(change.position));
  if (change.what != What::kDeleted) {
    const NameValue value{trust.epoch, change.version.value(), change.revision.value()};
    return batch.put(row, {reinterpret_cast<const char*>(&value), sizeof value});
  }
  batch.remove(row);
  row.front() = static_cast<char>(RowKind::kDeadNames);
  batch.put(row, make_number_value(change.version.value()));
}

void Names::on_write(std::string_view position, const Head& before, const Head& after,
                     LogTime now) {
  Change change{.version = after.version, .time = now, .what = What::kDeleted};
  if (after.revision.value() < 0) {
    change.what = before.alive ? What::kEvicted : What::kForgotten;
  } else if (before.alive && after.alive) {
    change.what = What::kUpdated;
    change.version = before.version;
  } else if (after.alive) {
    change.what = What::kCreated;
    if (after.created == Origin{after.version, after.revision}) change.revision = after.revision;
  } else if (!before.alive) {
    return;
  }
  const Head& live = after.alive ? after : before;
  change.is_of_redis = is_of_redis(live.fields, live.value);
  change.position = position;
  newest_ = std::max(newest_, change.version);
  recent_.push_back(std::move(change));
  ++unsaved_;
}

void Names::raise_floor(Timestamp version) {
  floor_ = std::max(floor_, version);
  redis_floor_ = std::max(redis_floor_, version);
  gaps_.clear();
}

void Names::collect(engine::WriteBatch& batch) {
  saving_ = std::exchange(unsaved_, 0);
  // Only the last change of a key counts. Until a deletion comes, an earlier change does no harm.
  std::unordered_set<std::string_view> deleted;
  std::vector<const Change*> last;
  for (auto it = recent_.rbegin(); it != recent_.rbegin() + std::ptrdiff_t(saving_); ++it) {
    if (!deleted.empty() && deleted.contains(it->position)) continue;
    if (it->what >= What::kDeleted) deleted.insert(it->position);
    last.push_back(&*it);
  }
  for (auto it = last.rbegin(); it != last.rend(); ++it) put(**it, batch);
}

void Names::saved() {
  for (size_t i = recent_.size() - unsaved_ - saving_; i < recent_.size() - unsaved_; ++i)
    if (recent_[i].what == What::kCreated) gaps_.cut(slotted(recent_[i].position));
  saving_ = 0;
  // Only a few old changes stay, since a node may have thousands of partitions.
  constexpr size_t kOldChangesMax = 32;
  while (recent_.size() > unsaved_ + std::min(kept_min_, kOldChangesMax) &&
         (recent_.front().time.value() + kKeptMs < recent_.back().time.value() ||
          recent_.size() > unsaved_ + (kKeptFactor * kept_min_))) {
    const Change& oldest = recent_.front();
    floor_ = std::max(floor_, oldest.version);
    if (oldest.is_of_redis && oldest.what != What::kUpdated && is_listed(oldest.position))
      redis_floor_ = std::max(redis_floor_, oldest.version);
    recent_.pop_front();
  }
}

int64_t Names::growth_since(const PositionRange& range, Timestamp at) const {
  if (at >= newest_) return 0;
  int64_t growth = 0;
  for (const Change& change : recent_)
    if (change.version > at && change.what != What::kUpdated && change.position >= range.start &&
        (range.end.empty() || change.position < range.end) && is_listed(change.position))
      growth += change.what == What::kCreated ? 1 : -1;
  return growth;
}

std::optional<bool> Names::has_changes(const PositionRange& prefix, Timestamp since,
                                       Timestamp until) const {
  const bool only_of_redis = is_prefix_range_of_redis(prefix.end);
  if (since < (only_of_redis ? redis_floor_ : floor_)) return std::nullopt;
  if (since >= newest_) return false;
  for (const Change& change : recent_)
    if (change.version > since && change.version <= until && change.what != What::kUpdated &&
        (change.is_of_redis || !only_of_redis) &&
        range_covers(prefix.start, prefix.end, change.position))
      return true;
  return false;
}

void Names::undo_growth(Timestamp at, std::vector<int64_t>& databases) const {
  if (at >= newest_) return;
  for (const Change& change : recent_)
    if (change.version > at && change.what != What::kUpdated &&
        descriptor_.contains(change.position))
      add_to_database(databases, change.position, change.what == What::kCreated ? -1 : 1);
}

Timestamp Names::newest_drawn(Timestamp at) const {
  uint64_t newest = std::min(floor_, at).value();
  if (at >= newest_) {
    newest = std::max(newest, newest_.value());
  } else {
    for (const Change& change : recent_)
      if (change.version <= at) newest = std::max(newest, change.version.value());
  }
  return Timestamp(newest == 0 ? 0 : (newest - 1) | 1);
}

// --- searches ---

// The smallest names so far. All names before `next` were examined.
class Names::Candidates {
 public:
  explicit Candidates(const Search& search) : search(search) {}

  std::string_view end() const { return next_ ? *next_ : search.to; }
  bool is_inside(std::string_view name) const {
    return name >= search.from && (end().empty() || name < end());
  }
  void end_at(std::string_view name) {
    if (is_inside(name)) next_ = name;
  }
  void add(Key key) {
    std::string name(name_in(key.position));
    keys_.insert_or_assign(keys_.end(), std::move(name), std::move(key));
    if (keys_.size() <= search.limit) return;
    end_at(keys_.rbegin()->first);
    keys_.erase(std::prev(keys_.end()));
  }
  Found take() {
    Found found;
    for (auto& [name, key] : keys_)
      if (is_inside(name)) found.keys.push_back(std::move(key));
    found.next = std::move(next_);
    return found;
  }

  const Search& search;

 private:
  std::map<std::string, Key, std::less<>> keys_;  // by name
  std::optional<std::string> next_;
};

Result<Names::Found> Names::find(const Search& search) {
  Candidates candidates(search);
  if (descriptor_.end == user_positions()) return Found();
  const bool is_one_space = !search.space_start.empty();
  const uint8_t first = slot_of(is_one_space ? search.space_start : descriptor_.start);
  const auto end = static_cast<uint8_t>(is_one_space ? first + 1 : kSlots);
  for (uint8_t slot = first; slot < end; ++slot) {
    if (!descriptor_.end.empty() && positions_of_slot(slot).start >= descriptor_.end) break;
    RETURN_IF_ERROR(find_live(slot, candidates));
    if (search.at < floor_) RETURN_IF_ERROR(find_dead(slot, candidates));
  }
  for (size_t left = search.at >= newest_ ? saving_ + unsaved_ : recent_.size(); left > 0;) {
    const Change& change = recent_[recent_.size() - left];
    const bool is_in_engine = left-- > saving_ + unsaved_;
    const bool may_exist =
        change.what < What::kDeleted ? !is_in_engine : change.version > search.at;
    if (may_exist && candidates.is_inside(name_in(change.position)) &&
        descriptor_.contains(change.position))
      candidates.add({change.position});
  }
  return candidates.take();
}

Names::Key Names::key_of_row(std::string position, std::string_view value) const {
  NameValue row;
  value.copy(reinterpret_cast<char*>(&row), sizeof row);
  if (row.epoch != trust.epoch || (!trust.end.empty() && position >= trust.end))
    return {std::move(position)};
  return {std::move(position), Timestamp(row.since), Revision(row.revision)};
}

Result<> Names::find_live(uint8_t slot, Candidates& candidates) {
  size_t passed = 0;
  const auto scan = [&](const PositionRange& part, Gaps::Run& run) -> Result<bool> {
    bool goes_on = true;
    const auto take = [&](std::string_view row, std::string_view value) {
      const std::string_view name = row.substr(2);
      std::string position = position_of_name(name);
      const bool is_own = descriptor_.contains(position);
      if (!is_own && ++passed < kPassedMax) return ++run.dead, true;
      gaps_.end_run(run, row.substr(1));
      if (!is_own)
        candidates.end_at(name);
      else if (candidates.is_inside(name))
        candidates.add(key_of_row(std::move(position), value));
      return goes_on = candidates.is_inside(name);
    };
    RETURN_IF_ERROR(engine_.visit_rows({.from = rows_from(RowKind::kLiveNames, part.start),
                                        .to = rows_from(RowKind::kLiveNames, part.end),
                                        .stepped_over = &run.dead},
                                       take));
    return goes_on;
  };
  return gaps_.scan({slotted(slot, candidates.search.from), slotted_end(slot, candidates.end())},
                    scan);
}

Result<> Names::find_dead(uint8_t slot, Candidates& candidates) {
  SOMETIMES(listing_reads_dead_names);
  constexpr size_t kDeadPassedMax = 8 * kPassedMax;
  size_t passed = 0;
  const auto take = [&](std::string_view row, std::string_view value) {
    const std::string_view name = row.substr(2);
    if (!candidates.is_inside(name)) return false;
    if (Timestamp(read_number_value(value).value_or(0)) > candidates.search.at)
      if (std::string position = position_of_name(name); descriptor_.contains(position))
        return candidates.add({std::move(position)}), true;
    if (++passed == kDeadPassedMax) candidates.end_at(name);
    return true;
  };
  return engine_.scan(rows_from(RowKind::kDeadNames, slotted(slot, candidates.search.from)),
                      rows_from(RowKind::kDeadNames, slotted_end(slot, candidates.end())), take);
}

}  // namespace kahuna::partition
