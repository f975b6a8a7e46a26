#include "kahuna/node/cluster/progress.h"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <set>

#include "runtime/check.h"

namespace kahuna::node {

static_assert(sizeof(BootCounters::Entry) == 24, "the entry is its own encoding");

BootCounters BootCounters::decode(std::string_view bytes) {
  BootCounters table;
  const size_t count = bytes.size() / sizeof(Entry);
  if (count == 0 || count > kEntriesMax || bytes.size() % sizeof(Entry) != 0) return table;
  table.entries_.resize(count);
  std::memcpy(static_cast<void*>(table.entries_.data()), bytes.data(), bytes.size());
  return table;
}

std::string BootCounters::encode() const {
  if (entries_.empty()) return {};
  return {reinterpret_cast<const char*>(entries_.data()), entries_.size() * sizeof(Entry)};
}

void BootCounters::begin(NodeId self, uint64_t boot) {
  const auto own =
      std::ranges::stable_partition(entries_, [&](const Entry& e) { return e.node != self; });
  if (!own.empty() && own.back().boot == boot) return;
  // A refused copy makes no progress. So its restarts keep the boot in which it was taken.
  if (own.size() >= kOwnBootsMax)
    entries_.erase(own.back().count == 0 && own.end()[-2].count == 0 ? own.end() - 1 : own.begin());
  make_room(self);
  entries_.push_back({self, boot, 0});
}

void BootCounters::advance(NodeId self, uint64_t boot_number) {
  const auto own =
      std::ranges::stable_partition(entries_, [&](const Entry& e) { return e.node != self; });
  CHECK(!own.empty());
  own.back().count = std::max(own.back().count, boot_number << kNumberShift) + 1;
}

void BootCounters::observe(const Entry& entry, NodeId self) {
  const auto same = std::ranges::find_if(
      entries_, [&](const Entry& e) { return e.node == entry.node && e.boot == entry.boot; });
  if (same != entries_.end()) {
    if (same->count >= entry.count) return;
    entries_.erase(same);
  }
  make_room(self);
  entries_.push_back(entry);
}

void BootCounters::make_room(NodeId self) {
  if (entries_.size() < kEntriesMax) return;
  auto oldest = std::ranges::max_element(entries_, {}, [&](const Entry& entry) {
    return entry.node == self ? 0 : std::ranges::count(entries_, entry.node, &Entry::node);
  });
  for (auto it = oldest; it != entries_.end(); ++it)
    if (it->node == oldest->node && it->number() != 0 && it->number() < oldest->number())
      oldest = it;
  entries_.erase(oldest);
}

bool BootCounters::is_forgotten(const Entry& entry) const {
  // Even the largest cluster leaves room for so many. Fewer may be those of a clone.
  constexpr ptrdiff_t kRememberedMin = 5;
  const auto is_as_old = [&](const Entry& known) {
    return known.node == entry.node && known.number() <= entry.number();
  };
  return entry.number() != 0 && std::ranges::none_of(entries_, is_as_old) &&
         std::ranges::count(entries_, entry.node, &Entry::node) >= kRememberedMin;
}

void BootCounters::merge(const BootCounters& other, NodeId self) {
  const BootCounters latest = other.summary();
  for (const Entry& entry : latest.entries_)
    if (entry.node != self && entry.count > 0 && !is_forgotten(entry)) observe(entry, self);
}

void BootCounters::keep(const std::function<bool(NodeId)>& is_wanted) {
  std::erase_if(entries_, [&](const Entry& entry) { return !is_wanted(entry.node); });
}

BootCounters BootCounters::summary(NodeId owner) const {
  BootCounters table;
  std::set<NodeId> seen;
  for (const Entry& entry : std::views::reverse(entries_))
    if (seen.insert(entry.node).second || entry.node == owner) table.entries_.push_back(entry);
  std::ranges::reverse(table.entries_);
  return table;
}

BootCounters BootCounters::ended(NodeId owner) const {
  BootCounters table = *this;
  table.keep([&](NodeId node) { return node == owner; });
  if (!table.entries_.empty()) table.entries_.pop_back();
  return table;
}

std::optional<BootCounters::Entry> BootCounters::disproves(const BootCounters& claimed,
                                                           NodeId owner) const {
  for (const Entry& known : entries_) {
    if (known.node != owner) continue;
    for (const Entry& claim : claimed.entries_)
      if (claim.node == owner && claim.boot == known.boot && claim.count < known.count)
        return known;
  }
  return std::nullopt;
}

bool BootCounters::predates(const Boots& boots, NodeId owner) const {
  bool lacks_one = false;
  for (const Entry& known : entries_) {
    if (known.node != owner) continue;
    if (std::ranges::count(boots, known.boot, &Boot::nonce) > 0) return false;
    if (known.number() == 0) continue;
    if (can_have_been(boots, {known.number(), known.boot})) return false;
    lacks_one = true;
  }
  return lacks_one;
}

}  // namespace kahuna::node
