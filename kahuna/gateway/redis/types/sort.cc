// SORT and SORT_RO. Their patterns name further keys, which the transaction reads, too.
#include <algorithm>
#include <tuple>

#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

struct SortOptions {
  bool is_descending = false, is_alphabetic = false, sorts = true;
  int64_t offset = 0, limit = -1;
  std::optional<std::string_view> by, destination;
  std::vector<std::string_view> gets;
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
      options.by = args[++i];
      options.sorts = options.sorts && options.by->contains('*');
    } else if (following >= 1 && is_keyword(args[i], "get")) {
      options.gets.push_back(args[++i]);
    } else if (following >= 1 && is_keyword(args[i], "store") && is_keyword(args[0], "sort")) {
      options.destination = args[++i];
      if (std::string refusal = refuse_key(args[i]); !refusal.empty())
        return refuse(Reply::error(std::move(refusal)));
    } else {
      return refuse_syntax();
    }
  }
  return options;
}

void needs_to_sort(Args args, const NeedRight& need) {
  need(access::Right::kRead, args[1], false);
  Result<SortOptions> options = parse_sort_options(args);
  if (!options) return;
  if (options->destination) need(access::Right::kWrite, *options->destination, false);
  options->gets.push_back(options->by.value_or(""));
  for (const std::string_view pattern : options->gets)
    if (pattern.contains('*'))
      need(access::Right::kRead, pattern.substr(0, pattern.find('*')), true);
}

using Texts = std::vector<std::optional<std::string>>;

// For each item, the string or the field of a hash that `key*` or `key*->field` names.
Result<Texts> follow_pattern(Database& db, std::string_view pattern, std::span<const Item> items) {
  Texts texts(items.size());
  const size_t star = pattern.find('*');
  for (size_t i = 0; pattern == "#" && i < items.size(); ++i) {
    RETURN_IF_ERROR(reserve_element(db, items[i].name.size()));
    texts[i] = items[i].name;
  }
  if (star == std::string_view::npos) return texts;
  const size_t arrow = pattern.substr(0, pattern.size() - 1).find("->", star);
  const bool names_field = arrow != std::string_view::npos;
  std::vector<std::string> keys;
  for (const Item& item : items) {
    RETURN_IF_ERROR(reserve_element(db, pattern.size() + item.name.size()));
    keys.push_back(std::string(pattern.substr(0, arrow)).replace(star, 1, item.name));
    if (!refuse_key(keys.back()).empty()) keys.back().clear();
  }
  RETURN_IF_ERROR(db.prefetch(keys));
  for (size_t i = 0; i < keys.size(); ++i) {
    if (keys[i].empty()) continue;
    ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(keys[i]));
    const Type wanted = names_field ? Type::kHash : Type::kString;
    if (!seen.exists || collections::type_of(seen.value) != wanted) continue;
    if (names_field) {
      ASSIGN_OR_RETURN(Collection hash, open_key(db, keys[i], Type::kHash));
      ASSIGN_OR_RETURN(const auto found, hash.find(pattern.substr(arrow + 2)));
      if (found) texts[i] = found->value;
    } else {
      ASSIGN_OR_RETURN(texts[i], collections::read_string(db, keys[i], std::move(seen.value)));
    }
    if (texts[i]) RETURN_IF_ERROR(db.reserve(texts[i]->size()));
  }
  return texts;
}

// Orders by score, then by value, then by name. A missing weight sorts first.
Result<> sort_items(Database& db, const SortOptions& options, Items& items) {
  ASSIGN_OR_RETURN(Texts weights, follow_pattern(db, options.by.value_or("#"), items));
  for (size_t i = 0; i < items.size(); ++i) {
    std::string weight = weights[i].value_or("");
    std::optional<double> score = weights[i] ? 1 : 0;
    if (options.is_alphabetic)
      items[i].value = std::move(weight);
    else
      score = weight.empty() ? 0 : read_score(weight);
    if (!score) return refuse("One or more scores can't be converted into double");
    items[i].score = *score;
  }
  std::ranges::sort(items, collections::paced_less(db),
                    [](const Item& item) { return std::tie(item.score, item.value, item.name); });
  // Redis leaves the order of equal texts to its C library, so an import cannot repeat it.
  const auto is_tie = [](const Item& one, const Item& next) {
    return one.score == next.score && one.value == next.value && one.name != next.name;
  };
  if (db.holds_keys() && options.is_alphabetic &&
      std::ranges::adjacent_find(items, is_tie) != items.end())
    return refuse("some elements have equal weights, so their order in Redis is not known");
  return {};
}

Result<Reply> sort_elements(Args args, Database& db) {
  ASSIGN_OR_RETURN(SortOptions options, parse_sort_options(args));
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  const Type type = seen.exists ? collections::type_of(seen.value) : Type::kList;
  if (type == Type::kString || type == Type::kHash || type == Type::kStream) return wrong_type();
  ASSIGN_OR_RETURN(Collection source, open_key(db, args[1], type));
  ASSIGN_OR_RETURN(Items items, all_items(db, source));
  // A set has no order of its own.
  if (!options.sorts && type == Type::kSet) {
    options.sorts = options.is_alphabetic = true;
    options.by.reset();
  }
  if (options.sorts) RETURN_IF_ERROR(sort_items(db, options, items));
  if (options.is_descending) std::ranges::reverse(items);
  const size_t first = std::min<size_t>(std::max<int64_t>(options.offset, 0), items.size());
  const size_t count = std::min(static_cast<size_t>(options.limit), items.size() - first);

  if (options.gets.empty()) options.gets.emplace_back("#");
  const size_t width = options.gets.size();
  RETURN_IF_ERROR(db.reserve(count * width * sizeof(Reply)));
  Reply reply = Reply::list(std::vector<Reply>(count * width));
  for (size_t column = 0; column < width; ++column) {
    ASSIGN_OR_RETURN(Texts texts, follow_pattern(db, options.gets[column],
                                                 std::span(items).subspan(first, count)));
    for (size_t row = 0; row < count; ++row)
      if (auto& text = texts[row])
        reply.items[(row * width) + column] = Reply::bulk(*std::move(text));
  }
  if (!options.destination) return reply;
  Items stored;
  for (Reply& each : reply.items) stored.push_back({.name = std::move(each.text)});
  return store_new(db, *options.destination, Type::kList, stored);
}

}  // namespace

std::span<const Row> sort_rows() {
  static constexpr Row kRows[] = {
      {"sort", -2, Effect::kWrites, sort_elements, kOneKey, 0, needs_to_sort},
      {"sort_ro", -2, Effect::kReads, sort_elements, kOneKey, 0, needs_to_sort},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
