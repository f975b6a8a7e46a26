#include "sim/frontends/redis/model/stream_info.h"

namespace kahuna::sim::redis {
namespace {

class StreamReport {
 public:
  StreamReport(const StreamState& stream, Arguments words, TimeBounds now)
      : stream_(stream),
        now_(now),
        is_full_(words.has("FULL")),
        count_(words.limit_after("COUNT", 10)) {}

  Value whole() const {
    Value map = Value::list({});
    put(map, "length", Value::integer(std::ssize(stream_.entries)));
    for (const char* name : {"radix-tree-keys", "radix-tree-nodes"})
      put(map, name, Value::integer(0, INT32_MAX));
    put(map, "last-generated-id", id_reply(stream_.last_id));
    put(map, "max-deleted-entry-id", id_reply(stream_.max_deleted));
    put(map, "entries-added", Value::integer(stream_.added));
    put(map, "recorded-first-entry-id", id_reply(stream_.first_id()));
    if (is_full_) {
      put(map, "entries", stream_.range_reply("-", "+", count_));
      put(map, "groups", groups());
      return map;
    }
    const bool is_empty = stream_.entries.empty();
    put(map, "groups", Value::integer(std::ssize(stream_.groups)));
    put(map, "first-entry", is_empty ? Value::nil() : stream_.entry_reply(stream_.first_id()));
    put(map, "last-entry",
        is_empty ? Value::nil() : stream_.entry_reply(stream_.entries.rbegin()->first));
    return map;
  }

  Value groups() const {
    Value rows = Value::list({});
    for (const auto& [name, group] : stream_.groups) {
      Value& map = rows.items.emplace_back(Value::list({}));
      put(map, "name", Value::bulk(name));
      if (!is_full_) {
        put(map, "consumers", Value::integer(std::ssize(group.consumers)));
        put(map, "pending", Value::integer(std::ssize(group.pending)));
      }
      put(map, "last-delivered-id", id_reply(group.last_delivered));
      put(map, "entries-read",
          group.entries_read ? Value::integer(*group.entries_read) : Value::nil());
      put(map, "lag", lag(group));
      if (!is_full_) continue;
      put(map, "pel-count", Value::integer(std::ssize(group.pending)));
      put(map, "pending", pending(group, ""));
      put(map, "consumers", consumers(group));
    }
    return rows;
  }

  Value consumers(const GroupState& group) const {
    Value rows = Value::list({});
    for (const auto& [name, consumer] : group.consumers) {
      const auto& [seen, active] = consumer;
      Value& map = rows.items.emplace_back(Value::list({}));
      put(map, "name", Value::bulk(name));
      if (is_full_) {
        put(map, "seen-time", seen.reply());
        put(map, "active-time", active ? active->reply() : Value::integer(-1));
        put(map, "pel-count", Value::integer(group.count_owned(name)));
        put(map, "pending", pending(group, name));
      } else {
        put(map, "pending", Value::integer(group.count_owned(name)));
        put(map, "idle", seen.idle_at(now_).reply());
        put(map, "inactive", active ? active->idle_at(now_).reply() : Value::integer(-1));
      }
    }
    return rows;
  }

 private:
  static void put(Value& map, const char* name, Value value) {
    map.items.push_back(Value::bulk(name));
    map.items.push_back(std::move(value));
  }

  Value lag(const GroupState& group) const {
    const EntryId first = stream_.first_id(), last = group.last_delivered;
    if (stream_.entries.empty() || (last < first && !stream_.has_gap_from(first)))
      return Value::integer(std::ssize(stream_.entries));
    std::optional<int64_t> read = group.entries_read;
    if (!read || stream_.has_gap_from(last)) read = stream_.ordinal_of(last);
    return read ? Value::integer(stream_.added - *read) : Value::nil();
  }

  // An empty `owner` stands for all.
  Value pending(const GroupState& group, const std::string& owner) const {
    std::vector<Value> rows;
    for (const auto& [id, each] : group.pending) {
      if (std::ssize(rows) == count_ || (!owner.empty() && owner != each.owner)) continue;
      std::vector<Value> row{id_reply(id), each.delivered.reply(), Value::integer(each.deliveries)};
      if (owner.empty()) row.insert(row.begin() + 1, Value::bulk(each.owner));
      rows.push_back(Value::list(std::move(row)));
    }
    return Value::list(std::move(rows));
  }

  const StreamState& stream_;
  const TimeBounds now_;
  const bool is_full_;
  const int64_t count_;  // the most rows of each list
};

}  // namespace

Value inspect_stream(const StreamState& stream, Arguments words, TimeBounds now) {
  const StreamReport report(stream, words, now);
  if (words[1] == "STREAM") return report.whole();
  if (words[1] == "GROUPS") return report.groups();
  const auto group = stream.groups.find(words[3]);
  return group == stream.groups.end() ? Value::error("NOGROUP") : report.consumers(group->second);
}

}  // namespace kahuna::sim::redis
