// The reads of a partition's applied state: of one key, of ranges, and of its indexes.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/indexes/forgotten_names.h"
#include "kahuna/partition/indexes/tombstones.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/partition/state/kept_history.h"
#include "kahuna/partition/state/list.h"
#include "kahuna/partition/state/state.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

std::unexpected<Error> indexes_incomplete() {
  return fail(ErrorCode::kUnavailable,
              "this node is still indexing its keys, after an upgrade or a replacement of its "
              "data; try again in a moment");
}

}  // namespace

Result<const Head*> StateMachine::State::head(std::string_view position, bool is_prefetch) {
  if (const Head* cached = heads.find(position)) return cached;
  auto stored = stored_head(position, kLatest);
  if (!stored) return fail(std::move(stored.error()));
  if (!stored->alive) stored->value = {};
  return heads.add(position, *stored, is_prefetch);
}

Result<Head> StateMachine::State::stored_head(std::string_view position, Timestamp at) {
  make_record_row(position, at, Index(UINT64_MAX), UINT32_MAX, from_row);
  to_row.assign(from_row, 0, from_row.size() - engine::kVersionSuffixBytes).back() = '\x02';
  ASSIGN_OR_RETURN(
      const bool found,
      engine.first({.from = from_row, .to = to_row, .is_one_position = true}, row, value));
  if (!found) return Head();
  const auto record = read_record_row(row, value);
  if (!record) return damaged("record", descriptor);
  return head_of(*record);
}

Result<Head> StateMachine::State::head_at(const std::string& position, Timestamp at,
                                          Markers markers, bool caches) {
  Result<Head> found = head_or_gap_at(position, at, caches);
  if (!found || !is_history_gap(found->fields)) return found;
  const bool is_marked = is_marker(found->fields, found->value);
  if (is_marked) SOMETIMES(read_meets_a_dropped_value);
  if (is_marked && markers == Markers::kWithoutValue) {
    found = without_value(*found);
  } else {
    found = refuse_gap(position, found->version, is_marked);
  }
  return found;
}

Result<Head> StateMachine::State::head_or_gap_at(const std::string& position, Timestamp at,
                                                 bool caches) {
  ASSIGN_OR_RETURN(const Head* newest, caches ? head(position) : heads.peek(position));
  if (newest && newest->version > at) newest = heads.find_pinned(position, at);
  return newest ? *newest : stored_head(position, at);
}

Result<> StateMachine::State::visit_counted(const PositionRange& range, Timestamp since,
                                            Timestamp at, bool counts_all,
                                            const RecordVisitor& visit) {
  if (counts_all)
    return visit_records(
        engine, heads,
        {.range = range, .at = at, .skips_pages = true, .markers = Markers::kWithoutValue}, visit);
  const TombstoneSkipper skipper{engine, heads, derived, std::min(since, at)};
  return skipper.visit_since(range, at, visit);
}

Result<bool> StateMachine::State::is_unchanged(const PositionRange& range, Timestamp since,
                                               Timestamp now, size_t& rows, std::string& next,
                                               bool counts_all) {
  bool unchanged = true;
  RETURN_IF_ERROR(visit_counted(range, since, now, counts_all,
                                [&](std::string_view position, const Head& head) {
                                  if (head.revision.value() < 0) return true;
                                  if (rows == 0) {
                                    next = position;
                                    return false;
                                  }
                                  --rows;
                                  unchanged = head.version <= since;
                                  return unchanged;
                                }));
  return unchanged;
}

Result<uint64_t> StateMachine::State::sum_of(const PositionRange& range, size_t& rows, Timestamp at,
                                             RangeSum sum, bool counts_all) {
  const auto add = [&](std::string_view position, const Head& head) {
    sum.value = add_to_sum(sum.value, key_of(position), head.revision.value(),
                           sum.has_identities ? seen(position, head).identity : 0);
  };
  RETURN_IF_ERROR(
      visit_counted(range, at, at, counts_all, [&](std::string_view position, const Head& head) {
        if (head.revision.value() < 0) return true;
        if (rows == 0) return false;
        --rows;
        if (head.alive) add(position, head);
        return true;
      }));
  return sum.value;
}

Result<> StateMachine::get(std::string_view key, Timestamp at, std::optional<Record>& record) {
  State& state = *state_;
  assign_position(key, state.key_position);
  if (!state.descriptor.contains(state.key_position))
    return fail(ErrorCode::kWrongPartition, "the key belongs to another partition");
  Result<Head> head = state.head_at(state.key_position, at);
  if (!head) return fail(std::move(head.error()));
  if (!head->alive) return {};
  if (const ReadableHistory past(state.engine, state.heads, state.limits); past.may_hide(at))
    RETURN_IF_ERROR(past.check(state.key_position, at));
  state.prefix_sizes.on_read(state.key_position, state.version);
  append_all(record.emplace().value, head->value);
  record->revision = head->revision;
  record->stamp = state.stamp_of(head->version);
  record->version = head->version;
  record->fields = head->fields;
  record->created = head->created;
  return {};
}

