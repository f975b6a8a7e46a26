#include "kahuna/gateway/redis/streams/progress.h"

namespace kahuna::gateway::redis::streams {
namespace {

// The number of entries that were ever added up to that id; -1: unknown.
int64_t added_through(const Stream& stream, StreamId id) {
  const auto& [last_id, max_deleted_id, added] = stream.history();
  if (added == 0 || (stream.size() == 0 && id <= last_id)) return static_cast<int64_t>(added);
  if (id != StreamId() && id < max_deleted_id) return -1;
  if (id == last_id) return static_cast<int64_t>(added);
  if (id > stream.first_id() || max_deleted_id >= stream.first_id()) return -1;
  return static_cast<int64_t>(added - stream.size() + (id == stream.first_id() ? 1 : 0));
}

// Whether the group's count is known, and XDEL has left no gap ahead of it.
bool has_exact_count(const Stream& stream, const Group& group) {
  const StreamId deleted = stream.history().max_deleted_id;
  return group.entries_read != -1 && (deleted == StreamId() || deleted < group.last_id);
}

}  // namespace

void advance_group(const Stream& stream, Group& group, StreamId id) {
  const bool counts_on = has_exact_count(stream, group) && group.last_id >= stream.first_id() &&
                         group.entries_read < INT64_MAX;
  group.entries_read = counts_on ? group.entries_read + 1 : added_through(stream, id);
  group.last_id = id;
}

std::optional<int64_t> lag_of(const Stream& stream, const Group& group) {
  const auto& history = stream.history();
  if (stream.size() == 0 || std::max(group.last_id, history.max_deleted_id) < stream.first_id())
    return static_cast<int64_t>(stream.size());
  const int64_t read =
      has_exact_count(stream, group) ? group.entries_read : added_through(stream, group.last_id);
  if (read == -1) return std::nullopt;
  return static_cast<int64_t>(history.entries_added - static_cast<uint64_t>(read));
}

}  // namespace kahuna::gateway::redis::streams
