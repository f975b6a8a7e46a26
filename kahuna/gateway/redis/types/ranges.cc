// Commands on a range of a sorted set. Each turns its range into ranks first.
#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

enum class By : uint8_t { kRank, kScore, kName };

struct Bound {
  int64_t index = 0;
  double score = 0;  // by name: infinite for "-" and "+"
  std::string_view name;
  bool is_exclusive = false;
};

Result<Bound> parse_bound(By by, std::string_view text) {
  Bound bound{.is_exclusive = text.starts_with('(')};
  if (by == By::kRank) {
    ASSIGN_OR_RETURN(bound.index, parse_integer(text));
  } else if (by == By::kScore) {
    // Unlike a score, a bound may be empty, begin with blanks, or overflow.
    const std::string number(text.substr(bound.is_exclusive ? 1 : 0));
    char* end = nullptr;
    bound.score = std::strtod(number.c_str(), &end);
    if (*end != '\0' || std::isnan(bound.score)) return refuse("min or max is not a float");
  } else if (text == "-" || text == "+") {
    bound.score = text == "-" ? -HUGE_VAL : HUGE_VAL;
  } else if (bound.is_exclusive || text.starts_with('[')) {
    bound.name = text.substr(1);
  } else {
    return refuse("min or max not valid string range item");
  }
  return bound;
}

Result<Item> item_at(Collection& sorted, uint64_t rank) {
  Item item;
  RETURN_IF_ERROR(sorted.visit(rank, 1, Direction::kForward, [&](const Element& element) {
    item = Item::of(element);
    return false;
  }));
  return item;
}

