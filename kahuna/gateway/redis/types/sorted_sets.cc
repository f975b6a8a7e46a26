// Commands that add, rank and pop members of sorted sets. ranges.cc, algebra.cc and common.cc have more.
#include <cmath>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

struct Additions {
  bool nx = false, xx = false, gt = false, lt = false, ch = false, incr = false;
  std::vector<Element> elements;
};

Result<Additions> parse_additions(Args args) {
  Additions add{.incr = is_keyword(args[0], "zincrby")};
  Args rest = args.subspan(2);
  const auto takes = [&](std::string_view keyword, bool& flag) {
    return is_keyword(rest[0], keyword) && (flag = true);
  };
  while (!rest.empty() && (takes("nx", add.nx) || takes("xx", add.xx) || takes("gt", add.gt) ||
                           takes("lt", add.lt) || takes("ch", add.ch) || takes("incr", add.incr)))
    rest = rest.subspan(1);
  if (rest.empty() || rest.size() % 2 != 0) return refuse_syntax();
  if (add.nx && add.xx) return refuse("XX and NX options at the same time are not compatible");
  if ((add.nx && (add.gt || add.lt)) || (add.gt && add.lt))
    return refuse("GT, LT, and/or NX options at the same time are not compatible");
  if (add.incr && rest.size() > 2)
    return refuse("INCR option supports a single increment-element pair");
  for (size_t i = 0; i < rest.size(); i += 2) {
    const std::optional<double> score = read_score(rest[i]);
    if (!score) return refuse("value is not a valid float");
    add.elements.push_back({.name = rest[i + 1], .score = *score});
  }
  return add;
}

// ZINCRBY, too.
Result<Reply> zadd(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Additions add, parse_additions(args));
  ASSIGN_OR_RETURN(Collection sorted, open_key(db, args[1], Type::kSortedSet));
  const bool needs_old = add.nx || add.xx || add.gt || add.lt || add.incr;
  const uint64_t before = sorted.size();
  uint64_t changed = 0;
  Reply last_score = Reply::nil();
  for (Element element : add.elements) {
    std::optional<Element> old;
    if (needs_old) {
      ASSIGN_OR_RETURN(old, sorted.find(element.name));
    }
    if (old ? add.nx : add.xx) continue;
    if (old && add.incr) element.score += old->score;
    if (std::isnan(element.score)) return refuse("resulting score is not a number (NaN)");
    if (old && ((add.gt && element.score <= old->score) || (add.lt && element.score >= old->score)))
      continue;
    if (add.incr) last_score = score_reply(element.score);
    ASSIGN_OR_RETURN(const bool is_changed, within_limits(sorted.put(element)));
    changed += is_changed ? 1 : 0;
  }
  const uint64_t added = sorted.size() - before;
  if (changed > 0) RETURN_IF_ERROR(store(db, sorted));
  return add.incr ? last_score : count_reply(add.ch ? changed : added);
}

// ZREVRANK, too.
Result<Reply> zrank(Args args, Database& db) {
  if (args.size() > 4) return wrong_arity(lower_case(args[0]));
  const bool has_score = args.size() == 4;
  if (has_score && !is_keyword(args[3], "withscore")) return refuse_syntax();
  ASSIGN_OR_RETURN(Collection sorted, open_key(db, args[1], Type::kSortedSet));
  ASSIGN_OR_RETURN(const std::optional<Element> found, sorted.find(args[2]));
  if (!found) return has_score ? nil_list() : Reply::nil();
  ASSIGN_OR_RETURN(const uint64_t rank, sorted.rank(found->score, args[2]));
  Reply reply = count_reply(is_keyword(args[0], "zrank") ? rank : sorted.size() - 1 - rank);
  return has_score ? list_reply(reply, score_reply(found->score)) : reply;
}

// ZPOPMIN and ZPOPMAX.
Result<Reply> zpop(Args args, Database& db) {
  if (args.size() > 3) return refuse_syntax();
  const bool has_count = args.size() == 3;
  ASSIGN_OR_RETURN(const uint64_t count, has_count ? parse_count(args[2]) : 1);
  const MultiPop pop{args.subspan(1, 1), is_keyword(args[0], "zpopmax"), count};
  ASSIGN_OR_RETURN(Popped popped, pop_first(db, Type::kSortedSet, pop));
  Reply reply = items_reply(std::move(popped.items), Reply::Kind::kPairs, Type::kSortedSet);
  if (!has_count) reply.kind = Reply::Kind::kList;
  return reply;
}

// BZPOPMIN and BZPOPMAX.
Result<Reply> bzpop(Args args, Database& db) {
  RETURN_IF_ERROR(parse_timeout_ms(args.back()));
  const MultiPop pop{args.subspan(1, args.size() - 2), is_keyword(args[0], "bzpopmax")};
  ASSIGN_OR_RETURN(const Popped popped, pop_first(db, Type::kSortedSet, pop));
  if (popped.items.empty()) return nil_list();
  const Item& item = popped.items[0];
  return list_reply(bulk_reply(popped.key), bulk_reply(item.name), score_reply(item.score));
}

// BZMPOP, too. Its pairs are nested in RESP2 as well.
Result<Reply> zmpop(Args args, Database& db) {
  ASSIGN_OR_RETURN(const MultiPop pop, parse_multi_pop(args, "min", "max"));
  ASSIGN_OR_RETURN(Popped popped, pop_first(db, Type::kSortedSet, pop));
  if (popped.items.empty()) return nil_list();
  std::vector<Reply> pairs;
  for (Item& item : popped.items)
    pairs.push_back(list_reply(Reply::bulk(std::move(item.name)), score_reply(item.score)));
  return list_reply(bulk_reply(popped.key), Reply::list(std::move(pairs)));
}

}  // namespace

std::span<const Row> sorted_set_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"zadd", -4, kWrites, zadd},
      {"zincrby", 4, kWrites, zadd},
      {"zrank", -3, kReads, zrank},
      {"zrevrank", -3, kReads, zrank},
      {"zpopmin", -2, kWrites, zpop},
      {"zpopmax", -2, kWrites, zpop},
      {"bzpopmin", -3, kWrites, bzpop, kKeysBeforeTimeout, -1},
      {"bzpopmax", -3, kWrites, bzpop, kKeysBeforeTimeout, -1},
      {"zmpop", -4, kWrites, zmpop, kCountedKeys},
      {"bzmpop", -5, kWrites, zmpop, kCountedKeysAfterTimeout, 1},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
