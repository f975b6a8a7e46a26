// XINFO.
#include "kahuna/gateway/redis/streams/progress.h"

namespace kahuna::gateway::redis::streams {
namespace {

constexpr uint64_t kFullCountDefault = 10;
constexpr size_t kInfoRowBytes = 14 * sizeof(Reply);

// A map that keeps the first error among its values.
class InfoMap {
 public:
  InfoMap& add(std::string_view name, Result<Reply> value) {
    if (!map_) return *this;
    if (value) {
      map_->items.push_back(bulk_reply(name));
      map_->items.push_back(*std::move(value));
    } else {
      map_ = std::move(value);
    }
    return *this;
  }
  InfoMap& count(std::string_view name, Result<uint64_t> value) {
    return value ? add(name, count_reply(*value)) : add(name, fail(std::move(value.error())));
  }
  Result<Reply> take() { return std::move(map_); }

 private:
  Result<Reply> map_ = Reply{.kind = Reply::Kind::kMap};
};

struct Inspection {
  Database& db;
  Stream& stream;
  Now now;
  std::optional<uint64_t> full_count;  // with FULL: the most entries of each list
  StreamGroups groups{stream};

  Result<Reply> pending_rows(const Group& group, const Consumer* owner) {
    ASSIGN_OR_RETURN(const auto pending, list_pending(db, stream, group, {owner, {}, *full_count}));
    std::vector<Reply> rows;
    for (const PendingEntry& entry : pending) {
      std::vector<Reply>& row = rows.emplace_back(list_reply(id_reply(entry.id))).items;
      if (!owner) row.push_back(bulk_reply(entry.consumer));
      row.push_back(Reply::integer(entry.delivered_ms));
      row.push_back(count_reply(entry.deliveries));
    }
    return Reply::list(std::move(rows));
  }

  Result<Reply> describe(const Group& group, const Consumer& consumer) {
    InfoMap map;
    map.add("name", bulk_reply(consumer.name));
    if (full_count)
      return map.add("seen-time", Reply::integer(consumer.seen_ms))
          .add("active-time", Reply::integer(consumer.active_ms))
          .count("pel-count", groups.count_pending(group, &consumer))
          .add("pending", pending_rows(group, &consumer))
          .take();
    return map.count("pending", groups.count_pending(group, &consumer))
        .add("idle", Reply::integer(idle_ms(consumer.seen_ms, now)))
        .add("inactive",
             Reply::integer(consumer.active_ms < 0 ? -1 : idle_ms(consumer.active_ms, now)))
        .take();
  }

  Result<Reply> consumer_rows(const Group& group) {
    std::vector<Reply> rows;
    const auto add = [&](const Consumer& consumer) -> Result<bool> {
      RETURN_IF_ERROR(reserve_element(db, kInfoRowBytes + consumer.name.size()));
      ASSIGN_OR_RETURN(rows.emplace_back(), describe(group, consumer));
      return true;
    };
    RETURN_IF_ERROR(groups.visit_consumers(group, add));
    return Reply::list(std::move(rows));
  }

  Result<Reply> describe(const Group& group) {
    InfoMap map;
    map.add("name", bulk_reply(group.name));
    if (!full_count)
      map.count("consumers", groups.count_consumers(group))
          .count("pending", groups.count_pending(group));
    const std::optional<int64_t> lag = lag_of(stream, group);
    map.add("last-delivered-id", id_reply(group.last_id))
        .add("entries-read",
             group.entries_read == -1 ? Reply::nil() : Reply::integer(group.entries_read))
        .add("lag", lag ? Reply::integer(*lag) : Reply::nil());
    if (full_count)
      map.count("pel-count", groups.count_pending(group))
          .add("pending", pending_rows(group, nullptr))
          .add("consumers", consumer_rows(group));
    return map.take();
  }

  Result<Reply> group_rows() {
    std::vector<Reply> rows;
    const auto add = [&](const Group& group) -> Result<bool> {
      RETURN_IF_ERROR(reserve_element(db, kInfoRowBytes + group.name.size()));
      ASSIGN_OR_RETURN(rows.emplace_back(), describe(group));
      return true;
    };
    RETURN_IF_ERROR(groups.visit(add));
    return Reply::list(std::move(rows));
  }

  Result<Reply> describe_stream() {
    // Clients expect the two sizes of Redis' radix tree. An estimate of the leaves stands in.
    const uint64_t leaves =
        std::min(stream.size(), 1 + (stream.entry_bytes() / collections::kPageBytes));
    InfoMap map;
    map.count("length", stream.size())
        .count("radix-tree-keys", leaves)
        .count("radix-tree-nodes", leaves + 1)
        .add("last-generated-id", id_reply(stream.history().last_id))
        .add("max-deleted-entry-id", id_reply(stream.history().max_deleted_id))
        .count("entries-added", stream.history().entries_added)
        .add("recorded-first-entry-id", id_reply(stream.first_id()));
    if (full_count)
      return map.add("entries", entries_reply(db, stream, {}, *full_count))
          .add("groups", group_rows())
          .take();
    return map.count("groups", groups.count())
        .add("first-entry", one_entry_reply(db, stream, {}))
        .add("last-entry", one_entry_reply(db, stream, {}, Direction::kBackward))
        .take();
  }
};

Result<uint64_t> parse_full_count(Args args) {
  const bool has_count = args.size() == 6 && is_keyword(args[4], "count");
  if (!is_keyword(args[3], "full") || (args.size() != 4 && !has_count))
    return refuse_subcommand(args);
  ASSIGN_OR_RETURN(const int64_t count, has_count ? parse_integer(args[5]) : -1);
  if (count < 0) return kFullCountDefault;
  return count == 0 ? kNoLimit : static_cast<uint64_t>(count);
}

}  // namespace

Result<Reply> xinfo(Args args, Database& db, Now now) {
  const std::string verb = lower_case(args[1]);
  if (!(verb == "stream" && args.size() >= 3) && !(verb == "groups" && args.size() == 3) &&
      !(verb == "consumers" && args.size() == 4))
    return other_subcommand(
        args, {"CONSUMERS key group", "GROUPS key", "STREAM key [FULL [COUNT count]]"});
  ASSIGN_OR_RETURN(Stream stream, open_stream(db, args[2]));
  if (!stream.exists()) return refuse("no such key");
  Inspection inspection{db, stream, now, {}};
  if (verb == "groups") return inspection.group_rows();
  if (verb == "consumers") {
    ASSIGN_OR_RETURN(const Group group, find_group(stream, args[3]));
    return inspection.consumer_rows(group);
  }
  if (args.size() > 3) {
    ASSIGN_OR_RETURN(inspection.full_count, parse_full_count(args));
  }
  return inspection.describe_stream();
}

}  // namespace kahuna::gateway::redis::streams
