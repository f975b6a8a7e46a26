// The copy of an EventLog in the engine. Each node writes its own rows, and no snapshot carries them.
//
//   head    40 · partition id 8                  -> watch::StoredLog
//   events  40 · partition id 8 · log index 8    -> watch::Events, whole entries up to that index
#include <algorithm>
#include <bit>
#include <utility>

#include "kahuna/node/events/event_log.h"
#include "kahuna/partition/state/split_merge.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/table_writer.h"
#include "schemas/tables.h"
#include "schemas/watch_generated.h"

namespace kahuna::node {
namespace {

constexpr size_t kEventRowBytes = size_t{256} << 10;  // about
// Larger parts leave an eighth of the budget, so that a busy partition cannot starve a quiet one.
constexpr size_t kSmallPartsInBudget = 1024;

std::string with_number(std::string row, uint64_t number) {
  const uint64_t big_endian = std::byteswap(number);
  return row.append(reinterpret_cast<const char*>(&big_endian), sizeof big_endian);
}

std::string head_row(PartitionId partition) {
  return with_number(std::string(1, char(engine::RowKind::kEvents)), partition.value());
}

std::string event_row(PartitionId partition, Index last) {
  return with_number(head_row(partition), last.value());
}

}  // namespace

// --- reading ---

void EventLog::load(PartitionId partition, engine::Engine& engine) {
  const std::string head = head_row(partition), end = event_row(partition, Index(UINT64_MAX));
  Log log{.ended = clock_.now()};
  bool is_sound = true;
  const Result<> read = engine.scan(head, end, [&](std::string_view row, std::string_view value) {
    is_sound = row == head ? read_head_row(log, value) : read_event_row(log, value);
    return is_sound;
  });
  if (!read || !is_sound || FAULT_POINT(stored_events_are_damaged)) {
    SOMETIMES(stored_events_are_unreadable);
    bytes_ -= log.bytes;
    return other_rows_.remove_range(head, end);
  }
  if (!log.last) return;
  if (!log.events.empty()) SOMETIMES(stored_events_are_loaded);
  logs_[partition] = std::move(log);
  while (bytes_ > bytes_max_) make_room();
}

bool EventLog::read_head_row(Log& log, std::string_view value) {
  const auto body = Body<watch::StoredLog>::read(value);
  if (!body || !(*body)->gaps()) return false;
  const watch::StoredLog& stored = **body;
  log.floor = Index(stored.floor());
  log.floor_version = Timestamp(stored.floor_version());
  log.last = log.stored = Index(stored.last());
  for (const watch::Gap* gap : *stored.gaps())
    log.gaps.push_back({Index(gap->after()), Index(gap->last()), Timestamp(gap->version())});
  for (const watch::Source* source : all(stored.sources())) {
    auto keys = partition::decode_descriptor(view_of(source->keys()));
    if (!keys) return false;
    log.sources.push_back({Index(source->index()), *std::move(keys),
                           PartitionId(source->partition()), Index(source->last()),
                           Timestamp(source->version())});
  }
  return true;
}

bool EventLog::read_event_row(Log& log, std::string_view value) {
  const auto body = Body<watch::Events>::read(value);
  const auto events = all(body ? (*body)->events() : nullptr);
  if (events.empty() || Index(events.back()->index()) > log.last) return false;
  log.rows.emplace_back(events.back()->index());
  for (const watch::Event* each : events) {
    if (Index(each->index()) <= log.floor) continue;
    const Payload key{view_of(each->key())}, held{view_of(each->value())};
    append(log, {Index(each->index()), What(each->what()), held, key, key.text(), held.text(),
                 Revision(each->revision()), Timestamp(each->version())});
  }
  return true;
}

// --- writing ---

void EventLog::collect_rows(PartitionId partition, engine::WriteBatch& batch) {
  const auto found = logs_.find(partition);
  if (found == logs_.end()) return;
  Log& log = found->second;
  if (log.stored == log.last) return;
  if (!std::exchange(log.ignores_budget, false) &&
      !take_budget(std::min(log.unstored_bytes, log.bytes))) {
    SOMETIMES(events_exceed_the_budget);
    backlog_.insert(partition);
    return;
  }
  backlog_.erase(partition);
  batch.append(
      std::exchange(other_rows_, {}));  // they may remove or replace earlier rows of this log
  put_event_rows(partition, log, batch);
  log.stored = log.last;
  log.unstored_bytes = 0;
  put_head_row(partition, log, batch);
}

void EventLog::collect_other_rows(engine::WriteBatch& batch) {
  batch.append(std::exchange(other_rows_, {}));
  for (const PartitionId partition : std::exchange(trimmed_, {})) {
    Log& log = logs_.at(partition);
    for (; !log.rows.empty() && log.rows.front() <= log.floor; log.rows.pop_front())
      batch.remove(event_row(partition, log.rows.front()));
    put_head_row(partition, log, batch);
  }
}

bool EventLog::waive_budget(PartitionId partition) {
  const auto found = logs_.find(partition);
  if (found == logs_.end()) return false;
  Log& log = found->second;
  log.ignores_budget = log.stored != log.last;
  return log.ignores_budget;
}

bool EventLog::take_budget(size_t bytes) {
  const Time now = clock_.now();
  const int64_t millis = std::min((now - refilled_).millis(), kRefillSeconds * 1000);
  if (millis > 0) refilled_ = now;
  budget_ = std::min(bytes_max_, budget_ + bytes_max_ * size_t(millis) / (kRefillSeconds * 1000));
  const size_t reserve = bytes > bytes_max_ / kSmallPartsInBudget ? bytes_max_ / 8 : 0;
  if (bytes + reserve > budget_) return false;
  budget_ -= bytes;
  return true;
}

void EventLog::put_head_row(PartitionId partition, const Log& log, engine::WriteBatch& batch) {
  const Index last = std::max(log.stored, log.floor);
  batch.put(head_row(partition), make_body([&](auto& builder) {
              std::vector<watch::Gap> gaps;
              for (const Gap& gap : log.gaps)
                if (gap.last <= last)
                  gaps.emplace_back(gap.after.value(), gap.last.value(), gap.version.value());
              std::vector<flatbuffers::Offset<watch::Source>> sources;
              for (const Source& source : log.sources) {
                if (source.index > last) break;
                const auto keys = bytes_in(builder, partition::encode_descriptor(source.keys));
                sources.push_back(watch::CreateSource(builder, source.index.value(), keys,
                                                      source.partition.value(), source.last.value(),
                                                      source.version.value()));
              }
              return watch::CreateStoredLogDirect(builder, log.floor.value(),
                                                  log.floor_version.value(), last.value(), &gaps,
                                                  &sources);
            }));
}

[[gnu::flatten]] void EventLog::put_event_rows(PartitionId partition, Log& log,
                                               engine::WriteBatch& batch) {
  using Field = watch::Event;
  thread_local TableWriter writer;
  auto next = std::ranges::upper_bound(log.events, log.stored, {}, &Event::index);
  while (next != log.events.end()) {
    constexpr size_t kFieldBytes = 64;
    auto end = next;
    Index last;
    for (size_t bytes = 0;
         end != log.events.end() && (bytes < kEventRowBytes || end->index == last); ++end) {
      bytes += kFieldBytes + end->key.size() + end->value.size();
      last = end->index;
    }
    TableWriter::Table root = writer.table(writer.begin());
    const auto events = root.link(watch::Events::VT_EVENTS);
    root.end();
    const TableWriter::Link list = writer.vector(events, end - next);
    for (size_t i = 0; next != end; ++next, ++i) {
      TableWriter::Table table = writer.table(list[i]);
      table.add(Field::VT_REVISION, next->revision.value());
      table.add(Field::VT_VERSION, next->version.value());
      table.add(Field::VT_INDEX, next->index.value());
      const auto key = table.link(Field::VT_KEY);
      const auto value = table.link(Field::VT_VALUE, !next->value.empty());
      table.add(Field::VT_WHAT, next->what);
      table.end();
      writer.bytes(key, next->key);
      writer.bytes(value, next->value);
    }
    batch.put(event_row(partition, last), writer.view());
    log.rows.push_back(last);
  }
}

}  // namespace kahuna::node
