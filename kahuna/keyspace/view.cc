#include "kahuna/keyspace/view.h"

#include <algorithm>

#include "kahuna/keyspace/pages.h"
#include "runtime/probe.h"

namespace kahuna::keyspace {

View::View(Records& records) : records_(records) {
  const auto stored = records.get("");
  if (!stored) return;
  const std::string_view bytes = stored->bytes;
  root_ = stored_as<Root>(bytes, records);
  for (size_t at = sizeof(Root); at < bytes.size(); at += sizeof(Jump))
    jumps_.push_back(stored_as<Jump>(bytes.substr(at), records));
}

std::string View::stored_root() const {
  std::string bytes(stored_bytes(root_));
  for (const Jump& jump : jumps_) bytes += stored_bytes(jump);
  return bytes;
}

bool View::is_skipped(int64_t revision) const {
  return std::ranges::any_of(
      jumps_, [&](const Jump& jump) { return jump.from < revision && revision < jump.to; });
}

Place View::past_jumps(Place place) const {
  for (const Jump& jump : jumps_)
    if (jump.from < revision_at(place) && revision_at(place) <= jump.to)
      place = first_place_of(jump.to + 1);
  return place;
}

std::string View::name(Shelf shelf, std::string_view rest) const {
  std::string name = number_part(root_.status.id);
  name.append(1, char(shelf)).append(rest);
  return name;
}

std::string View::change_name(Place place, std::string_view key) const {
  std::string found = name(Shelf::kChange, number_part(place));
  if (is_shared(place)) found += key_part(key);
  return found;
}

std::vector<std::string> View::keys_at(Place place, std::string_view from) {
  const std::string prefix = name(Shelf::kChange, number_part(place));
  std::vector<std::string> keys;
  records_.visit(change_name(place, from), behind(prefix),
                 [&](std::string_view found, std::string_view) {
                   keys.push_back(key_in(found.substr(prefix.size())));
                   return true;
                 });
  std::ranges::reverse(keys);
  return keys;
}

void View::visit_marks(Shelf shelf, const Keys& keys, const MarkVisitor& visitor) {
  const auto take = [&](std::string_view found, std::string_view bytes) {
    return visitor(found.substr(kShelfBytes), stored_as<Mark>(bytes, records_));
  };
  const std::string first = name(shelf, key_part(keys.key));
  if (keys.is_open() || keys.key < keys.end)
    records_.visit(first, keys.is_open() ? behind(name(shelf)) : name(shelf, key_part(keys.end)),
                   take);
  else if (keys.end.empty() && keys.key.size() <= kKeyBytesMax)
    if (const auto stored = records_.get(first)) take(first, stored->bytes);
}

Mark View::newest(std::string_view key) {
  for (const Shelf shelf : {Shelf::kKey, Shelf::kDeleted})
    if (const auto stored = records_.get(name(shelf, key_part(key))))
      return stored_as<Mark>(stored->bytes, records_);
  return {};
}

bool View::is_unchanged_since(const Keys& keys, int64_t revision) {
  bool is_unchanged = true;
  size_t read = 0;
  for (const Shelf shelf : {Shelf::kKey, Shelf::kDeleted})
    visit_marks(shelf, keys, [&](std::string_view, const Mark& mark) {
      return is_unchanged &= revision_at(mark.place) < revision && ++read < kPageRecords;
    });
  return is_unchanged;
}

Mark View::as_of(const Entry& entry, int64_t revision) {
  Mark mark = entry.mark;
  while (revision_at(mark.place) > revision) {
    Place next = mark.earlier[0];
    for (const Place far : mark.earlier)
      if (revision_at(far) > revision) next = far;
    const auto stored = next ? records_.get(change_name(next, entry.key)) : std::nullopt;
    if (!stored) return {};  // the key is younger, or a sweep has taken its deletion
    mark = stored_as<Mark>(stored->bytes, records_);
  }
  return mark;
}

Pair View::pair_at(Place place, std::string_view key, Mark* mark) {
  std::string bytes = records_.get(change_name(place, key)).value_or(Stored()).bytes;
  const auto found = stored_as<Mark>(bytes, records_);
  if (mark) *mark = found;
  if (bytes.size() != sizeof found + found.key_bytes + found.value_bytes)
    return records_.report_damage(), Pair();
  Pair pair = found.pair(bytes.substr(sizeof found, found.key_bytes));
  pair.value = std::move(bytes.erase(0, sizeof found + found.key_bytes));
  return pair;
}

View::Scan View::scan(const Keys& keys, int64_t revision, size_t most) {
  Scan scan;
  const auto take = [&](Shelf shelf, const Keys& within) {
    const size_t before = scan.entries.size();
    visit_marks(shelf, within, [&](std::string_view part, const Mark& mark) {
      if (mark.version > 0 || revision_at(mark.place) > revision)
        scan.entries.push_back({key_in(part), mark});
      return scan.entries.size() - before <= most;
    });
    std::ranges::inplace_merge(scan.entries, scan.entries.begin() + ptrdiff_t(before), {},
                               &Entry::key);
    if (scan.entries.size() <= most) return;
    scan.next = std::move(scan.entries[most].key);
    scan.entries.resize(most);
  };
  take(Shelf::kKey, keys);
  if (revision < root_.status.revision && scan.next != keys.key)
    take(Shelf::kDeleted, {keys.key, scan.next.empty() ? keys.end : scan.next});
  for (Entry& entry : scan.entries) entry.mark = as_of(entry, revision);
  std::erase_if(scan.entries, [](const Entry& entry) { return entry.mark.version == 0; });
  return scan;
}

void View::read_events(const Request& request, Reply& reply) {
  const Status& status = root_.status;
  const bool goes_on = !request.cursor.empty();
  const int64_t first =
      goes_on ? revision_at(number_in(request.cursor)) : std::max<int64_t>(request.revision, 1);
  if (first < status.compacted || is_skipped(first)) {
    reply.refusal = Refusal::kCompacted;
    reply.restored = jumps_.empty() ? 0 : jumps_.back().to;
    return;
  }
  reply.through = status.revision;
  if (first > status.revision) return;
  // The watch of a quiet key resumes far back in the history.
  if (!goes_on && !request.step.keys.key.empty() && is_unchanged_since(request.step.keys, first))
    return;
  // A cursor is a place, and then the next key there if the place is shared and partly read.
  std::vector<std::string> sharers;
  if (request.cursor.size() >= sizeof(Place) && is_shared(number_in(request.cursor)))
    sharers = keys_at(number_in(request.cursor), request.cursor.substr(sizeof(Place)));
  if (goes_on && sharers.empty() &&
      (request.cursor.size() != sizeof(Place) ||
       !records_.get(name(Shelf::kChange, request.cursor)))) {
    reply.refusal = Refusal::kMalformed;
    return;
  }
  Place place = past_jumps(
      std::max(goes_on ? number_in(request.cursor) : first_place_of(first), root_.swept));
  const size_t most = FAULT_POINT(keyspace_event_page_is_short) ? 2 : kPageRecords;
  for (size_t read = 1, bytes = 0; revision_at(place) <= status.revision; ++read) {
    Mark mark;
    if (sharers.empty() && is_shared(place)) sharers = keys_at(place, {});
    Pair pair = pair_at(place, sharers.empty() ? std::string_view() : sharers.back(), &mark);
    if (!sharers.empty()) sharers.pop_back();
    bytes += mark.key_bytes + mark.value_bytes;
    if (request.step.keys.key.empty() || request.step.keys.contains(pair.key)) {
      reply.events.push_back({std::move(pair)});
      if (request.step.wants_previous && mark.version != 1) {
        reply.events.back().previous = pair_at(mark.earlier[0], reply.events.back().pair.key);
        bytes += mark.key_bytes + mark.earlier_value_bytes;
      }
    }
    if (sharers.empty()) place = past_jumps(mark.next_place());
    if (read < most && bytes < kPageBytes && !(goes_on && mark.is_last)) continue;
    reply.through = revision_at(place) - 1;
    if (!mark.is_last) reply.cursor = number_part(place) + (sharers.empty() ? "" : sharers.back());
    return;
  }
}

Lease View::lease(int64_t id) {
  const auto stored = records_.get(name(Shelf::kLease, number_part(id)));
  const int64_t seconds = stored ? stored_as<LeaseRecord>(stored->bytes, records_).seconds : 0;
  if (seconds == 0) return {id};
  const auto left_ms = int64_t(stored->deadline.value() - records_.now().value());
  return {id, seconds, std::clamp<int64_t>((left_ms - 1) / 1000, 0, seconds)};
}

std::vector<std::string> View::keys_of(int64_t lease, std::string_view from, size_t most) {
  const std::string prefix = name(Shelf::kAttached, number_part(lease));
  std::vector<std::string> keys;
  records_.visit(prefix + key_part(from), behind(prefix),
                 [&](std::string_view found, std::string_view) {
                   keys.push_back(key_in(found.substr(prefix.size())));
                   return keys.size() < most;
                 });
  return keys;
}

void View::read_lease_keys(const Request& request, Reply& reply) {
  constexpr int64_t kKeysMax = 4 * kPageBytes / kKeyBytesMax;
  const int64_t limit = request.step.selection.limit;
  const auto most = size_t(limit > 0 ? std::min(limit, kKeysMax) : kKeysMax);
  const Lease found = lease(request.leases[0]);
  if (request.cursor.empty()) reply.leases = {found};
  if (found.granted_seconds == 0) return;
  for (std::string& key : keys_of(found.id, request.cursor, most + 1))
    (reply.step.pairs.size() < most ? reply.step.pairs.emplace_back().key : reply.cursor) =
        std::move(key);
}

void View::read_leases(const Request& request, Reply& reply) {
  records_.visit(
      name(Shelf::kLease, request.cursor), behind(name(Shelf::kLease)),
      [&](std::string_view found, std::string_view bytes) {
        const int64_t seconds = stored_as<LeaseRecord>(bytes, records_).seconds;
        if (reply.leases.size() == kPageRecords)
          reply.cursor = found.substr(kShelfBytes);
        else if (seconds > 0)
          reply.leases.push_back({int64_t(number_in(found.substr(kShelfBytes))), seconds});
        return reply.cursor.empty();
      });
}

}  // namespace kahuna::keyspace
