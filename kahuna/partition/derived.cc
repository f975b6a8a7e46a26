#include "kahuna/partition/derived.h"

#include <optional>
#include <utility>

#include "kahuna/partition/position.h"
#include "kahuna/partition/rows.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::partition {

Result<> Derived::load(engine::Engine& engine, const Descriptor& descriptor) {
  id_ = descriptor.id;
  const engine::RowRange records = rows_of(descriptor).front();
  walked_ = records.first;
  end_ = records.second;
  std::string value;
  ASSIGN_OR_RETURN(marked_, engine.get(make_derived_row(id_), value));
  kept_ = complete_ = marked_ || MUTANT(derived_rows_taken_for_complete);
  return {};
}

// The walk covers the engine's records. The names already cover the unsaved ones.
void Derived::begin(bool fresh) {
  kept_ = true;
  complete_ = fresh;
  recent_.fill({});
  unsaved_.merge(saving_);
}

void Derived::shrink(const Descriptor& descriptor, engine::WriteBatch& batch) {
  for (const auto& [from, to] : derived_rows_of(descriptor)) batch.remove_range(from, to);
  std::tie(walked_, end_) = rows_of(descriptor).front();
  marked_ = false;
  begin(/*fresh=*/false);
  Deadlines kept;
  for (const auto& [position, saved, now] : deadlines_.changes())
    if (descriptor.contains(position)) kept.note(position, saved, now);
  std::swap(deadlines_, kept);
}

void Derived::add_space(std::string_view position) {
  const std::string key = key_of(position);
  if (key.empty()) return;  // the record is not a key
  const std::string_view space = space_of(key);
  if (space.size() < key.size()) {
    std::string& recent = recent_[hash64(as_bytes(space)) % kRecent];
    if (recent == space && !recent.empty()) return;
    recent = space;
  }
  unsaved_.emplace(space);
}

void Derived::on_write(std::string_view position, const Head& before, const Head& after) {
  if (before.revision.value() < 0 && (kept_ || !MUTANT(upgrade_forgets_unsaved_names)))
    add_space(position);
  if (!kept_) return;
  const LogTime was = before.fields.deadline, is = after.fields.deadline;
  if (was == is || MUTANT(deadlines_not_saved)) return;
  deadlines_.note(position, was, is);
}

void Derived::Deadlines::note(std::string_view position, LogTime saved, LogTime now) {
  if (const auto known = places_.find(position); known != places_.end()) {
    known->second->now = now;
    return;
  }
  changes_.push_back({std::string(position), saved, now});
  places_[changes_.back().position] = &changes_.back();
}

void Derived::Deadlines::add(std::string_view position, LogTime now) {
  if (!places_.contains(position)) note(position, now, now);
}

void Derived::on_forget(const std::string& space) {
  unsaved_.erase(space);
  for (std::string& recent : recent_)
    if (recent == space) recent.clear();
  gone_.push_back(space);
}

void Derived::collect(engine::WriteBatch& batch) {
  for (const std::string& space : gone_) batch.remove(make_space_row(id_, space));
  gone_.clear();
  saving_.merge(unsaved_);
  unsaved_.clear();
  if (!kept_) return;
  for (const std::string& space : saving_)
    if (!MUTANT(names_not_saved)) batch.put(make_space_row(id_, space), {});
  for (const auto& [position, saved, now] : deadlines_.changes()) {
    if (saved && saved != now) batch.remove(make_mortal_row(id_, saved, position));
    // Until a walk is over, the engine may lack any.
    if (now && (saved != now || !marked_)) batch.put(make_mortal_row(id_, now, position), {});
  }
  std::swap(deadlines_saving_, deadlines_);
  deadlines_.clear();
  if (complete_ && !std::exchange(marked_, true)) batch.put(make_derived_row(id_), {});
}

Result<> Derived::walk(engine::Engine& engine, size_t records) {
  if (!walks()) return {};
  std::string next;
  bool malformed = false;
  size_t bytes = 0;
  const auto look = [&](std::string_view row, std::string_view value) {
    if (records-- == 0 || std::exchange(bytes, bytes + value.size()) > kWalkBytesMax) {
      next = row;
      return false;
    }
    const auto record = read_record_row(row, value);
    malformed = !record;
    if (malformed) return false;
    const std::string_view position = position_in_record_row(row);
    add_space(position);
    // A change made during the walk takes precedence.
    if (record->fields.deadline) deadlines_.add(position, record->fields.deadline);
    return true;
  };
  RETURN_IF_ERROR(engine.visit_rows({.from = walked_, .to = end_, .newest_only = true}, look));
  if (malformed) return fail(ErrorCode::kDamaged, "a malformed record row");
  complete_ = next.empty();
  walked_ = std::move(next);
  if (complete_) SOMETIMES(derived_rows_completed);
  return {};
}

Result<std::vector<Mortal>> Derived::first_mortal(engine::Engine& engine, const Mortal& after,
                                                  size_t count) const {
  std::vector<Mortal> first;
  const std::string from = make_mortal_row(id_, after.deadline, after.position) + '\0';
  const std::string end = make_mortal_row(id_.next(), {}, "");
  RETURN_IF_ERROR(engine.scan(from, end, [&](std::string_view row, std::string_view) {
    const auto [deadline, position] = read_mortal_row(row);
    first.push_back({deadline, std::string(position)});
    return first.size() < count;
  }));
  // Adds the unsaved deadlines that belong among the first ones.
  const bool whole = first.size() < count;
  const Mortal last = whole ? Mortal{LogTime(UINT64_MAX), {}} : first.back();
  for (const Deadlines* unsaved : {&deadlines_saving_, &deadlines_})
    for (const auto& change : unsaved->changes())
      if (Mortal mortal{change.now, change.position};
          change.now && mortal > after && mortal <= last)
        first.push_back(std::move(mortal));
  return first;
}

Result<> Derived::visit_spaces(engine::Engine& engine, std::string_view from,
                               const std::function<bool(std::string_view)>& visit) const {
  // Merges the engine's names with the unsaved ones.
  auto unsaved = unsaved_.lower_bound(from), saving = saving_.lower_bound(from);
  const auto next_pending = [&]() -> std::optional<std::string_view> {
    if (unsaved == unsaved_.end() && saving == saving_.end()) return std::nullopt;
    if (saving == saving_.end()) return *unsaved;
    if (unsaved == unsaved_.end()) return *saving;
    return std::min<std::string_view>(*unsaved, *saving);
  };
  const auto pass = [&](std::string_view space) {
    while (unsaved != unsaved_.end() && *unsaved <= space) ++unsaved;
    while (saving != saving_.end() && *saving <= space) ++saving;
  };
  bool more = true;
  const auto show_before = [&](std::optional<std::string_view> limit) {
    for (auto next = next_pending(); more && next && (!limit || *next < *limit);
         next = next_pending()) {
      more = visit(*next);
      pass(*next);
    }
  };
  RETURN_IF_ERROR(engine.scan(make_space_row(id_, from), make_space_row(id_.next(), ""),
                              [&](std::string_view row, std::string_view) {
                                const std::string_view space = space_in_row(row);
                                show_before(space);
                                if (!more) return false;
                                more = visit(space);
                                pass(space);
                                return more;
                              }));
  show_before(std::nullopt);
  return {};
}

}  // namespace kahuna::partition
