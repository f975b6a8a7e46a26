#include "kahuna/keyspace/editor.h"

#include <algorithm>
#include <set>
#include <utility>

#include "kahuna/keyspace/uploads.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::keyspace {
namespace {

// A step of a sweep holds up the partition's other entries.
constexpr size_t kSweptRecords = 512, kSweptBytes = 2 << 20;
// A record of unwritten changes ends with the one that passes this.
constexpr size_t kUnwrittenBytes = 256 << 10;

// Of the key's change before this one.
int64_t replaced_bytes(const Mark& mark) {
  return mark.version == 1 ? 0 : int64_t(sizeof mark + mark.key_bytes + mark.earlier_value_bytes);
}

}  // namespace

// The deadlines 0 and 1 have other meanings in a partition.
LogTime Editor::after_ms(int64_t millis) const {
  return LogTime(std::max<uint64_t>(records_.now().value() + millis, 2));
}

void Editor::save(Term term) {
  if (root_.status.id == 0) return;
  if (std::exchange(root_.log_term, term.value()) != term.value()) ++root_.status.term;
  if (stored_bytes(root_) != stored_bytes(saved_)) records_.put("", stored_root());
}

Refusal Editor::create(uint64_t id, int64_t revision, int64_t history_seconds) {
  if (root_.status.id != 0) return exists() ? Refusal::kKeyspaceExists : Refusal::kBeingDestroyed;
  root_.status = {.id = id >> 1 | 1,
                  .revision = std::max<int64_t>(revision, 1),
                  .compacted = revision > 1 ? revision : -1,
                  .term = 1};
  root_.swept = first_place_of(root_.status.revision + 1);
  set_history(history_seconds);
  return Refusal::kNone;
}

void Editor::destroy() {
  root_.is_destroyed = 1;
  records_.remove(name(Shelf::kTicks));
  records_.put(name(Shelf::kSweep), name(Shelf::kAttached), after_ms(0));
}

void Editor::jump_to(int64_t revision) {
  jumps_.push_back({std::exchange(root_.status.revision, revision), revision});
  root_.swept = past_jumps(root_.swept);
}

// --- keys ---

void Editor::commit(const std::vector<Pair>& changes) {
  if (changes.empty()) return;
  Place place = first_place_of(++root_.status.revision);
  size_t sharers = 0;  // of `place`
  const bool is_large = changes.size() > 2 * records_.step_changes();
  std::vector<Place> places;
  for (size_t i = 0; i < changes.size(); ++i) {
    const bool is_last = i + 1 == changes.size();
    if (is_large)
      places.push_back(place);
    else
      write_change(changes[i], place, is_last);
    if (!is_last && is_shared(place) && ++sharers < kSharersMax &&
        changes[i].key < changes[i + 1].key)
      continue;
    ++place;
    sharers = 0;
  }
  if (!is_large) return;
  SOMETIMES(keyspace_writes_a_revision_in_steps);
  for (size_t next = 0; next < changes.size();) defer_changes(changes, places, next);
  root_.is_writing = 1;
  records_.put(name(Shelf::kWriting), number_part(0), after_ms(0));
}

void Editor::defer_changes(const std::vector<Pair>& changes, const std::vector<Place>& places,
                           size_t& next) {
  const size_t first = next;
  std::string step;
  for (; next < changes.size() && next - first < records_.step_changes() &&
         step.size() < kUnwrittenBytes;
       ++next) {
    const Pair& pair = changes[next];
    const Unwritten head{places[next],
                         pair.created,
                         pair.version,
                         pair.lease,
                         uint32_t(pair.value.size()),
                         uint16_t(pair.key.size()),
                         next + 1 == changes.size()};
    step.append(stored_bytes(head)).append(pair.key).append(pair.value);
  }
  records_.put(name(Shelf::kUnwritten, number_part(first)), step);
}

// `cursor` is the number of the step's first change.
size_t Editor::write_deferred(std::string_view cursor) {
  const std::string record = name(Shelf::kUnwritten, cursor);
  const auto step = records_.get(record);
  if (!step) return records_.report_damage(), 0;
  size_t count = 0;
  for (std::string_view rest = step->bytes; !rest.empty(); ++count) {
    const auto head = stored_as<Unwritten>(rest, records_);
    const size_t bytes = sizeof head + head.key_bytes + head.value_bytes;
    if (rest.size() < bytes) return records_.report_damage(), 0;
    write_change({std::string(rest.substr(sizeof head, head.key_bytes)),
                  std::string(rest.substr(sizeof head + head.key_bytes, head.value_bytes)),
                  head.created, revision_at(head.place), head.version, head.lease},
                 head.place, head.is_last != 0);
    root_.is_writing = head.is_last == 0;
    rest.remove_prefix(bytes);
  }
  records_.remove(record);
  root_.is_writing
      ? records_.put(name(Shelf::kWriting), number_part(number_in(cursor) + count), after_ms(0))
      : records_.remove(name(Shelf::kWriting));
  return count;
}

