// Unions, intersections and differences of sets and of sorted sets.
#include <algorithm>
#include <cmath>
#include <map>
#include <tuple>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

enum class Operation : uint8_t { kUnion, kIntersection, kDifference };
enum class Output : uint8_t { kReply, kStore, kCount };
enum class Aggregate : uint8_t { kSum, kMin, kMax, kCount };

double zero_if_nan(double score) {
  return std::isnan(score) ? 0 : score;
}

struct Operand {
  Collection collection;
  double weight = 1;

  // The members of a set have the score 1.
  double score(const Element& element, Aggregate aggregate) const {
    if (collection.type() == Type::kSet || aggregate == Aggregate::kCount) return weight;
    return weight * element.score;
  }
  Result<> each(const Collection::Visit& visit) {
    return collection.visit(0, collection.size(), Direction::kForward, visit);
  }
};

struct Formula {
  std::vector<Operand> operands;
  Aggregate aggregate = Aggregate::kSum;
  uint64_t limit = 0;  // of an intersection's size; 0: none
  bool has_scores = false;

  double combine(double total, double score) const {
    if (aggregate == Aggregate::kMin) return std::min(total, score);
    return aggregate == Aggregate::kMax ? std::max(total, score) : zero_if_nan(total + score);
  }
};

Result<Formula> open_operands(Database& db, Args keys, Type type) {
  Formula formula;
  for (const std::string_view key : keys) {
    ASSIGN_OR_RETURN(Collection collection, open_key(db, key, type, Type::kSet));
    formula.operands.push_back({std::move(collection)});
  }
  return formula;
}

// The smallest first. The order also decides how sums are rounded.
void sort_operands(Formula& formula) {
  std::ranges::stable_sort(formula.operands, {},
                           [](const Operand& operand) { return operand.collection.size(); });
}

Result<> intersect(Formula& formula, const Collection::Visit& visit) {
  sort_operands(formula);
  Operand& smallest = formula.operands[0];
  return smallest.each([&](const Element& element) -> Result<bool> {
    double total = zero_if_nan(smallest.score(element, formula.aggregate));
    for (Operand& other : std::span(formula.operands).subspan(1)) {
      ASSIGN_OR_RETURN(const std::optional<Element> found, other.collection.find(element.name));
      if (!found) return true;
      total = formula.combine(total, other.score(*found, formula.aggregate));
    }
    return visit({.name = element.name, .score = total});
  });
}

using Scores = std::map<std::string, double, std::less<>>;

Result<> unite(Database& db, const Formula& formula, Operand& operand, Scores& scores) {
  return operand.each([&](const Element& element) -> Result<bool> {
    const double score = zero_if_nan(operand.score(element, formula.aggregate));
    const auto [place, is_new] = scores.try_emplace(std::string(element.name), score);
    if (is_new)
      RETURN_IF_ERROR(reserve_element(db, element.name.size()));
    else
      place->second = formula.combine(place->second, score);
    return true;
  });
}

// Goes through the smaller of the two.
Result<> subtract(Operand& operand, Scores& scores) {
  if (operand.collection.size() < scores.size())
    return operand.each([&](const Element& element) {
      if (const auto found = scores.find(element.name); found != scores.end()) scores.erase(found);
      return true;
    });
  for (auto member = scores.begin(); member != scores.end();) {
    ASSIGN_OR_RETURN(const std::optional<Element> found, operand.collection.find(member->first));
    member = found ? scores.erase(member) : std::next(member);
  }
  return {};
}

Result<Items> evaluate(Database& db, Operation operation, Formula& formula) {
  Items items;
  if (operation == Operation::kIntersection) {
    RETURN_IF_ERROR(intersect(formula, [&](const Element& element) -> Result<bool> {
      RETURN_IF_ERROR(reserve_element(db, element.name.size()));
      items.push_back(Item::of(element));
      return true;
    }));
    return items;
  }
  if (operation == Operation::kUnion) sort_operands(formula);
  Scores scores;
  for (Operand& operand : formula.operands) {
    const bool adds = operation == Operation::kUnion || &operand == formula.operands.data();
    RETURN_IF_ERROR(adds ? unite(db, formula, operand, scores) : subtract(operand, scores));
  }
  while (!scores.empty()) {
    RETURN_IF_ERROR(db.spend(collections::work_of_bytes(0)));
    auto member = scores.extract(scores.begin());
    items.push_back({.name = std::move(member.key()), .score = member.mapped()});
  }
  return items;
}

Result<Reply> count_intersection(Formula& formula) {
  uint64_t count = 0;
  RETURN_IF_ERROR(intersect(formula, [&](const Element&) { return ++count != formula.limit; }));
  return count_reply(count);
}

Result<uint64_t> parse_count_limit(std::string_view text) {
  return parse_at_least(0, text, "LIMIT can't be negative");
}

template <Operation kOperation, Output kOutput>
Result<Reply> of_sets(Args args, Database& db) {
  const Args keys = args.subspan(kOutput == Output::kStore ? 2 : 1);
  ASSIGN_OR_RETURN(Formula formula, open_operands(db, keys, Type::kSet));
  ASSIGN_OR_RETURN(Items items, evaluate(db, kOperation, formula));
  if (kOutput == Output::kStore) return store_new(db, args[1], Type::kSet, items);
  collections::sort_if_integers(items);
  return items_reply(std::move(items), Reply::Kind::kSet);
}

