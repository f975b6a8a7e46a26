#include "kahuna/gateway/redis/streams/access.h"

#include "kahuna/gateway/redis/commands/values.h"

namespace kahuna::gateway::redis::streams {

Result<StreamId> parse_id(std::string_view text, uint64_t sequence) {
  if (const std::optional<StreamId> id = StreamId::read(text, sequence)) return *id;
  return refuse("Invalid stream ID specified as stream command argument");
}

Result<std::vector<StreamId>> parse_ids(Args texts) {
  std::vector<StreamId> ids;
  for (const std::string_view text : texts) {
    ASSIGN_OR_RETURN(ids.emplace_back(), parse_id(text));
  }
  return ids;
}

Result<StreamId> parse_bound(std::string_view text, uint64_t sequence) {
  if (text == "-") return StreamId();
  return text == "+" ? StreamId::max() : parse_id(text, sequence);
}

Result<IdRange> parse_range(std::string_view first, std::string_view last) {
  const auto parse = [](std::string_view text, bool is_last) -> Result<StreamId> {
    const uint64_t sequence = is_last ? UINT64_MAX : 0;
    if (!text.starts_with('(')) return parse_bound(text, sequence);
    ASSIGN_OR_RETURN(const StreamId excluded, parse_id(text.substr(1), sequence));
    if (const auto id = is_last ? excluded.previous() : excluded.next()) return *id;
    return refuse(is_last ? "invalid end ID for the interval"
                          : "invalid start ID for the interval");
  };
  IdRange range;
  ASSIGN_OR_RETURN(range.first, parse(first, false));
  ASSIGN_OR_RETURN(range.last, parse(last, true));
  return range;
}

Result<uint64_t> parse_clamped(std::string_view text) {
  ASSIGN_OR_RETURN(const int64_t number, parse_integer(text));
  return std::max<int64_t>(number, 0);
}

std::unexpected<Error> refuse_subcommand(Args args) {
  return refuse("unknown subcommand or wrong number of arguments for '" + printable(args[1]) +
                "'. Try " + (is_keyword(args[0], "xinfo") ? "XINFO" : "XGROUP") + " HELP.");
}

Result<Stream> open_stream(Database& db, std::string_view key) {
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(key));
  if (seen.exists && collections::type_of(seen.value) != collections::Type::kStream)
    return refuse(wrong_type());
  return Stream::open(db, key, seen.value);
}

Result<> store_stream(Database& db, Stream& stream) {
  ASSIGN_OR_RETURN(const std::string value, within_limits(stream.save()));
  db.replace(stream.key(), value);
  return {};
}

Result<Group> find_key_and_group(Stream& stream, std::string_view name, std::string_view context) {
  ASSIGN_OR_RETURN(std::optional<Group> group, StreamGroups(stream).find(name));
  if (group) return *std::move(group);
  return refuse(Reply::error("NOGROUP No such key '" + printable(stream.key()) +
                             "' or consumer group '" + printable(name) + "'" +
                             std::string(context)));
}

Result<Group> find_group(Stream& stream, std::string_view name) {
  ASSIGN_OR_RETURN(std::optional<Group> group, StreamGroups(stream).find(name));
  if (group) return *std::move(group);
  return refuse(Reply::error("NOGROUP No such consumer group '" + printable(name) +
                             "' for key name '" + printable(stream.key()) + "'"));
}

Reply id_reply(StreamId id) {
  return Reply::bulk(id.text());
}

Result<Reply> entry_reply(Database& db, StreamId id, Stream::Fields fields) {
  size_t bytes = 2 * sizeof(Reply);
  for (const std::string_view text : fields) bytes += sizeof(Reply) + text.size();
  RETURN_IF_ERROR(reserve_element(db, bytes));
  std::vector<Reply> texts;
  texts.reserve(fields.size());
  for (const std::string_view text : fields) texts.push_back(bulk_reply(text));
  return list_reply(id_reply(id), Reply::list(std::move(texts)));
}

Result<Reply> entries_reply(Database& db, Stream& stream, IdRange range, uint64_t count,
                            Direction direction) {
  std::vector<Reply> entries;
  const auto add = [&](StreamId id, Stream::Fields fields) -> Result<bool> {
    ASSIGN_OR_RETURN(entries.emplace_back(), entry_reply(db, id, fields));
    return entries.size() < count;
  };
  RETURN_IF_ERROR(stream.visit(range, direction, add));
  return Reply::list(std::move(entries));
}

Result<Reply> one_entry_reply(Database& db, Stream& stream, IdRange range, Direction direction) {
  ASSIGN_OR_RETURN(Reply found, entries_reply(db, stream, range, 1, direction));
  return found.items.empty() ? Reply::nil() : std::move(found.items[0]);
}

Result<std::vector<PendingEntry>> list_pending(Database& db, Stream& stream, const Group& group,
                                               const PendingQuery& query) {
  std::vector<PendingEntry> entries;
  if (query.count == 0) return entries;
  const auto add = [&](const PendingEntry& entry) -> Result<bool> {
    if (entry.delivered_ms > query.delivered_ms_max) return true;
    RETURN_IF_ERROR(reserve_element(db, (4 * sizeof(Reply)) + entry.consumer.size()));
    entries.push_back(entry);
    return entries.size() < query.count;
  };
  RETURN_IF_ERROR(StreamGroups(stream).visit_pending(group, query.owner, query.range, add));
  return entries;
}

}  // namespace kahuna::gateway::redis::streams
