#include "kahuna/gateway/redis/streams/reads.h"

#include "kahuna/gateway/redis/streams/delivery.h"

namespace kahuna::gateway::redis::streams {
namespace {

Result<int64_t> parse_block_ms(std::string_view text) {
  const std::optional<int64_t> ms = read_integer(text);
  if (!ms) return refuse("timeout is not an integer or out of range");
  if (*ms < 0) return refuse("timeout is negative");
  return *ms;
}

Result<int64_t> parse_claim_idle_ms(std::string_view text) {
  const std::optional<int64_t> ms = read_integer(text);
  if (!ms) return refuse("min-idle-time is not an integer or out of range");
  if (*ms < 0) return refuse("min-idle-time must be a positive integer");
  return *ms;
}

std::unexpected<Error> refuse_group_option(const std::string& option) {
  return refuse("The " + option +
                " option is only supported by XREADGROUP. You called XREAD instead.");
}

std::unexpected<Error> refuse_unbalanced(bool has_group) {
  return refuse(std::string("Unbalanced '") + (has_group ? "xreadgroup" : "xread") +
                "' list of streams: for each stream key an ID" +
                (has_group ? " or '>'" : ", '+', or '$'") + " must be specified.");
}

// The texts are those of Redis' replies.
Result<> check_read_id(const Read& read, std::string_view id) {
  if (id == ">" && !read.group)
    return refuse(
        "The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> "
        "option.");
  if (is_relative_id(id) && read.group) {
    const std::string name = id == "$" ? "The $ ID" : "The \"+\" ID";
    return refuse(name +
                  " is meaningless in the context of XREADGROUP: you want to read the history of "
                  "this consumer by specifying a proper ID, or use the > ID to get new messages. " +
                  name + " would just return an empty result set.");
  }
  if (id != ">" && !is_relative_id(id)) RETURN_IF_ERROR(parse_id(id));
  return {};
}

Result<Reply> read_alone(Database& db, Stream& stream, const Read& read, std::string_view id) {
  if (id == "+") return entries_reply(db, stream, {}, 1, Direction::kBackward);
  const std::optional<StreamId> first = id == "$" ? std::nullopt : StreamId::read(id)->next();
  return first ? entries_reply(db, stream, {*first}, read.count) : Reply::list({});
}

// With CLAIM each entry also has its idle time and its earlier deliveries.
Result<Reply> read_undelivered(Delivery& delivery, const Read& read) {
  if (!read.claim_idle_ms) return delivery.read_new(read.count, read.is_acknowledged);
  ASSIGN_OR_RETURN(Reply entries, delivery.claim_idle(*read.claim_idle_ms, read.count));
  if (entries.items.size() == read.count) return entries;
  ASSIGN_OR_RETURN(Reply fresh,
                   delivery.read_new(read.count - entries.items.size(), read.is_acknowledged));
  for (Reply& entry : fresh.items) {
    entry.items.insert(entry.items.end(), 2, count_reply(0));
    entries.items.push_back(std::move(entry));
  }
  return entries;
}

Result<Reply> read_in_group(Database& db, Stream& stream, const Read& read, std::string_view id,
                            Now now) {
  ASSIGN_OR_RETURN(Group group, find_group(stream, *read.group));
  ASSIGN_OR_RETURN(Delivery delivery,
                   Delivery::begin(db, stream, std::move(group), read.consumer, now));
  ASSIGN_OR_RETURN(Reply entries, id == ">" ? read_undelivered(delivery, read)
                                            : delivery.read_again(*StreamId::read(id), read.count));
  RETURN_IF_ERROR(delivery.finish());
  return entries;
}

}  // namespace

Result<Read> parse_read(Args args) {
  const bool has_group = is_keyword(args[0], "xreadgroup");
  Read read;
  for (size_t i = 1; i < args.size() && read.keys.empty(); ++i) {
    const size_t left = args.size() - i - 1;
    if (left > 0 && is_keyword(args[i], "block")) {
      ASSIGN_OR_RETURN(read.block_ms, parse_block_ms(args[++i]));
    } else if (left > 0 && is_keyword(args[i], "count")) {
      ASSIGN_OR_RETURN(read.count, parse_clamped(args[++i]));
      if (read.count == 0) read.count = kNoLimit;
    } else if (left > 0 && is_keyword(args[i], "streams")) {
      if (left % 2 != 0) return refuse_unbalanced(has_group);
      read.keys = args.subspan(i + 1, left / 2);
      read.ids = args.last(left / 2);
    } else if (left > 1 && is_keyword(args[i], "group")) {
      if (!has_group) return refuse_group_option("GROUP");
      read.group = args[++i];
      read.consumer = args[++i];
    } else if (left > 0 && is_keyword(args[i], "claim")) {
      if (!has_group) return refuse_group_option("CLAIM");
      ASSIGN_OR_RETURN(read.claim_idle_ms, parse_claim_idle_ms(args[++i]));
    } else if (is_keyword(args[i], "noack")) {
      if (!has_group) return refuse_group_option("NOACK");
      read.is_acknowledged = true;
    } else {
      return refuse_syntax();
    }
  }
  if (read.keys.empty()) return refuse_syntax();
  if (has_group && !read.group) return refuse("Missing GROUP option for XREADGROUP");
  return read;
}

std::string fixed_id(std::string_view id, std::string_view value) {
  if (id == "+" && collections::size_of(value) > 0) return "+";
  return collections::summary_of(value).history.last_id.text();
}

Result<Reply> xread(Args args, Database& db, Now now) {
  ASSIGN_OR_RETURN(const Read read, parse_read(args));
  for (size_t i = 0; i < read.keys.size(); ++i) {
    ASSIGN_OR_RETURN(Stream stream, open_stream(db, read.keys[i]));
    if (read.group)
      RETURN_IF_ERROR(find_key_and_group(stream, *read.group, " in XREADGROUP with GROUP option"));
    RETURN_IF_ERROR(check_read_id(read, read.ids[i]));
  }
  // Each stream is opened again, since a key may be named twice.
  Reply reply{.kind = Reply::Kind::kKeyed};
  for (size_t i = 0; i < read.keys.size(); ++i) {
    ASSIGN_OR_RETURN(Stream stream, open_stream(db, read.keys[i]));
    ASSIGN_OR_RETURN(Reply entries, read.group ? read_in_group(db, stream, read, read.ids[i], now)
                                               : read_alone(db, stream, read, read.ids[i]));
    if (entries.items.empty() && (!read.group || read.ids[i] == ">")) continue;
    reply.items.push_back(bulk_reply(read.keys[i]));
    reply.items.push_back(std::move(entries));
  }
  return reply.items.empty() ? nil_list() : std::move(reply);
}

}  // namespace kahuna::gateway::redis::streams