void Editor::write_change(const Pair& pair, Place place, bool is_last) {
  const Mark old = newest(pair.key);
  Mark mark{place,
            old.earlier,
            pair.created,
            pair.version,
            pair.lease,
            old.number + 1,
            uint32_t(pair.value.size()),
            old.value_bytes,
            uint16_t(pair.key.size()),
            is_last};
  for (uint32_t level = 0, stride = 1; level < mark.earlier.size() && old.number % stride == 0;
       ++level, stride *= Mark::kStride)
    mark.earlier[level] = old.place;
  const std::string key = key_part(pair.key);
  std::string change;
  change.reserve(sizeof mark + pair.key.size() + pair.value.size());
  change.append(stored_bytes(mark)).append(pair.key).append(pair.value);
  records_.add_once(change_name(place, pair.key), change);
  records_.put(name(mark.shelf(), key), stored_bytes(mark));
  if (old.place != 0 && old.shelf() != mark.shelf()) records_.remove(name(old.shelf(), key));
  root_.status.bytes += int64_t(change.size());
  root_.status.keys += int(pair.version > 0) - int(old.version > 0);
  if (old.lease == pair.lease) return;
  if (old.lease != 0) records_.remove(name(Shelf::kAttached, number_part(old.lease) + key));
  if (pair.lease != 0) records_.put(name(Shelf::kAttached, number_part(pair.lease) + key), {});
}

// The loaded changes lie below the compact revision, where no watch and no sweep visits them.
Refusal Editor::load(const Request& request) {
  Status& status = root_.status;
  const bool is_empty = status.bytes == 0;
  // The first lease may end before the last one is loaded.
  if (!is_empty && request.loaded.empty()) {
    for (const int64_t id : request.leases)
      if (lease(id).granted_seconds > 0) prolong(id, request.seconds);
    return Refusal::kNone;
  }
  if (!is_empty && (status.compacted != status.revision || status.revision < request.revision ||
                    root_.swept != first_place_of(status.revision + 1)))
    return Refusal::kInUse;
  std::set<std::string> names;
  std::set<std::string_view> keys;
  const auto place_of = [](const Loaded& each) {
    return first_place_of(each.pair.modified) + std::min<size_t>(each.order, kChangesMax);
  };
  for (const Loaded& each : request.loaded) {
    const std::string change = change_name(place_of(each), each.pair.key);
    if (!keys.insert(each.pair.key).second || !names.insert(change).second ||
        newest(each.pair.key).place != 0 || records_.get(change))
      return Refusal::kDuplicateKey;
  }
  status.compacted = status.revision = std::max(status.revision, request.revision);
  root_.swept = first_place_of(status.revision + 1);
  for (const int64_t id : request.leases) prolong(id, request.seconds);
  for (const Loaded& each : request.loaded)
    write_change(each.pair, place_of(each), /*is_last=*/true);
  return Refusal::kNone;
}

// --- leases ---

bool Editor::is_lease_id_taken(int64_t id) {
  return records_.get(name(Shelf::kLease, number_part(id))).has_value();
}

Lease Editor::prolong(int64_t id, int64_t seconds) {
  records_.put(name(Shelf::kLease, number_part(id)), stored_bytes(LeaseRecord{seconds}),
               after_ms(seconds * 1000));
  return {id, seconds, seconds};
}

size_t Editor::end_lease(int64_t id) {
  std::vector<Pair> deletions;
  for (std::string& key : keys_of(id, {}, kChangesMax)) deletions.push_back({std::move(key)});
  commit(deletions);
  if (deletions.size() == kChangesMax)
    prolong(id, 0);
  else
    records_.remove(name(Shelf::kLease, number_part(id)));
  return deletions.size();
}

// --- history ---

void Editor::set_history(int64_t seconds) {
  if (std::exchange(root_.status.history_seconds, seconds) == seconds) return;
  seconds == 0 ? records_.remove(name(Shelf::kTicks)) : tick({});
}

// A write has the log time of its proposal, and reads see the revision before it until its commit.
// So the history lasts longer than its setting, by more than a commit takes.
void Editor::tick(Ticks ticks) {
  const int64_t margin_seconds = level_ >= kCommitMarginLevel ? 4 : 0;
  if (ticks.front() > 1) compact(ticks.front());
  std::shift_left(ticks.begin(), ticks.end(), 1);
  ticks.back() = root_.status.revision;
  records_.put(
      name(Shelf::kTicks), stored_bytes(ticks),
      after_ms((root_.status.history_seconds + margin_seconds) * 1000 / std::ssize(ticks)));
}

Refusal Editor::compact(int64_t revision) {
  if (revision <= root_.status.compacted) return Refusal::kCompacted;
  if (revision > root_.status.revision) return Refusal::kFutureRevision;
  root_.status.compacted = revision;
  if (!records_.get(name(Shelf::kSweep))) records_.put(name(Shelf::kSweep), {}, after_ms(0));
  return Refusal::kNone;
}