Result<Reply> sintercard(Args args, Database& db) {
  ASSIGN_OR_RETURN(const uint64_t keys,
                   parse_at_least(1, args[1], "numkeys should be greater than 0"));
  if (keys > args.size() - 2) return refuse("Number of keys can't be greater than number of args");
  uint64_t limit = 0;
  for (size_t i = 2 + keys; i < args.size(); i += 2) {
    if (i + 1 == args.size() || !is_keyword(args[i], "limit")) return refuse_syntax();
    ASSIGN_OR_RETURN(limit, parse_count_limit(args[i + 1]));
  }
  ASSIGN_OR_RETURN(Formula formula, open_operands(db, args.subspan(2, keys), Type::kSet));
  formula.limit = limit;
  return count_intersection(formula);
}

Result<Aggregate> parse_aggregate(std::string_view text) {
  if (is_keyword(text, "sum")) return Aggregate::kSum;
  if (is_keyword(text, "min")) return Aggregate::kMin;
  if (is_keyword(text, "max")) return Aggregate::kMax;
  if (is_keyword(text, "count")) return Aggregate::kCount;
  return refuse_syntax();
}

Result<> parse_formula_options(Args rest, Operation operation, Output output, Formula& formula) {
  const bool combines = operation != Operation::kDifference && output != Output::kCount;
  for (size_t i = 0; i < rest.size(); ++i) {
    const size_t following = rest.size() - i - 1;
    if (combines && following >= formula.operands.size() && is_keyword(rest[i], "weights")) {
      for (Operand& operand : formula.operands) {
        const std::optional<double> weight = read_score(rest[++i]);
        if (!weight) return refuse("weight value is not a float");
        operand.weight = *weight;
      }
    } else if (combines && following > 0 && is_keyword(rest[i], "aggregate")) {
      ASSIGN_OR_RETURN(formula.aggregate, parse_aggregate(rest[++i]));
    } else if (output == Output::kReply && is_keyword(rest[i], "withscores")) {
      formula.has_scores = true;
    } else if (output == Output::kCount && following > 0 && is_keyword(rest[i], "limit")) {
      ASSIGN_OR_RETURN(formula.limit, parse_count_limit(rest[++i]));
    } else {
      return refuse_syntax();
    }
  }
  return {};
}

Result<Reply> combine_sorted_sets(Args args, Database& db, Operation operation, Output output) {
  const Args rest = args.subspan(output == Output::kStore ? 2 : 1);
  ASSIGN_OR_RETURN(const int64_t number, parse_integer(rest[0]));
  if (number < 1)
    return refuse("at least 1 input key is needed for '" + lower_case(args[0]) + "' command");
  const auto keys = static_cast<size_t>(number);
  if (keys >= rest.size()) return refuse_syntax();
  ASSIGN_OR_RETURN(Formula formula, open_operands(db, rest.subspan(1, keys), Type::kSortedSet));
  RETURN_IF_ERROR(parse_formula_options(rest.subspan(1 + keys), operation, output, formula));
  if (output == Output::kCount) return count_intersection(formula);
  ASSIGN_OR_RETURN(Items items, evaluate(db, operation, formula));
  std::ranges::sort(items, collections::paced_less(db),
                    [](const Item& item) { return std::tie(item.score, item.name); });
  if (output == Output::kStore) return store_new(db, args[1], Type::kSortedSet, items);
  return items_reply(std::move(items),
                     formula.has_scores ? Reply::Kind::kPairs : Reply::Kind::kList,
                     Type::kSortedSet);
}

template <Operation kOperation, Output kOutput>
Result<Reply> of_sorted_sets(Args args, Database& db) {
  return combine_sorted_sets(args, db, kOperation, kOutput);
}

}  // namespace

std::span<const Row> algebra_rows() {
  using enum Effect;
  using enum Operation;
  using enum Output;
  constexpr Keys kEvery{1, -1}, kStored{.first = 2, .last = -1, .has_destination = true};
  constexpr Keys kCountedStored{.first = 3, .is_counted = true, .has_destination = true};
  static constexpr Row kRows[] = {
      {"sunion", -2, kReads, of_sets<kUnion, kReply>, kEvery},
      {"sinter", -2, kReads, of_sets<kIntersection, kReply>, kEvery},
      {"sdiff", -2, kReads, of_sets<kDifference, kReply>, kEvery},
      {"sunionstore", -3, kWrites, of_sets<kUnion, kStore>, kStored},
      {"sinterstore", -3, kWrites, of_sets<kIntersection, kStore>, kStored},
      {"sdiffstore", -3, kWrites, of_sets<kDifference, kStore>, kStored},
      {"sintercard", -3, kReads, sintercard, kCountedKeys},
      {"zunion", -3, kReads, of_sorted_sets<kUnion, kReply>, kCountedKeys},
      {"zinter", -3, kReads, of_sorted_sets<kIntersection, kReply>, kCountedKeys},
      {"zdiff", -3, kReads, of_sorted_sets<kDifference, kReply>, kCountedKeys},
      {"zunionstore", -4, kWrites, of_sorted_sets<kUnion, kStore>, kCountedStored},
      {"zinterstore", -4, kWrites, of_sorted_sets<kIntersection, kStore>, kCountedStored},
      {"zdiffstore", -4, kWrites, of_sorted_sets<kDifference, kStore>, kCountedStored},
      {"zintercard", -3, kReads, of_sorted_sets<kIntersection, kCount>, kCountedKeys},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
