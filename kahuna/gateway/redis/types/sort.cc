// SORT and SORT_RO, without the options that name other keys.
#include <algorithm>
#include <tuple>

#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"
#include "kahuna/gateway/redis/values.h"

namespace kahuna::gateway::redis::types {
namespace {

struct SortOptions {
  bool is_descending = false, is_alphabetic = false, sorts = true;
  int64_t offset = 0, limit = -1;
  size_t gets = 0;
};

Result<SortOptions> parse_sort_options(Args args) {
  SortOptions options;
  for (size_t i = 2; i < args.size(); ++i) {
    const size_t following = args.size() - i - 1;
    if (is_keyword(args[i], "asc") || is_keyword(args[i], "desc")) {
      options.is_descending = is_keyword(args[i], "desc");
    } else if (is_keyword(args[i], "alpha")) {
      options.is_alphabetic = true;
    } else if (following >= 2 && is_keyword(args[i], "limit")) {
      ASSIGN_OR_RETURN(options.offset, parse_integer(args[++i]));
      ASSIGN_OR_RETURN(options.limit, parse_integer(args[++i]));
    } else if (following >= 1 && is_keyword(args[i], "by")) {
      if (args[++i].contains('*')) return refuse("SORT does not support BY with a pattern");
      options.sorts = false;
    } else if (following >= 1 && is_keyword(args[i], "get")) {
      if (args[++i] != "#") return refuse("SORT does not support GET with a pattern");
      ++options.gets;
    } else if (following >= 1 && is_keyword(args[i], "store") && is_keyword(args[0], "sort")) {
      return refuse("SORT does not support STORE");
    } else {
      return refuse_syntax();
    }
  }
  return options;
}

Result<Reply> sort_elements(Args args, Database& db) {
  ASSIGN_OR_RETURN(const SortOptions options, parse_sort_options(args));
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(args[1]));
  if (!seen.exists) return Reply::list({});
  const Type type = collections::type_of(seen.value);
  if (type == Type::kString || type == Type::kHash) return wrong_type();
  ASSIGN_OR_RETURN(Collection source, Collection::open(db, args[1], type, std::move(seen.value)));
  ASSIGN_OR_RETURN(Items items, all_items(db, source));
  if (options.sorts) {
    for (Item& item : items) {
      const auto score = options.is_alphabetic || item.name.empty() ? 0 : read_score(item.name);
      if (!score) return refuse("One or more scores can't be converted into double");
      item.score = *score;
    }
    std::ranges::sort(items, {}, [](const Item& item) { return std::tie(item.score, item.name); });
  }
  if (options.is_descending && (options.sorts || type != Type::kSet)) std::ranges::reverse(items);
  const size_t first = std::min<size_t>(std::max<int64_t>(options.offset, 0), items.size());
  const size_t count = std::min(static_cast<size_t>(options.limit), items.size() - first);
  Reply reply = Reply::list({});
  for (const Item& item : std::span(items).subspan(first, count)) {
    for (size_t i = 0; i < std::max<size_t>(options.gets, 1); ++i) {
      if (i > 0) RETURN_IF_ERROR(reserve_element(db, item.name.size()));
      reply.items.push_back(bulk_reply(item.name));
    }
  }
  return reply;
}

}  // namespace

std::span<const Row> sort_rows() {
  static constexpr Row kRows[] = {
      {"sort", -2, Effect::kReads, sort_elements},
      {"sort_ro", -2, Effect::kReads, sort_elements},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