Result<std::optional<Record>> StateMachine::get(std::string_view key, Timestamp at) {
  std::optional<Record> record;
  RETURN_IF_ERROR(get(key, at, record));
  return record;
}

Result<std::optional<std::string_view>> StateMachine::page(std::string_view name, Revision of_key) {
  State& state = *state_;
  const std::string position = position_of(name);
  std::string owner = position.substr(0, owner_bytes_of_page(position));
  if (owner.empty()) return std::nullopt;
  owner.back() = '\1';
  if (!state.descriptor.contains(owner) || state.transactions.find(owner) ||
      state.transactions.find(position))
    return std::nullopt;
  ASSIGN_OR_RETURN(const Head* head, state.head(owner));
  if (!head->alive || head->revision != of_key) return std::nullopt;
  ASSIGN_OR_RETURN(head, state.head(position));
  return head->value;
}

void StateMachine::set_inspecting(bool is_inspecting) {
  state_->prefix_sizes.set_inspecting(is_inspecting);
}

Result<StateMachine::Seen> StateMachine::seen(const std::string& position, Timestamp at) {
  ASSIGN_OR_RETURN(const Head head, state_->head_at(position, at, Markers::kWithoutValue));
  return state_->seen(position, head);
}

StateMachine::Seen StateMachine::State::seen(std::string_view position, const Head& head) const {
  // An ephemeral store begins an unknown key above the revisions that it may have lost. A
  // transaction counts on from the revision that it reads, so the key looks like an expired one.
  if (limits.forgotten_names && head.revision.value() < 0) {
    const ForgottenNames& names = *limits.forgotten_names;
    const Revision next = names.is_complete() ? names.next_revision(position) : first_token;
    const Revision last(next.value() - 1);
    return {last, {}, false, identity_of_absent(last), last.value() >= 0};
  }
  return {head.revision, head.version, head.alive,
          head.alive ? identity_of(head.version, head.fields.deadline, merges.shifts.at(position))
                     : identity_of_absent(head.revision),
          is_expired(head.fields)};
}

uint64_t StateMachine::identity(std::string_view key, const Record& record) const {
  const DeadlineShifts& shifts = state_->merges.shifts;
  const bool is_shifted = record.fields.deadline && !shifts.by_start.empty();
  return identity_of(record.version, record.fields.deadline,
                     is_shifted ? shifts.at(position_of(key)) : 0);
}

Result<uint64_t> StateMachine::sum_of(const PositionRange& range, size_t& rows, Timestamp at,
                                      RangeSum before) {
  return state_->sum_of(range, rows, at, before);
}

Result<bool> StateMachine::is_unchanged(const PositionRange& range, Timestamp since, Timestamp now,
                                        size_t& rows, std::string& next) {
  return state_->is_unchanged(range, since, now, rows, next);
}

Result<std::optional<Record>> StateMachine::record_at(const std::string& position) {
  State& state = *state_;
  if (!state.descriptor.contains(position))
    return fail(ErrorCode::kWrongPartition, "the lease belongs to another partition");
  ASSIGN_OR_RETURN(const Head* head, state.head(position));
  return head->alive ? std::optional(state.public_record(*head)) : std::nullopt;
}

Result<> StateMachine::visit(
    const PositionRange& range,
    const std::function<bool(std::string_view position, const Record& record)>& visit) {
  State& state = *state_;
  return visit_live_records(state.engine, state.heads, state.gaps, range,
                            [&](std::string_view position, const Head& head) {
                              return visit(position, state.public_record(head));
                            });
}

Result<ScanPage> StateMachine::scan(const ScanRequest& request) {
  State& state = *state_;
  auto page = scan_bucket(state.engine, state.heads, state.derived, state.descriptor, request);
  if (const ReadableHistory past(state.engine, state.heads, state.limits);
      page && past.may_hide(request.at) && request.only == ScanRequest::Only::kAll)
    for (const ScanItem& item : page->items)
      RETURN_IF_ERROR(past.check(position_of(item.key), request.at));
  if (page)
    for (ScanItem& item : page->items) item.record.stamp = state.stamp_of(item.record.version);
  if (page && state.prefix_sizes.caches() && request.only == ScanRequest::Only::kAll)
    for (const ScanItem& item : page->items)
      state.prefix_sizes.on_read(position_of(item.key), state.version);
  return page;
}

Result<std::vector<ScanItem>> StateMachine::reserved(std::string_view prefix) {
  CHECK(prefix.starts_with(kReservedPrefix));
  State& state = *state_;
  std::string start = position_of(prefix);
  start.resize(start.size() - 2);  // without the terminator
  std::vector<ScanItem> items;
  const auto take = [&](std::string_view position, const Record& record) {
    if (!position.starts_with(start)) return false;
    items.push_back({key_of(position), record});
    return true;
  };
  RETURN_IF_ERROR(visit({start, state.descriptor.end}, take));
  return items;
}

