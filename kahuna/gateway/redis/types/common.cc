// Commands that work alike on several types: size, lookup and removal by name, random choice, scan.
#include <charconv>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

template <Type kType>
Result<Reply> length(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Collection collection, open_key(db, args[1], kType));
  return count_reply(collection.size());
}

using Describe = Reply (*)(const std::optional<Element>& found);

Reply presence_of(const std::optional<Element>& found) {
  return count_reply(found ? 1 : 0);
}
Reply value_of(const std::optional<Element>& found) {
  return found ? bulk_reply(found->value) : Reply::nil();
}
Reply value_length_of(const std::optional<Element>& found) {
  return count_reply(found ? found->value.size() : 0);
}
Reply score_of(const std::optional<Element>& found) {
  return found ? score_reply(found->score) : Reply::nil();
}

template <Type kType, Describe kDescribe>
Result<Reply> find_one(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection collection, open_key(db, args[1], kType));
  ASSIGN_OR_RETURN(const std::optional<Element> found, collection.find(args[2]));
  Reply reply = kDescribe(found);
  RETURN_IF_ERROR(db.reserve(reply.text.size()));
  return reply;
}

template <Type kType, Describe kDescribe>
Result<Reply> find_many(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection collection, open_key(db, args[1], kType));
  std::vector<Reply> replies;
  for (const std::string_view name : args.subspan(2)) {
    ASSIGN_OR_RETURN(const std::optional<Element> found, collection.find(name));
    replies.push_back(kDescribe(found));
    RETURN_IF_ERROR(reserve_element(db, replies.back().text.size()));
  }
  return Reply::list(std::move(replies));
}

template <Type kType>
Result<Reply> erase_names(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection collection, open_key(db, args[1], kType));
  const uint64_t before = collection.size();
  for (const std::string_view name : args.subspan(2)) RETURN_IF_ERROR(collection.erase(name));
  const uint64_t erased = before - collection.size();
  if (erased > 0) RETURN_IF_ERROR(store(db, collection));
  return count_reply(erased);
}

template <Type kType>
Result<Reply> choose_randomly(Args args, Database& db) {
  if (kType == Type::kSet && args.size() > 3) return refuse_syntax();
  ASSIGN_OR_RETURN(const int64_t count, args.size() > 2 ? parse_signed(args[2]) : -1);
  const bool has_pairs = args.size() > 3;
  if (has_pairs) {
    if (args.size() > 4 || !is_keyword(args[3], kType == Type::kHash ? "withvalues" : "withscores"))
      return refuse_syntax();
    if (std::abs(count) > kIntegerMax / 2) return refuse("value is out of range");
  }
  ASSIGN_OR_RETURN(Collection collection, open_key(db, args[1], kType));
  ASSIGN_OR_RETURN(Items items, random_items(db, collection, count));
  if (args.size() == 2) return items.empty() ? Reply::nil() : Reply::bulk(std::move(items[0].name));
  return items_reply(std::move(items), has_pairs ? Reply::Kind::kPairs : Reply::Kind::kList, kType);
}

struct ScanOptions {
  uint64_t count = 10;
  std::optional<std::string_view> pattern;
  bool has_values = true;
};

Result<ScanOptions> parse_scan_options(Args rest, Type type) {
  ScanOptions options{.has_values = type != Type::kSet};
  for (size_t i = 0; i < rest.size(); ++i) {
    const bool has_next = i + 1 < rest.size();
    if (has_next && is_keyword(rest[i], "count")) {
      ASSIGN_OR_RETURN(const int64_t count, parse_integer(rest[++i]));
      if (count < 1) return refuse_syntax();
      options.count = static_cast<uint64_t>(count);
    } else if (has_next && is_keyword(rest[i], "match")) {
      options.pattern = rest[++i];
    } else if (is_keyword(rest[i], "novalues")) {
      if (type != Type::kHash) return refuse("NOVALUES option can only be used in HSCAN");
      options.has_values = false;
    } else {
      return refuse_syntax();
    }
  }
  return options;
}

// As strtoull reads it, but without a minus sign.
Result<uint64_t> parse_scan_cursor(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  uint64_t cursor = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), cursor);
  if (error != std::errc() || end != text.data() + text.size()) return refuse("invalid cursor");
  return cursor;
}

Result<Reply> scan_elements(Args args, Database& db, Type type) {
  ASSIGN_OR_RETURN(uint64_t cursor, parse_scan_cursor(args[2]));
  ASSIGN_OR_RETURN(Collection collection, open_key(db, args[1], type));
  // Redis does not look at the options if the key is missing.
  const Args rest = collection.size() == 0 ? Args() : args.subspan(3);
  ASSIGN_OR_RETURN(const ScanOptions options, parse_scan_options(rest, type));
  std::vector<Reply> found;
  const Spend spend = [&db](Duration work) { return db.spend(work); };
  const auto add = [&](const Element& element) -> Result<bool> {
    RETURN_IF_ERROR(spend(collections::work_of_bytes(element.name.size())));
    if (options.pattern) {
      ASSIGN_OR_RETURN(const bool is_wanted, fits(*options.pattern, element.name, spend));
      if (!is_wanted) return true;
    }
    RETURN_IF_ERROR(reserve_element(db, element.name.size() + element.value.size()));
    found.push_back(bulk_reply(element.name));
    if (options.has_values)
      found.push_back(type == Type::kHash ? bulk_reply(element.value)
                                          : Reply::bulk(score_text(element.score)));
    return true;
  };
  ASSIGN_OR_RETURN(cursor, collection.scan(cursor, options.count, add));
  return list_reply(Reply::bulk(std::to_string(cursor)), Reply::list(std::move(found)));
}

template <Type kType>
Result<Reply> scan_type(Args args, Database& db) {
  return scan_elements(args, db, kType);
}

}  // namespace

std::span<const Row> common_rows() {
  using enum Effect;
  using enum Type;
  static constexpr Row kRows[] = {
      {"hlen", 2, kReads, length<kHash>},
      {"llen", 2, kReads, length<kList>},
      {"scard", 2, kReads, length<kSet>},
      {"zcard", 2, kReads, length<kSortedSet>},
      {"hget", 3, kReads, find_one<kHash, value_of>},
      {"hexists", 3, kReads, find_one<kHash, presence_of>},
      {"hstrlen", 3, kReads, find_one<kHash, value_length_of>},
      {"sismember", 3, kReads, find_one<kSet, presence_of>},
      {"zscore", 3, kReads, find_one<kSortedSet, score_of>},
      {"hmget", -3, kReads, find_many<kHash, value_of>},
      {"smismember", -3, kReads, find_many<kSet, presence_of>},
      {"zmscore", -3, kReads, find_many<kSortedSet, score_of>},
      {"hdel", -3, kWrites, erase_names<kHash>},
      {"srem", -3, kWrites, erase_names<kSet>},
      {"zrem", -3, kWrites, erase_names<kSortedSet>},
      {"hrandfield", -2, kReads, choose_randomly<kHash>},
      {"srandmember", -2, kReads, choose_randomly<kSet>},
      {"zrandmember", -2, kReads, choose_randomly<kSortedSet>},
      {"hscan", -3, kReads, scan_type<kHash>},
      {"sscan", -3, kReads, scan_type<kSet>},
      {"zscan", -3, kReads, scan_type<kSortedSet>},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
