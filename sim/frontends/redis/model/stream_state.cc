#include "sim/frontends/redis/model/stream_state.h"

#include <fmt/core.h>

#include <charconv>

namespace kahuna::sim::redis {

EntryId entry_id_of(std::string_view text, uint64_t sequence) {
  EntryId id{0, sequence};
  const char* dash = std::from_chars(text.begin(), text.end(), id.first).ptr;
  if (dash != text.end()) std::from_chars(dash + 1, text.end(), id.second);
  return id;
}

std::string entry_id_text(EntryId id) {
  return fmt::format("{}-{}", id.first, id.second);
}

bool is_between(EntryId id, std::string_view low, std::string_view high) {
  if (low.starts_with('(') ? id <= entry_id_of(low.substr(1)) : id < entry_id_of(low)) return false;
  if (high.starts_with('(')) return id < entry_id_of(high.substr(1), UINT64_MAX);
  return high == "+" || id <= entry_id_of(high, UINT64_MAX);
}

int64_t GroupState::count_owned(const std::string& consumer) const {
  return std::ranges::count_if(pending,
                               [&](const auto& each) { return each.second.owner == consumer; });
}

Value StreamState::entry_reply(EntryId id) const {
  if (!entries.contains(id)) return Value::list({id_reply(id), Value::nil()});
  Value reply = Value::list({id_reply(id), Value::list({})});
  for (const std::string& text : entries.at(id)) reply.items[1].items.push_back(Value::bulk(text));
  return reply;
}

Value StreamState::range_reply(std::string_view low, std::string_view high, int64_t count,
                               bool is_reversed) const {
  std::vector<Value> found;
  for (const auto& [id, fields] : entries)
    if (is_between(id, low, high)) found.push_back(entry_reply(id));
  if (is_reversed) std::ranges::reverse(found);
  found.resize(std::min(std::ssize(found), count));
  return Value::list(std::move(found));
}

std::optional<int64_t> StreamState::ordinal_of(EntryId id) const {
  if (id != EntryId() && id < max_deleted) return std::nullopt;
  if (id == last_id) return added;
  if (has_gap_from(first_id()) || id > first_id()) return std::nullopt;
  return added - std::distance(entries.upper_bound(id), entries.end());
}

}  // namespace kahuna::sim::redis
