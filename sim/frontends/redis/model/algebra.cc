#include "sim/frontends/redis/model/algebra.h"

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "sim/frontends/redis/model/arguments.h"
#include "sim/frontends/redis/model/collections.h"

namespace kahuna::sim::redis {
namespace {

using Scores = std::map<std::string, double>;

Scores weighted_scores(const Elements& elements, double weight) {
  Scores scores;
  for (const Element& each : elements)
    scores[each.first] = weight == 0 ? 0 : weight * score_of(each);
  return scores;
}

void combine_scores(Scores& left, Scores right, Arguments words) {
  // After either branch, `right` has a member of `left` only if both keys have it.
  if (words[0].contains("UNION"))
    left.merge(right);
  else
    std::erase_if(left, [&](const auto& each) {
      return right.contains(each.first) == words[0].contains("DIFF");
    });
  const std::string aggregate = words.text_after("AGGREGATE");
  for (auto& [member, score] : left)
    if (const auto other = right.find(member); other != right.end())
      score = aggregate == "MIN"   ? std::min(score, other->second)
              : aggregate == "MAX" ? std::max(score, other->second)
                                   : score + other->second;
}

Value replace_key(Store& store, const std::string& key, const Entry& entry) {
  store.erase(key);
  if (!entry.fields.empty()) store.write(key) = entry;
  return Value::integer(std::ssize(entry.fields));
}

// The text that a pattern of SORT names for an element.
std::optional<std::string> sort_lookup(const Store& store, const std::string& pattern,
                                       const std::string& element) {
  if (pattern == "#") return element;
  const Entry* entry = store.find(pattern.substr(0, pattern.find('*')) + element);
  const size_t arrow = pattern.find("->");
  if (!entry || entry->kind != (arrow == std::string::npos ? Kind::kString : Kind::kHash))
    return std::nullopt;
  if (entry->kind == Kind::kString) return entry->text;
  const auto field = std::ranges::find(entry->fields, pattern.substr(arrow + 2), &Element::first);
  return field == entry->fields.end() ? std::nullopt : std::optional(field->second);
}

// None: a weight is no number.
std::optional<std::vector<std::string>> sorted_members(const Store& store, Arguments words) {
  const std::string by = words.text_after("BY", "#");
  std::vector<std::tuple<double, std::optional<std::string>, std::string>> rows;
  for (const auto& [member, score] : elements_at(store, words[1])) {
    const std::optional<std::string> weight = sort_lookup(store, by, member);
    if (!weight || words.has("ALPHA")) {
      rows.emplace_back(0, weight, member);
      continue;
    }
    char* end = nullptr;
    rows.emplace_back(std::strtod(weight->c_str(), &end), std::nullopt, member);
    if (*end != '\0') return std::nullopt;
  }
  if (by != "nosort") std::ranges::sort(rows);
  if (words.has("DESC")) std::ranges::reverse(rows);
  std::vector<std::string> members;
  for (const auto& row : words.limited(std::span(rows))) members.push_back(std::get<2>(row));
  return members;
}

}  // namespace

Value combine_collections(Store& store, const Command& command) {
  const Arguments words(command);
  const bool is_sorted = words[0][0] == 'Z', stores = words[0].ends_with("STORE");
  const bool counts = words[0].ends_with("CARD");
  std::span<const std::string> keys = words.from(stores ? 2 : 1);
  if (is_sorted || counts) keys = keys.subspan(1, std::stoul(keys[0]));
  Entry result{.kind = is_sorted ? Kind::kSortedSet : Kind::kSet};
  Scores scores;
  for (size_t i = 0; i < keys.size(); ++i) {
    const Entry* entry = store.find(keys[i]);
    if (entry && entry->kind != result.kind && entry->kind != Kind::kSet)
      return Value::error("WRONGTYPE");
    const double weight =
        words.has("WEIGHTS") ? std::stod(words[words.place_of("WEIGHTS") + 1 + i]) : 1;
    Scores operand = weighted_scores(elements_at(store, keys[i]), weight);
    if (i == 0)
      scores = std::move(operand);
    else
      combine_scores(scores, std::move(operand), words);
  }
  if (counts) return Value::integer(std::min(std::ssize(scores), words.limit_after("LIMIT")));
  for (const auto& [member, score] : scores)
    result.fields.emplace_back(member, is_sorted ? score_text(score) : "");
  if (is_sorted) std::ranges::stable_sort(result.fields, {}, score_of);
  if (stores) return replace_key(store, words[1], result);
  Value reply = elements_reply(result.fields, words.has("WITHSCORES"));
  if (!is_sorted) reply.form = Value::Form::kUnordered;
  return reply;
}

Value move_element(Store& store, const Command& command) {
  const std::string &from = command[1], &to = command[2];
  if (command[0].ends_with("RPOPLPUSH"))
    return move_element(store, {"LMOVE", from, to, "RIGHT", "LEFT"});
  const Entry *source = store.find(from), *destination = store.find(to);
  const bool is_list = command[0] != "SMOVE";
  if (!source) return is_list ? Value::nil() : Value::integer(0);
  if (destination && destination->kind != source->kind) return Value::error("WRONGTYPE");
  const auto run = [&](const Command& step) { return apply_to_collection(store, step); };
  if (is_list) {
    const std::string element = run({"LINDEX", from, command[3] == "LEFT" ? "0" : "-1"}).text;
    run({command[4] == "LEFT" ? "LPUSH" : "RPUSH", to, element});
    return run({command[3] == "LEFT" ? "LPOP" : "RPOP", from});
  }
  Value found = run({from == to ? "SISMEMBER" : "SREM", from, command[3]});
  if (found.number == 1) run({"SADD", to, command[3]});
  return found;
}

Value store_range(Store& store, const Command& command) {
  const Entry* source = store.find(command[2]);
  if (source && source->kind != Kind::kSortedSet) return Value::error("WRONGTYPE");
  Command read(command.begin() + 1, command.end());
  read[0] = "ZRANGE";
  read.emplace_back("WITHSCORES");
  const std::vector<Value> texts = apply_to_collection(store, read).items;
  Entry result{.kind = Kind::kSortedSet};
  for (size_t i = 0; i < texts.size(); i += 2)
    result.fields.emplace_back(texts[i].text, texts[i + 1].text);
  if (Arguments(command).has("REV")) std::ranges::reverse(result.fields);
  return replace_key(store, command[1], result);
}

Value pop_from_first(Store& store, const Command& command) {
  const Arguments words(command);
  const bool is_sorted = words[0].contains('Z'), takes_many = words[0].ends_with("MPOP");
  std::span<const std::string> keys = words.from(takes_many && words[0][0] == 'B' ? 2 : 1);
  keys = takes_many ? keys.subspan(1, std::stoul(keys[0])) : keys.first(keys.size() - 1);
  const auto key = std::ranges::find_if(
      keys, [&](const std::string& each) { return store.keys.contains(each); });
  if (key == keys.end()) return Value::nil();
  if (store.find(*key)->kind != (is_sorted ? Kind::kSortedSet : Kind::kList))
    return Value::error("WRONGTYPE");
  if (!takes_many) {
    const Value taken = apply_to_collection(store, {words[0].substr(1), *key});
    return Value::list(flatten(Value::list({Value::bulk(*key), taken})));
  }
  const char* pop = words.has("LEFT")    ? "LPOP"
                    : words.has("RIGHT") ? "RPOP"
                    : words.has("MIN")   ? "ZPOPMIN"
                                         : "ZPOPMAX";
  return Value::list(
      {Value::bulk(*key), apply_to_collection(store, {pop, *key, words.text_after("COUNT", "1")})});
}

Value sort_collection(Store& store, const Command& command) {
  const Arguments words(command);
  const Kind kind = store.find(words[1]) ? store.find(words[1])->kind : Kind::kList;
  if (kind != Kind::kList && kind != Kind::kSet && kind != Kind::kSortedSet)
    return Value::error("WRONGTYPE");
  const auto members = sorted_members(store, words);
  if (!members) return Value::error("ERR One or more scores");
  std::vector<std::string> patterns;
  for (size_t i = 2; i < words.size(); ++i)
    if (words[i] == "GET") patterns.push_back(words[i + 1]);
  if (patterns.empty()) patterns = {"#"};
  Value reply = Value::list({});
  Entry result{.kind = Kind::kList};
  for (const std::string& member : *members) {
    for (const std::string& pattern : patterns) {
      const std::optional<std::string> text = sort_lookup(store, pattern, member);
      reply.items.push_back(text ? Value::bulk(*text) : Value::nil());
      result.fields.emplace_back(text.value_or(""), "");
    }
  }
  return words.has("STORE") ? replace_key(store, words.text_after("STORE"), result) : reply;
}

}  // namespace kahuna::sim::redis
