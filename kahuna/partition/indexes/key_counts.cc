#include "kahuna/partition/indexes/key_counts.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/names.h"
#include "kahuna/partition/indexes/scan.h"
#include "runtime/levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// The position behind all records of the keyspace or lease that has this record; empty: it is of neither.
std::string behind_its_owner(std::string_view position) {
  const size_t mark = position.find(std::string_view("\0\2", 2), space_start(position).size());
  return mark == std::string_view::npos ? "" : std::string(position.substr(0, mark + 1)) + '\3';
}

void add_all(std::vector<int64_t>& databases, const std::vector<int64_t>& more, int64_t sign = 1) {
  if (!more.empty()) databases.resize(kDatabases);
  for (size_t i = 0; i < more.size(); ++i) databases[i] += sign * more[i];
}

// The deadline that Redis clients see; 0: there is none.
int64_t own_deadline(const Head& head) {
  const auto stored = static_cast<int64_t>(head.alive ? head.fields.deadline.value() : 0);
  return is_held_ttl(stored) ? own_ttl_ms(stored).value_or(0) : stored;
}

}  // namespace

void KeyCounts::Chunk::add_expiring(std::string_view position, const Head& head, int64_t sign) {
  const int64_t deadline = own_deadline(head);
  if (deadline == 0) return;
  const size_t database = split_database(name_in(position)).database;
  if (database == 0 && !is_listed(position)) return;
  if (expiring.size() <= database) expiring.resize(database + 1);
  expiring[database].keys += sign;
  expiring[database].deadlines += sign * deadline;
}

void KeyCounts::Chunk::add_expiring(const Chunk& other, int64_t sign) {
  expiring.resize(std::max(expiring.size(), other.expiring.size()));
  for (size_t i = 0; i < other.expiring.size(); ++i) {
    expiring[i].keys += sign * other.expiring[i].keys;
    expiring[i].deadlines += sign * other.expiring[i].deadlines;
  }
}

void KeyCounts::on_deadline(std::string_view position, const Head& before, const Head& after) {
  if (own_deadline(before) == own_deadline(after) || !is_user_key(position)) return;
  Chunk& chunk = std::prev(chunks_.upper_bound(position))->second;
  if (!chunk.is_counted || chunk.lacks_expiring) return;
  chunk.add_expiring(position, before, -1);
  chunk.add_expiring(position, after, 1);
  has_changed_ = true;
}

std::vector<std::pair<int64_t, double>> KeyCounts::expiring(LogTime now) const {
  std::vector<std::pair<int64_t, double>> all;
  for (const auto& [start, chunk] : chunks_) {
    if (!chunk.is_counted || chunk.lacks_expiring) continue;
    all.resize(std::max(all.size(), chunk.expiring.size()));
    for (size_t i = 0; i < chunk.expiring.size(); ++i) {
      const auto [keys, deadlines] = chunk.expiring[i];
      all[i].first += keys;
      all[i].second += static_cast<double>(deadlines - (keys * static_cast<int64_t>(now.value())));
    }
  }
  return all;
}

void add_to_database(std::vector<int64_t>& databases, std::string_view position, int64_t keys) {
  const int database = split_database(name_in(position)).database;
  if (database == 0) return;
  databases.resize(kDatabases);
  databases[database] += keys;
}

std::vector<int64_t> KeyCounts::databases() const {
  std::vector<int64_t> all;
  for (const auto& [start, chunk] : chunks_) add_all(all, chunk.databases);
  return all;
}

void KeyCounts::append(std::string start, bool is_empty) {
  chunks_[std::move(start)] = {.is_counted = is_empty};
  add_up();
  has_changed_ = true;
}

KeyCounts KeyCounts::split(const std::string& start) {
  if (!chunks_.contains(start)) {
    Chunk& divided = std::prev(chunks_.upper_bound(start))->second;
    if (divided.records > 0) divided.is_counted = false;
    chunks_[start] = {.is_counted = divided.is_counted};
  }
  KeyCounts right(chunk_records_);
  for (auto it = chunks_.find(start); it != chunks_.end();)
    right.chunks_.insert(chunks_.extract(it++));
  has_changed_ = right.has_changed_ = true;
  add_up();
  return right;
}

