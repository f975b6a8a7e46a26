#include "kahuna/node/events/event_log.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/versions.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/watch_generated.h"

namespace kahuna::node {

struct EventLog::Found {
  std::vector<std::pair<PartitionId, const Event*>> events;
  size_t bytes = 0;
  std::vector<watch::Position> needs;
  std::vector<watch::Missing> missing;
  bool may_wait = true;
  size_t events_max = kEventsAtOnce;

  bool is_full() const { return events.size() >= events_max || bytes >= kBytesAtOnce; }
  // Whether a later write of the key may have this event's version. An entry's writes of one key
  // are adjacent.
  bool is_shared(size_t place) const {
    const Event& event = *events[place].second;
    const Event* next = place + 1 < events.size() ? events[place + 1].second : nullptr;
    return partition::is_shared_version(event.version) ||
           (next != nullptr && next->version == event.version && next->key == event.key);
  }
};

EventLog::~EventLog() {
  for (auto& [id, watcher] : watchers_) clock_.cancel(watcher.timer);
}

void EventLog::begin(PartitionId partition, Index applied, Timestamp version) {
  Log& log = logs_[partition];
  log.ended.reset();
  if (applied <= log.last) return;
  concern(watchers_of(partition), partition, log.last.next());
  // A watcher that was ahead of this replica may be behind its new state.
  for (const uint64_t id : watchers_of(partition)) {
    watchers_.at(id).since.try_emplace(partition, Index());
    due_.insert(id);
  }
  log.gaps.push_back({std::exchange(log.last, applied), applied, version});
  if (log.gaps.size() <= kGapsMax) return;
  log.floor = std::max(log.floor, log.gaps.front().last);
  log.floor_version = std::max(log.floor_version, log.gaps.front().version);
  log.gaps.erase(log.gaps.begin());
  trim(partition, log, log.bytes);
}

EventLog::Log EventLog::log_of_child(const partition::Descriptor& child, PartitionId parent,
                                     Index index, Timestamp version) {
  Log log{.floor = index, .last = index, .stored = index};
  log.sources.push_back({index, child, parent, index, version});
  return log;
}

void EventLog::begin_child(const partition::Descriptor& child, PartitionId parent) {
  Log& log = logs_.at(child.id);
  log = log_of_child(child, parent, log.last, log.gaps.front().version);
}

void EventLog::end(PartitionId partition) {
  const Time now = clock_.now();
  for (auto& [id, log] : logs_) {
    if (!log.ended || *log.ended + kEndedKept >= now) continue;
    while (!log.sources.empty()) drop_source(log);
    if (!log.events.empty()) trim(id, log, 0);
  }
  if (const auto found = logs_.find(partition); found != logs_.end()) found->second.ended = now;
  due_.merge(watchers_of(partition));
  notify_watchers();
}

EventLog::Ids EventLog::watchers_of(PartitionId partition) const {
  Ids ids;
  for (const auto& [id, watcher] : watchers_)
    if (watcher.query.parts.contains(partition)) ids.insert(id);
  return ids;
}

void EventLog::drop_source(Log& log) {
  log.floor = std::max(log.floor, log.sources.front().index);
  log.floor_version = std::max(log.floor_version, log.sources.front().version);
  log.sources.pop_front();
}

void EventLog::add(PartitionId partition, Index entry, const partition::StateMachine& state) {
  const auto found = logs_.find(partition);
  if (found == logs_.end()) return;
  Log& log = found->second;
  if (entry <= log.last) return;  // the engine had its events, and not its state
  log.last = entry;
  // The batch that saves a split also saves the child's state, which needs its source.
  if (const partition::RangeChange* split = state.range_change(); split && split->is_split)
    put_head_row(split->right.id,
                 log_of_child(split->right, partition, split->index, state.last_version()),
                 other_rows_);
  if (const partition::RangeChange* merge = state.range_change(); merge && !merge->is_split) {
    log.sources.push_back(
        {entry, merge->right, merge->right.id, merge->index, state.last_version()});
    if (log.sources.size() > kSourcesMax) drop_source(log);
    concern(watchers_of(partition), partition, entry);
  }
  for (const auto& change : state.changed()) {
    const bool same = change.revision == change.revision_before;
    if (change.bytes == 0 || (change.alive && same) || (!change.alive && !change.was_alive))
      continue;
    Payload key_holder;
    if (change.key.empty())
      key_holder = Payload(std::string_view(partition::key_of(change.position)));
    const std::string_view key = change.key.empty() ? key_holder.text() : change.key;
    if (key.empty() || (key.starts_with(partition::kReservedPrefix) &&
                        (change.alive || !key.starts_with(partition::kDatabasePrefix))))
      continue;
    const What what = change.alive ? What::kPut : same ? What::kExpire : What::kDelete;
    append(log, {entry, what, change.holder, std::move(key_holder), key, change.value,
                 change.revision, change.version});
    const Event& event = log.events.back();
    log.unstored_bytes += event.bytes;
    if (watchers_.empty()) continue;
    if (const auto exact = keys_.find(event.key); exact != keys_.end())
      concern(exact->second, partition, entry);
    concern_databases(partition, event);
    if (event.key.starts_with(partition::kReservedPrefix)) continue;
    for (const auto& [length, names] : prefixes_) {
      if (length > event.key.size()) break;
      if (const auto prefix = names.find(event.key.substr(0, length)); prefix != names.end())
        concern(prefix->second, partition, entry);
    }
  }
  for (const auto& noted : state.noted()) add_noted(partition, log, noted);
  if (bytes_ > bytes_max_) make_room();
}

void EventLog::add_noted(PartitionId partition, Log& log,
                         const partition::StateMachine::Noted& noted) {
  if (partition::split_database(noted.key).key.starts_with(partition::kReservedPrefix)) return;
  const Payload key{std::string_view(noted.key)}, events{std::string_view(noted.events)};
  append(log, {log.last, What::kNoted, events, key, key.text(), events.text(), {}, noted.version});
  log.unstored_bytes += log.events.back().bytes;
  concern_databases(partition, log.events.back());
}

void EventLog::concern_databases(PartitionId partition, const Event& event) {
  const auto names = prefixes_.find(partition::kDatabasePrefix.size());
  if (names == prefixes_.end()) return;
  const auto ids = names->second.find(partition::kDatabasePrefix);
  const auto wants_puts = [this](uint64_t id) { return watchers_.at(id).query.wants_puts; };
  if (ids != names->second.end() &&
      (event.what != What::kPut || std::ranges::any_of(ids->second, wants_puts)))
    concern(ids->second, partition, event.index);
}

[[gnu::flatten]] void EventLog::append(Log& log, Event&& event) {
  constexpr size_t kBytesEach = 100;
  event.highest =
      std::max(event.version, log.events.empty() ? Timestamp() : log.events.back().highest);
  event.bytes = kBytesEach + event.key.size() + event.holder.size();
  log.bytes += event.bytes;
  bytes_ += event.bytes;
  log.events.push_back(std::move(event));
}

void EventLog::concern(const Ids& watchers, PartitionId partition, Index entry) {
  for (const uint64_t id : watchers) {
    Watcher& watcher = watchers_.at(id);
    // A replica that was ahead of this one may have delivered the entry already.
    if (!watcher.query.parts.contains(partition) || entry <= watcher.query.positions[partition])
      continue;
    watcher.since.try_emplace(partition, entry);
    due_.insert(id);
  }
}

// Drops an eighth of the largest log.
void EventLog::make_room() {
  SOMETIMES(events_dropped);
  const auto largest = std::max_element(
      logs_.begin(), logs_.end(),
      [](const auto& a, const auto& b) { return a.second.bytes < b.second.bytes; });
  trim(largest->first, largest->second, largest->second.bytes - largest->second.bytes / 8);
}

void EventLog::trim(PartitionId partition, Log& log, size_t bytes) {
  while (!log.events.empty() && (log.bytes > bytes || log.events.front().index <= log.floor)) {
    const Event& first = log.events.front();
    log.floor = std::max(log.floor, first.index);
    log.floor_version = std::max(log.floor_version, first.version);
    log.bytes -= first.bytes;
    bytes_ -= first.bytes;
    log.events.pop_front();
  }
  trimmed_.insert(partition);
}

void EventLog::answer_all() {
  for (const auto& [id, watcher] : watchers_) due_.insert(id);
  notify_watchers();
}

void EventLog::notify_watchers() {
  while (!due_.empty()) answer(*due_.begin());
}

bool EventLog::matches(const WatchQuery& query, const Event& event) {
  // A lagging replica applies such an event after the watch has begun.
  if (event.version <= query.from) return false;
  if (query.spans_databases()) return event.what != What::kPut || query.wants_puts;
  if (event.what == What::kNoted || event.key.starts_with(partition::kReservedPrefix)) return false;
  return query.prefix ? event.key.starts_with(query.key) : event.key == query.key;
}

bool EventLog::matches(const WatchQuery& query, const Source& source) {
  return source.version > query.from &&
         (query.prefix || source.keys.contains(partition::position_of(query.key)));
}

bool EventLog::shows_lost_value(const WatchQuery& query, const Log& log, size_t first,
                                size_t keys_max) {
  if (query.spans_databases()) return false;  // it gets no values
  const Timestamp newest = query.kept.newest_horizon();
  struct Oldest {
    engine::Retention kept;
    uint32_t newer = 0;
  };
  std::unordered_map<std::string_view, Oldest> values;  // by key
  for (auto event = log.events.begin() + static_cast<ptrdiff_t>(first);
       event != log.events.end() && event->version <= newest; ++event) {
    if (!matches(query, *event)) continue;
    if (const auto earlier = values.find(event->key); earlier != values.end()) {
      Oldest& its = earlier->second;
      const bool ends = event->what != What::kPut || ++its.newer >= its.kept.revisions;
      if (ends && event->version <= its.kept.horizon) return true;
    } else if (event->what == What::kPut && values.size() < keys_max) {
      values[event->key].kept = query.kept.of(partition::position_of(event->key), {}, event->value);
    }
  }
  return false;
}

EventLog::Found EventLog::collect(WatchQuery& query) const {
  Found found;
  if (FAULT_POINT(event_batch_is_short)) found.events_max = 1;
  for (const auto& [partition, part] : query.parts) {
    const Index before = query.positions[partition];
    const auto known = logs_.find(partition);
    if (known == logs_.end()) {
      found.missing.emplace_back(partition.value(), watch::Lack::Absent, false);
      continue;
    }
    const Log& log = known->second;
    const size_t needs = found.needs.size();
    const Kept kept = collect(query, partition, log, found);
    const bool is_kept = kept == Kept::kAll || kept == Kept::kUpToGap;
    if (!is_kept) SOMETIMES(events_not_kept);
    if (kept == Kept::kAll && !log.ended && part.is_led && !part.needed) continue;
    found.may_wait = false;
    const bool is_of_use =
        query.positions[partition] > before || found.needs.size() > needs || found.is_full();
    if (is_kept && is_of_use) continue;
    // A replica without a leader may be cut off from those that go back further.
    const bool is_final = !is_kept && (part.is_led || part.needed);
    const watch::Lack lack = is_final ? watch::Lack::Dropped : watch::Lack::Behind;
    found.missing.emplace_back(partition.value(), log.ended ? watch::Lack::Absent : lack,
                               kept == Kept::kInGap);
  }
  found.may_wait &= found.events.empty() && found.needs.empty() && found.missing.empty();
  return found;
}

EventLog::Kept EventLog::collect(WatchQuery& query, PartitionId partition, const Log& log,
                                 Found& found) {
  Index& position = query.positions[partition];
  const auto is_ahead = [&](const Source& source) {
    return source.index > position && matches(query, source);
  };
  const auto is_in_the_way = [&](const Source& source) {
    if (!is_ahead(source) || query.positions[source.partition] >= source.last) return false;
    SOMETIMES(watch_needs_an_earlier_owner);
    found.needs.emplace_back(source.partition.value(), source.last.value());
    return true;
  };
  // A single key has no events here while it is away, so that stretch of the log need not be kept.
  const Index needed = query.parts.at(partition).needed;
  if (!query.prefix)
    for (const Source& source : log.sources | std::views::reverse) {
      if (!is_ahead(source) || (needed && source.index > needed)) continue;
      if (is_in_the_way(source)) return Kept::kAll;
      position = source.index;
    }
  if (position ? position < log.floor : query.from < log.floor_version) return Kept::kDropped;
  const auto gap = std::ranges::find_if(
      log.gaps, [&](const Gap& each) { return each.last > position && each.version > query.from; });
  if (gap != log.gaps.end() && gap->after <= position) return Kept::kInGap;
  Index last = gap == log.gaps.end() ? log.last : gap->after;
  const auto barrier = std::ranges::find_if(
      log.sources, [&](const Source& each) { return each.index <= last && is_in_the_way(each); });
  if (barrier != log.sources.end()) last = barrier->index.prev();
  auto next = std::ranges::partition_point(log.events, [&](const Event& each) {
    return position ? each.index <= position : each.highest <= query.from;
  });
  // A watch from a version goes on by positions, so its first poll checks the later pages too.
  if (shows_lost_value(query, log, static_cast<size_t>(next - log.events.begin()),
                       position ? kEventsAtOnce : SIZE_MAX)) {
    SOMETIMES(events_are_beyond_the_retention);
    return Kept::kDropped;
  }
  for (; next != log.events.end() && next->index <= last; ++next) {
    // The events of an entry are delivered together.
    if (found.is_full() && next->index != position) {
      last = next->index.prev();
      break;
    }
    position = next->index;
    if (!matches(query, *next)) continue;
    found.events.emplace_back(partition, &*next);
    found.bytes += next->bytes;
    if (const auto paged = partition::joinable_string(next->value)) found.bytes += paged->bytes;
  }
  if (last >= log.floor) position = std::max(position, last);
  if (gap == log.gaps.end()) return Kept::kAll;
  return gap->after < log.floor ? Kept::kInGap : Kept::kUpToGap;
}

std::string EventLog::encode(const WatchQuery& query, const Found& found) {
  return make_body([&](auto& builder) {
    const auto bytes = [&](std::string_view text) {
      return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    };
    std::vector<flatbuffers::Offset<watch::Event>> all;
    for (const auto& [partition, event] : found.events) {
      const auto key = bytes(event->key);
      flatbuffers::Offset<flatbuffers::Vector<uint8_t>> value;
      if (event->what == What::kPut && query.spans_databases())
        value = bytes(event->value.substr(0, partition::kCollectionBegin.size()));
      else if (event->what == What::kPut || event->what == What::kNoted)
        value = bytes(event->value);
      const bool is_unusable = !query.spans_databases() && found.is_shared(all.size());
      const Timestamp version =
          is_unusable ? partition::unusable_version(event->version) : event->version;
      all.push_back(watch::CreateEvent(builder, watch::What(event->what), key, value,
                                       event->revision.value(), version.value(), partition.value(),
                                       event->index.value()));
    }
    std::vector<watch::Position> positions;
    for (const auto& [partition, part] : query.parts)
      positions.emplace_back(partition.value(), query.positions.at(partition).value());
    return watch::CreateEventsDirect(builder, &all, &positions, /*compacted=*/false,
                                     query.from.value(), &found.needs, &found.missing);
  });
}

void EventLog::watch(uint64_t id, WatchQuery query, Done done) {
  const Found found = collect(query);
  if (!found.may_wait || query.wait <= Duration()) return done({.body = encode(query, found)});
  index(id, query);
  Watcher& watcher = watchers_[id];
  watcher.timer = clock_.call_at(clock_.now() + query.wait, [this, id] {
    watchers_.at(id).timer = 0;
    answer(id);
  });
  watcher.query = std::move(query);
  watcher.done = std::move(done);
}

void EventLog::index(uint64_t id, const WatchQuery& query) {
  (query.prefix ? prefixes_[query.key.size()] : keys_)[query.key].insert(id);
}

void EventLog::unindex(uint64_t id, const WatchQuery& query) {
  const auto length = prefixes_.find(query.key.size());
  Names& names = query.prefix ? length->second : keys_;
  const auto ids = names.find(query.key);
  ids->second.erase(id);
  if (ids->second.empty()) names.erase(ids);
  if (query.prefix && names.empty()) prefixes_.erase(length);
}

void EventLog::answer_now(uint64_t id) {
  if (watchers_.contains(id)) answer(id);
}

// The watcher had no events before the first entry that concerns it.
void EventLog::answer(uint64_t id) {
  Watcher watcher = std::move(watchers_.at(id));
  clock_.cancel(watcher.timer);
  unindex(id, watcher.query);
  watchers_.erase(id);
  due_.erase(id);
  for (const auto& [partition, part] : watcher.query.parts) {
    Index& position = watcher.query.positions[partition];
    const auto since = watcher.since.find(partition);
    if (since != watcher.since.end() && !since->second) continue;  // another state has come
    position = since == watcher.since.end() ? std::max(position, logs_[partition].last)
                                            : since->second.prev();
  }
  const Found found = collect(watcher.query);
  watcher.done({.body = encode(watcher.query, found)});
}

}  // namespace kahuna::node