// Scans one step's changes below the revision `end`, and moves `next` past them. A step takes a shared place whole.
std::vector<std::pair<Mark, std::string>> Editor::take_changes(Place& next, int64_t end) {
  std::vector<std::pair<Mark, std::string>> changes;
  if (revision_at(next) >= end) return changes;
  size_t bytes = 0;
  const auto take = [&](std::string_view, std::string_view change) {
    const auto mark = stored_as<Mark>(change, records_);
    const bool shares = !changes.empty() && changes.back().first.place == mark.place;
    if (!shares && (changes.size() >= kSweptRecords || bytes > kSweptBytes)) return false;
    if ((!shares && mark.place != next) ||
        change.size() != sizeof mark + mark.key_bytes + mark.value_bytes)
      return records_.report_damage(), false;
    changes.emplace_back(mark, change.substr(sizeof mark, mark.key_bytes));
    next = past_jumps(mark.next_place());
    bytes += mark.key_bytes + mark.value_bytes;
    return true;
  };
  records_.visit(name(Shelf::kChange, number_part(next)),
                 name(Shelf::kChange, number_part(first_place_of(end))), take);
  if (changes.empty()) records_.report_damage();
  return changes;
}

// A change below the compact revision makes the key's change before it needless. A deletion there is needless itself.
size_t Editor::sweep_history() {
  Status& status = root_.status;
  const auto stored = records_.get(name(Shelf::kReleased));
  Place released = stored ? stored_as<Place>(stored->bytes, records_) : 0;
  const auto changes = take_changes(root_.swept, status.compacted);
  for (const auto& [mark, key] : changes) {
    if (mark.version != 1) records_.remove_once(change_name(mark.earlier[0], key));
    if (mark.place >= released) status.bytes -= replaced_bytes(mark);
    if (mark.version != 0) continue;
    records_.remove_once(change_name(mark.place, key));
    status.bytes -= int64_t(sizeof mark + key.size());
    const Mark last = newest(key);
    if (last.place == mark.place) records_.remove(name(last.shelf(), key_part(key)));
  }
  const bool is_swept = revision_at(root_.swept) >= status.compacted;
  const size_t more = is_swept ? release_replaced(released) : 0;
  if (stored && released <= root_.swept) records_.remove(name(Shelf::kReleased));
  if (!is_swept || (more > 0 && revision_at(released) == status.compacted))
    records_.put(name(Shelf::kSweep), {}, after_ms(0));
  else
    records_.remove(name(Shelf::kSweep));
  return changes.size() + more;
}

// The events of the compact revision need the values that they replaced, until a later compaction. A full keyspace gets
// no later revision. So after a compaction at the newest revision, the size no longer counts these values.
size_t Editor::release_replaced(Place& released) {
  Status& status = root_.status;
  const bool has_begun = released > root_.swept;
  if (level_ < kReleaseLevel || (status.compacted < status.revision && !has_begun)) return 0;
  released = std::max(released, root_.swept);
  const auto changes = take_changes(released, status.compacted + 1);
  for (const auto& [mark, key] : changes) status.bytes -= replaced_bytes(mark);
  if (!changes.empty()) records_.put(name(Shelf::kReleased), stored_bytes(released));
  return changes.size();
}

size_t Editor::sweep_everything(const std::string& from) {
  std::vector<std::string> names;
  size_t bytes = 0;
  records_.visit(from, name(Shelf::kSweep), [&](std::string_view found, std::string_view value) {
    names.emplace_back(found);
    bytes += value.size();
    return names.size() < kSweptRecords && bytes < kSweptBytes;
  });
  for (const std::string& each : names) records_.remove(each);
  if (names.empty()) {
    records_.remove(name(Shelf::kSweep));
    records_.remove("");
    root_ = {};
  } else {
    records_.put(name(Shelf::kSweep), names.back(), after_ms(0));
  }
  return names.size();
}

void Editor::on_deadline(std::string_view record, size_t& work) {
  const auto stored = records_.get(record);
  if (!stored || record.size() < kShelfBytes) return records_.report_damage();
  const auto shelf = Shelf(record[kShelfBytes - 1]);
  if (work >= kChangesMax / 4 || (root_.is_writing && shelf != Shelf::kWriting))
    records_.put(record, stored->bytes, after_ms(0));
  else if (shelf == Shelf::kWriting)
    work += write_deferred(stored->bytes);
  else if (shelf == Shelf::kSweep)
    work += exists() ? sweep_history() : sweep_everything(stored->bytes);
  else if (!exists())
    records_.remove(record);
  else if (shelf == Shelf::kUpload)
    work += StoredUpload(records_, int64_t(number_in(record.substr(kShelfBytes)))).remove(records_);
  else if (shelf == Shelf::kLease)
    work += end_lease(int64_t(number_in(record.substr(kShelfBytes))));
  else
    tick(stored_as<Ticks>(stored->bytes, records_));
}

}  // namespace kahuna::keyspace