void KeyCounts::on_write(std::string_view position, const Head& before, const Head& after) {
  const int keys = int{after.alive} - int{before.alive};
  const int records = int{after.revision.value() >= 0} - int{before.revision.value() >= 0};
  if (keys == 0 && records == 0) return;
  Chunk& chunk = std::prev(chunks_.upper_bound(position))->second;
  if (!after.alive) chunk.deleted = std::max(chunk.deleted, after.version);
  if (!chunk.is_counted) return;
  if (is_listed(position)) {
    chunk.keys += keys;
    if (total_) *total_ += keys;
  } else {
    add_to_database(chunk.databases, position, keys);
  }
  chunk.records += records;
  has_work_ |= needs_work(chunk);
  has_changed_ = true;
}

void KeyCounts::add_up() {
  total_ = 0;
  has_work_ = false;
  for (const auto& [start, chunk] : chunks_) {
    has_work_ |= needs_work(chunk);
    total_ = total_ && chunk.is_counted ? std::optional(*total_ + chunk.keys) : std::nullopt;
  }
}

Result<> KeyCounts::refine(engine::Engine& engine, const HeadCache& heads, const std::string& end) {
  const auto is_due = [this](const auto& each) { return needs_work(each.second); };
  auto it = std::ranges::find_if(chunks_, [](const auto& each) { return !each.second.is_counted; });
  if (it == chunks_.end()) it = std::ranges::find_if(chunks_, is_due);
  has_work_ = it != chunks_.end();
  if (!has_work_) return {};
  PositionRange rest{it->first, std::next(it) == chunks_.end() ? end : std::next(it)->first};
  Chunk front{.is_counted = true};
  WalkBudget budget{chunk_records_};
  std::string next, skip_to = rest.start;
  const auto count = [&](std::string_view position, const Head& head) {
    if (!budget.spend(head.value.size())) {
      next = position;
      return false;
    }
    if (!is_user_key(position)) return (skip_to = behind_its_owner(position)).empty();
    front.records += head.revision.value() >= 0 ? 1 : 0;
    front.keys += head.alive && is_listed(position) ? 1 : 0;
    if (!head.alive) front.deleted = std::max(front.deleted, head.version);
    if (head.alive) add_to_database(front.databases, position, 1);
    front.add_expiring(position, head, 1);
    return true;
  };
  while (!skip_to.empty() && (rest.end.empty() || skip_to < rest.end)) {
    rest.start = std::exchange(skip_to, {});
    RETURN_IF_ERROR(visit_records(engine, heads, {.range = rest, .skips_pages = true}, count));
  }
  Chunk whole = std::exchange(it->second, front);
  if (!next.empty()) {
    SOMETIMES(chunk_of_counts_is_divided);
    add_all(whole.databases, front.databases, -1);
    whole.add_expiring(front, -1);
    whole.keys -= front.keys;
    whole.records -= front.records;
    chunks_[next] = whole.is_counted ? std::move(whole) : Chunk();
  }
  has_changed_ = true;
  add_up();
  return {};
}

std::optional<KeyCounts::Sum> KeyCounts::sum(const PositionRange& within,
                                             const std::string& end) const {
  std::optional<Sum> sum;
  for (auto it = chunks_.lower_bound(within.start); it != chunks_.end(); ++it) {
    const std::string& its_end = std::next(it) == chunks_.end() ? end : std::next(it)->first;
    const bool is_inside = within.end.empty() || (!its_end.empty() && its_end <= within.end);
    if (!is_inside || !it->second.is_counted) break;
    if (!sum) sum = Sum{.range = {it->first, {}}};
    sum->range.end = its_end;
    sum->keys += it->second.keys;
  }
  return sum;
}