// The number of members below that name. It is defined if the names ascend with the ranks.
Result<uint64_t> rank_of_name(Collection& sorted, std::string_view name) {
  ASSIGN_OR_RETURN(const Item first, item_at(sorted, 0));
  ASSIGN_OR_RETURN(const Item last, item_at(sorted, sorted.size() - 1));
  if (first.score == last.score) return sorted.rank(first.score, name);
  uint64_t low = 0;
  for (uint64_t high = sorted.size(); low < high;) {
    const uint64_t middle = low + (high - low) / 2;
    ASSIGN_OR_RETURN(const Item item, item_at(sorted, middle));
    if (item.name < name)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

// The number of members below the bound, and with `counts_equal` also at it.
Result<uint64_t> rank_of_bound(Collection& sorted, By by, const Bound& bound, bool counts_equal) {
  if (by == By::kScore) {
    if (!counts_equal) return sorted.rank(bound.score, {});
    if (bound.score == HUGE_VAL) return sorted.size();
    return sorted.rank(std::nextafter(bound.score, HUGE_VAL), {});
  }
  if (bound.score != 0 || sorted.size() == 0) return bound.score < 0 ? 0 : sorted.size();
  return rank_of_name(sorted, std::string(bound.name).append(counts_equal ? 1 : 0, '\0'));
}

struct Selection {
  Collection sorted;
  Ranks ranks;
};

// `args` are the key and the two bounds. A reversed range counts its indexes from the highest
// member, and names its other bounds highest first.
Result<Selection> select_range(Database& db, Args args, By by, bool is_reversed = false) {
  ASSIGN_OR_RETURN(Bound min, parse_bound(by, args[1]));
  ASSIGN_OR_RETURN(Bound max, parse_bound(by, args[2]));
  ASSIGN_OR_RETURN(Collection sorted, open_key(db, args[0], Type::kSortedSet));
  Ranks ranks;
  if (by == By::kRank) {
    ranks = ranks_between(min.index, max.index, sorted.size());
    if (is_reversed) ranks.first = sorted.size() - ranks.first - ranks.count;
  } else {
    if (is_reversed) std::swap(min, max);
    ASSIGN_OR_RETURN(ranks.first, rank_of_bound(sorted, by, min, min.is_exclusive));
    ASSIGN_OR_RETURN(const uint64_t end, rank_of_bound(sorted, by, max, !max.is_exclusive));
    ranks.count = std::max(end, ranks.first) - ranks.first;
  }
  return Selection{std::move(sorted), ranks};
}

template <By kBy>
Result<Reply> count_range(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Selection selection, select_range(db, args.subspan(1), kBy));
  return count_reply(selection.ranks.count);
}

template <By kBy>
Result<Reply> remove_range(Args args, Database& db) {
  ASSIGN_OR_RETURN(Selection selection, select_range(db, args.subspan(1), kBy));
  if (selection.ranks.count > 0) {
    RETURN_IF_ERROR(selection.sorted.erase_at(selection.ranks.first, selection.ranks.count));
    RETURN_IF_ERROR(store(db, selection.sorted));
  }
  return count_reply(selection.ranks.count);
}

// The command's name or its options set these.
struct RangeQuery {
  std::optional<By> by;
  std::optional<bool> is_reversed;
  bool stores = false, has_scores = false;
  int64_t offset = 0, limit = -1;
};

Result<> parse_range_options(Args rest, RangeQuery& query) {
  for (size_t i = 0; i < rest.size(); ++i) {
    if (!query.stores && is_keyword(rest[i], "withscores")) {
      query.has_scores = true;
    } else if (i + 2 < rest.size() && is_keyword(rest[i], "limit")) {
      ASSIGN_OR_RETURN(query.offset, parse_integer(rest[++i]));
      ASSIGN_OR_RETURN(query.limit, parse_integer(rest[++i]));
    } else if (!query.is_reversed.has_value() && is_keyword(rest[i], "rev")) {
      query.is_reversed = true;
    } else if (!query.by) {
      ASSIGN_OR_RETURN(const bool is_by_name, parse_either(rest[i], "byscore", "bylex"));
      query.by = is_by_name ? By::kName : By::kScore;
    } else {
      return refuse_syntax();
    }
  }
  query.by = query.by.value_or(By::kRank);
  if (query.limit != -1 && query.by == By::kRank)
    return refuse(
        "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
  if (query.has_scores && query.by == By::kName)
    return refuse("syntax error, WITHSCORES not supported in combination with BYLEX");
  return {};
}

Result<Reply> query_range(Args args, Database& db, RangeQuery query) {
  const Args source = args.subspan(query.stores ? 2 : 1);
  RETURN_IF_ERROR(parse_range_options(source.subspan(3), query));
  const bool is_reversed = query.is_reversed.value_or(false);
  ASSIGN_OR_RETURN(Selection selection, select_range(db, source, *query.by, is_reversed));
  Ranks ranks = selection.ranks;
  if (query.by != By::kRank) {
    // As unsigned numbers, a negative offset skips all members and a negative limit takes all.
    const uint64_t skipped = std::min(static_cast<uint64_t>(query.offset), ranks.count);
    const uint64_t count = std::min(static_cast<uint64_t>(query.limit), ranks.count - skipped);
    ranks = {ranks.first + (is_reversed ? ranks.count - skipped - count : skipped), count};
  }
  ASSIGN_OR_RETURN(Items items, items_at(db, selection.sorted, ranks,
                                         is_reversed ? Direction::kBackward : Direction::kForward));
  if (query.stores) return store_new(db, args[1], Type::kSortedSet, items);
  return items_reply(std::move(items), query.has_scores ? Reply::Kind::kPairs : Reply::Kind::kList,
                     Type::kSortedSet);
}

template <bool kStores>
Result<Reply> zrange(Args args, Database& db) {
  return query_range(args, db, {.stores = kStores});
}

template <By kBy, bool kIsReversed>
Result<Reply> zrange_by(Args args, Database& db) {
  return query_range(args, db, {.by = kBy, .is_reversed = kIsReversed});
}

}  // namespace

std::span<const Row> range_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"zcount", 4, kReads, count_range<By::kScore>},
      {"zlexcount", 4, kReads, count_range<By::kName>},
      {"zremrangebyrank", 4, kWrites, remove_range<By::kRank>},
      {"zremrangebyscore", 4, kWrites, remove_range<By::kScore>},
      {"zremrangebylex", 4, kWrites, remove_range<By::kName>},
      {"zrange", -4, kReads, zrange<false>},
      {"zrangestore", -5, kWrites, zrange<true>, {.first = 2, .last = 2, .has_destination = true}},
      {"zrevrange", -4, kReads, zrange_by<By::kRank, true>},
      {"zrangebyscore", -4, kReads, zrange_by<By::kScore, false>},
      {"zrevrangebyscore", -4, kReads, zrange_by<By::kScore, true>},
      {"zrangebylex", -4, kReads, zrange_by<By::kName, false>},
      {"zrevrangebylex", -4, kReads, zrange_by<By::kName, true>},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
