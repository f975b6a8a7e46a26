// Commands on lists. The left end has rank 0.
#include <algorithm>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

enum class End : uint8_t { kLeft, kRight };

Result<> push_onto(Collection& list, bool is_right, std::string_view element) {
  return within_limits(list.insert_at(is_right ? list.size() : 0, element));
}

template <End kEnd, bool kCreates>
Result<Reply> push(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  if (!kCreates && list.size() == 0) return count_reply(0);
  for (const std::string_view element : args.subspan(2))
    RETURN_IF_ERROR(push_onto(list, kEnd == End::kRight, element));
  const uint64_t size = list.size();
  RETURN_IF_ERROR(store(db, list));
  return count_reply(size);
}

template <End kEnd>
Result<Reply> pop(Args args, Database& db) {
  if (args.size() > 3) return wrong_arity(lower_case(args[0]));
  const bool has_count = args.size() == 3;
  ASSIGN_OR_RETURN(const uint64_t count, has_count ? parse_count(args[2]) : 1);
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  if (list.size() == 0) return has_count ? nil_list() : Reply::nil();
  ASSIGN_OR_RETURN(Items items, pop_items(db, list, kEnd == End::kRight, count));
  return has_count ? items_reply(std::move(items)) : Reply::bulk(std::move(items[0].name));
}

template <End kEnd>
Result<Reply> blocking_pop(Args args, Database& db) {
  RETURN_IF_ERROR(parse_timeout_ms(args.back()));
  const MultiPop pop{args.subspan(1, args.size() - 2), kEnd == End::kRight};
  ASSIGN_OR_RETURN(Popped popped, pop_first(db, Type::kList, pop));
  if (popped.items.empty()) return nil_list();
  return list_reply(bulk_reply(popped.key), Reply::bulk(std::move(popped.items[0].name)));
}

// BLMPOP, too.
Result<Reply> lmpop(Args args, Database& db) {
  ASSIGN_OR_RETURN(const MultiPop pop, parse_multi_pop(args, "left", "right"));
  ASSIGN_OR_RETURN(Popped popped, pop_first(db, Type::kList, pop));
  if (popped.items.empty()) return nil_list();
  return list_reply(bulk_reply(popped.key), items_reply(std::move(popped.items)));
}

// RPOPLPUSH, which names no ends, and the blocking forms of both, too.
Result<Reply> lmove(Args args, Database& db) {
  const bool names_ends = args.size() >= 5, blocks = args.size() % 2 == 0;
  ASSIGN_OR_RETURN(const bool from_right,
                   names_ends ? parse_either(args[3], "left", "right") : true);
  ASSIGN_OR_RETURN(const bool to_right,
                   names_ends ? parse_either(args[4], "left", "right") : false);
  if (blocks) RETURN_IF_ERROR(parse_timeout_ms(args.back()));
  ASSIGN_OR_RETURN(Collection source, open_key(db, args[1], Type::kList));
  if (source.size() == 0) return Reply::nil();
  const uint64_t rank = from_right ? source.size() - 1 : 0;
  ASSIGN_OR_RETURN(Items moved, items_at(db, source, {rank, 1}));
  RETURN_IF_ERROR(source.erase_at(rank, 1));
  if (args[1] == args[2]) {
    RETURN_IF_ERROR(push_onto(source, to_right, moved[0].name));
  } else {
    ASSIGN_OR_RETURN(Collection destination, open_key(db, args[2], Type::kList));
    RETURN_IF_ERROR(push_onto(destination, to_right, moved[0].name));
    RETURN_IF_ERROR(store(db, destination));
  }
  RETURN_IF_ERROR(store(db, source));
  return Reply::bulk(std::move(moved[0].name));
}

// None: the index is outside the list.
Result<std::optional<uint64_t>> parse_index(std::string_view text, const Collection& list) {
  ASSIGN_OR_RETURN(const int64_t index, parse_integer(text));
  const uint64_t rank = static_cast<uint64_t>(index) + (index < 0 ? list.size() : 0);
  return rank < list.size() ? std::optional(rank) : std::nullopt;
}

Result<Reply> lindex(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  if (list.size() == 0) return Reply::nil();
  ASSIGN_OR_RETURN(const std::optional<uint64_t> rank, parse_index(args[2], list));
  if (!rank) return Reply::nil();
  ASSIGN_OR_RETURN(Items items, items_at(db, list, {*rank, 1}));
  return Reply::bulk(std::move(items[0].name));
}

Result<Reply> lset(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  if (list.size() == 0) return refuse("no such key");
  ASSIGN_OR_RETURN(const std::optional<uint64_t> rank, parse_index(args[2], list));
  if (!rank) return refuse("index out of range");
  RETURN_IF_ERROR(within_limits(list.replace_at(*rank, args[3])));
  RETURN_IF_ERROR(store(db, list));
  return Reply::ok();
}

Result<Reply> lrange(Args args, Database& db) {
  ASSIGN_OR_RETURN(const int64_t start, parse_integer(args[2]));
  ASSIGN_OR_RETURN(const int64_t stop, parse_integer(args[3]));
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  ASSIGN_OR_RETURN(Items items, items_at(db, list, ranks_between(start, stop, list.size())));
  return items_reply(std::move(items));
}

Result<Reply> ltrim(Args args, Database& db) {
  ASSIGN_OR_RETURN(const int64_t start, parse_integer(args[2]));
  ASSIGN_OR_RETURN(const int64_t stop, parse_integer(args[3]));
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  const Ranks kept = ranks_between(start, stop, list.size());
  if (kept.count == list.size()) return Reply::ok();
  RETURN_IF_ERROR(list.keep_only(kept.first, kept.count));
  RETURN_IF_ERROR(store(db, list));
  return Reply::ok();
}