std::optional<KeyCounts::Deleted> KeyCounts::deleted_from(std::string_view position,
                                                          const PositionRange& within,
                                                          Timestamp since, bool descending) const {
  if (chunks_.empty() || position < chunks_.begin()->first) return std::nullopt;
  Deleted run;
  const std::string* bound = nullptr;
  for (auto it = std::prev(chunks_.upper_bound(position));; descending ? --it : ++it) {
    const Chunk& chunk = it->second;
    if (!chunk.is_counted || chunk.keys > 0 || chunk.deleted > since) break;
    run.records += chunk.records;
    run.newest = std::max(run.newest, chunk.deleted);
    const auto edge = descending ? it : std::next(it);
    bound = edge == chunks_.end() ? &within.end : &edge->first;
    if (descending ? *bound <= within.start || it == chunks_.begin() : *bound >= within.end) break;
  }
  if (!bound) return std::nullopt;
  run.bound = *bound;
  return run;
}

void KeyCounts::assume_deletions(Timestamp version) {
  for (auto& [start, chunk] : chunks_) chunk.deleted = std::max(chunk.deleted, version);
}

void KeyCounts::join_small_chunks() {
  for (auto it = chunks_.begin(); std::next(it) != chunks_.end();) {
    Chunk& left = it->second;
    const Chunk& right = std::next(it)->second;
    if (needs_work(left) || needs_work(right) || left.records + right.records > chunk_records_) {
      ++it;
      continue;
    }
    left.keys += right.keys;
    left.records += right.records;
    left.deleted = std::max(left.deleted, right.deleted);
    add_all(left.databases, right.databases);
    left.add_expiring(right, 1);
    chunks_.erase(std::next(it));
  }
}

// For each chunk four numbers: 1 if it is counted, keys, records, length of its start. The start follows.
// If the first number has the bit 2, the counts of the databases follow it. With the bit 4, its second byte
// says for how many databases the expiring keys and the sum of their deadlines come last.
std::optional<std::string> KeyCounts::collect(SemanticLevel level) {
  if (!std::exchange(has_changed_, false)) return std::nullopt;
  join_small_chunks();
  std::string value;
  for (const auto& [start, chunk] : chunks_) {
    const bool has_expiring = level >= kListingReadsLevel && !chunk.lacks_expiring;
    const uint64_t flags = (chunk.is_counted ? 1 : 0) | (chunk.databases.empty() ? 0 : 2) |
                           (has_expiring ? 4 | (chunk.expiring.size() << 8) : 0);
    for (const uint64_t number : {flags, chunk.keys, chunk.records, uint64_t{start.size()}})
      value += make_number_value(number);
    value += start;
    for (const int64_t keys : chunk.databases) value += make_number_value(keys);
    for (size_t i = 0; has_expiring && i < chunk.expiring.size(); ++i)
      value += make_number_value(chunk.expiring[i].keys) +
               make_number_value(chunk.expiring[i].deadlines);
  }
  return value;
}

bool KeyCounts::load(std::string_view value) {
  constexpr size_t kNumberBytes = 8, kHeaderBytes = 4 * kNumberBytes;
  const auto number = [&](size_t i) {
    return read_number_value(value.substr(i * kNumberBytes, kNumberBytes)).value_or(0);
  };
  while (value.size() >= kHeaderBytes && number(3) <= value.size() - kHeaderBytes) {
    Chunk& chunk = chunks_[std::string(value.substr(kHeaderBytes, number(3)))];
    chunk = {number(1), number(2), (number(0) & 1) != 0};
    const size_t databases = (number(0) & 2) != 0 ? kDatabases : 0;
    const size_t expiring = (number(0) >> 8) & 0xff;
    chunk.lacks_expiring = (number(0) & 4) == 0 && chunk.records > 0;
    value.remove_prefix(kHeaderBytes + number(3));
    if (value.size() < (databases + (2 * expiring)) * kNumberBytes) return false;
    for (size_t i = 0; i < databases; ++i) chunk.databases.push_back(int64_t(number(i)));
    value.remove_prefix(databases * kNumberBytes);
    for (size_t i = 0; i < expiring; ++i, value.remove_prefix(2 * kNumberBytes))
      chunk.expiring.push_back({int64_t(number(0)), int64_t(number(1))});
  }
  add_up();
  return value.empty() && !chunks_.empty();
}

}  // namespace kahuna::partition