Result<std::vector<Version>> StateMachine::history(std::string_view key, Revision from,
                                                   size_t limit) {
  State& state = *state_;
  const std::string position = position_of(key);
  if (!state.descriptor.contains(position))
    return fail(ErrorCode::kWrongPartition, "the key belongs to another partition");
  std::vector<Version> versions;
  size_t bytes = 0;
  Timestamp newer;
  const auto take = [&](const Head& head) {
    const bool is_overwritten = std::exchange(newer, head.version) == head.version;
    if (head.revision > from || is_history_gap(head.fields)) return true;
    if (versions.size() == limit || bytes > kScanBytesMax) return false;
    bytes += head.value.size();
    versions.push_back({head.alive, state.public_record(head)});
    if (is_overwritten) versions.back().record.version = unusable_version(head.version);
    return true;
  };
  RETURN_IF_ERROR(ReadableHistory(state.engine, state.heads, state.limits).visit(position, take));
  return versions;
}

Result<ListPage> StateMachine::list(const ListRequest& request) {
  if (!state_->derived.has_all_names()) return indexes_incomplete();
  const auto read = [&](const Names::Key& key) -> Result<Seen> {
    const bool has_details = key.revision.value() >= 0;
    if (key.since && *key.since <= request.at && (has_details || request.names_only) &&
        !request.deadlines && !request.of_redis && !state_->heads.contains(key.position))
      return Seen{key.revision, has_details ? *key.since : Timestamp(), true};
    // A long listing would evict the heads of all hot keys.
    ASSIGN_OR_RETURN(const Head head, state_->head_at(key.position, request.at,
                                                      Markers::kWithoutValue, /*caches=*/false));
    if (request.of_redis && !is_of_redis(head.fields, head.value)) {
      if (!head.alive || !head.value.empty()) return Seen();
      // A short retention drops the mark with the value, and the key's newest write still has it.
      ASSIGN_OR_RETURN(const Head newest,
                       state_->head_at(key.position, kLatest, Markers::kWithoutValue, false));
      if (!is_of_redis(newest.fields, newest.value)) return Seen();
    }
    if (request.deadlines && head.alive && has_time_to_live(head.fields))
      request.deadlines->push_back({head.fields.deadline, key.position});
    return Seen{head.revision, head.version, head.alive};
  };
  return list_keys(state_->derived.names, read, request);
}

Result<std::optional<uint64_t>> StateMachine::count(Timestamp at) {
  constexpr int kStepsMax = 6;  // enough for the chunk that a split has divided
  State& state = *state_;
  KeyCounts& counts = state.derived.counts;
  for (int step = 0; !counts.total(); ++step) {
    if (step == kStepsMax) return indexes_incomplete();
    RETURN_IF_ERROR(counts.refine(state.engine, state.heads, state.descriptor.end));
  }
  if (at < state.derived.names.floor()) return std::nullopt;
  const PositionRange all{state.descriptor.start, state.descriptor.end};
  const int64_t later = state.derived.names.growth_since(all, at);
  return *counts.total() - later;
}

std::vector<int64_t> StateMachine::count_databases(Timestamp at) const {
  std::vector<int64_t> counts = state_->derived.counts.databases();
  state_->derived.names.undo_growth(at, counts);
  return counts;
}

std::vector<std::pair<int64_t, double>> StateMachine::count_expiring(LogTime now) const {
  return state_->derived.counts.expiring(now);
}

Result<bool> StateMachine::has_same_names(const PositionRange& prefix, Timestamp since,
                                          Timestamp now, size_t& rows) {
  if (const auto changed = state_->derived.names.has_changes(prefix, since, now)) return !*changed;
  if (!since) return false;
  SOMETIMES(validation_lists_a_prefix);
  constexpr size_t kPageKeys = 1000;
  const std::string text = prefix_of_range(prefix.start);
  const auto sum_at = [&](Timestamp at, size_t& left) -> Result<uint64_t> {
    uint64_t sum = 0;
    std::string from;
    do {
      ASSIGN_OR_RETURN(ListPage page, list({.prefix = text,
                                            .from = from,
                                            .limit = kPageKeys,
                                            .at = at,
                                            .names_only = true,
                                            .of_redis = is_prefix_range_of_redis(prefix.end)}));
      for (const ListItem& item : page.items) sum = add_to_sum(sum, item.key, 0);
      from = std::move(page.next);
      left -= std::min(left, from.empty() ? page.items.size() : kPageKeys);
    } while (!from.empty() && left > 0);
    return sum;
  };
  size_t earlier_rows = rows;
  ASSIGN_OR_RETURN(const uint64_t before, sum_at(since, earlier_rows));
  ASSIGN_OR_RETURN(const uint64_t after, sum_at(now, rows));
  rows = std::min(rows, earlier_rows);
  return before == after;
}

}  // namespace kahuna::partition