struct Search {
  std::string_view element;
  bool is_backward = false;
  uint64_t skipped = 0;                        // matches that are left out
  uint64_t matches_max = 0, compared_max = 0;  // 0: no limit
};

// The ranks of the matches, in the order of the search.
Result<std::vector<uint64_t>> find_matches(Database& db, Collection& list, Search search) {
  const uint64_t size = list.size();
  const uint64_t count = search.compared_max == 0 ? size : std::min(size, search.compared_max);
  std::vector<uint64_t> ranks;
  uint64_t compared = 0, matches = 0;
  const auto compare = [&](const Element& element) -> Result<bool> {
    ++compared;
    if (element.name != search.element || ++matches <= search.skipped) return true;
    RETURN_IF_ERROR(reserve_element(db, 0));
    ranks.push_back(search.is_backward ? size - compared : compared - 1);
    return ranks.size() != search.matches_max;
  };
  RETURN_IF_ERROR(search.is_backward
                      ? list.visit(size - count, count, Direction::kBackward, compare)
                      : list.visit(0, count, Direction::kForward, compare));
  return ranks;
}

Result<Reply> linsert(Args args, Database& db) {
  ASSIGN_OR_RETURN(const bool is_after, parse_either(args[2], "before", "after"));
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  const uint64_t size = list.size();
  if (size == 0) return count_reply(0);
  ASSIGN_OR_RETURN(const auto ranks,
                   find_matches(db, list, {.element = args[3], .matches_max = 1}));
  if (ranks.empty()) return Reply::integer(-1);
  RETURN_IF_ERROR(within_limits(list.insert_at(ranks[0] + (is_after ? 1 : 0), args[4])));
  RETURN_IF_ERROR(store(db, list));
  return count_reply(size + 1);
}

Result<Reply> lrem(Args args, Database& db) {
  ASSIGN_OR_RETURN(const int64_t count, parse_signed(args[2]));
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  const Search search{.element = args[3],
                      .is_backward = count < 0,
                      .matches_max = static_cast<uint64_t>(std::abs(count))};
  ASSIGN_OR_RETURN(std::vector<uint64_t> ranks, find_matches(db, list, search));
  if (!search.is_backward) std::ranges::reverse(ranks);
  // From the right, so that the other ranks stay valid. Neighbours go together.
  for (size_t begin = 0, last = 0; last < ranks.size(); ++last) {
    if (last + 1 < ranks.size() && ranks[last + 1] + 1 == ranks[last]) continue;
    RETURN_IF_ERROR(list.erase_at(ranks[last], last + 1 - begin));
    begin = last + 1;
  }
  if (!ranks.empty()) RETURN_IF_ERROR(store(db, list));
  return count_reply(ranks.size());
}

Result<Reply> lpos(Args args, Database& db) {
  Search search{.element = args[2], .matches_max = 1};
  bool has_count = false;
  for (size_t i = 3; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return refuse_syntax();
    const std::string_view text = args[i + 1];
    if (is_keyword(args[i], "rank")) {
      ASSIGN_OR_RETURN(const int64_t rank, parse_signed(text));
      if (rank == 0)
        return refuse(
            "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use "
            "negative to start from the end of the list");
      search.is_backward = rank < 0;
      search.skipped = static_cast<uint64_t>(std::abs(rank)) - 1;
    } else if (is_keyword(args[i], "count")) {
      ASSIGN_OR_RETURN(search.matches_max, parse_at_least(0, text, "COUNT can't be negative"));
      has_count = true;
    } else if (is_keyword(args[i], "maxlen")) {
      ASSIGN_OR_RETURN(search.compared_max, parse_at_least(0, text, "MAXLEN can't be negative"));
    } else {
      return refuse_syntax();
    }
  }
  ASSIGN_OR_RETURN(Collection list, open_key(db, args[1], Type::kList));
  ASSIGN_OR_RETURN(const std::vector<uint64_t> ranks, find_matches(db, list, search));
  if (!has_count) return ranks.empty() ? Reply::nil() : count_reply(ranks[0]);
  Reply reply = Reply::list({});
  for (const uint64_t rank : ranks) reply.items.push_back(count_reply(rank));
  return reply;
}

}  // namespace

std::span<const Row> list_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"lpush", -3, kWrites, push<End::kLeft, true>},
      {"rpush", -3, kWrites, push<End::kRight, true>},
      {"lpushx", -3, kWrites, push<End::kLeft, false>},
      {"rpushx", -3, kWrites, push<End::kRight, false>},
      {"lpop", -2, kWrites, pop<End::kLeft>},
      {"rpop", -2, kWrites, pop<End::kRight>},
      {"blpop", -3, kWrites, blocking_pop<End::kLeft>, kKeysBeforeTimeout, -1},
      {"brpop", -3, kWrites, blocking_pop<End::kRight>, kKeysBeforeTimeout, -1},
      {"lmpop", -4, kWrites, lmpop, kCountedKeys},
      {"blmpop", -5, kWrites, lmpop, kCountedKeysAfterTimeout, 1},
      {"rpoplpush", 3, kWrites, lmove, kTwoKeys},
      {"brpoplpush", 4, kWrites, lmove, kTwoKeys, -1},
      {"lmove", 5, kWrites, lmove, kTwoKeys},
      {"blmove", 6, kWrites, lmove, kTwoKeys, -1},
      {"lindex", 3, kReads, lindex},
      {"lset", 4, kWrites, lset},
      {"lrange", 4, kReads, lrange},
      {"ltrim", 4, kWrites, ltrim},
      {"linsert", 5, kWrites, linsert},
      {"lrem", 4, kWrites, lrem},
      {"lpos", -3, kReads, lpos},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
