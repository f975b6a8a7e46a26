#include "sim/frontends/redis/algebra.h"

#include <algorithm>
#include <ranges>

#include "sim/frontends/redis/collections.h"

namespace kahuna::sim::redis {
namespace {

using Scores = std::map<std::string, int64_t>;

// None: the key has a wrong type. A set counts as a sorted set with the score 1.
std::optional<Scores> scores_of(const Entry* entry, Kind kind, int64_t weight) {
  Scores scores;
  if (!entry) return scores;
  if (entry->kind != kind && entry->kind != Kind::kSet) return std::nullopt;
  for (const auto& [member, score] : entry->fields)
    scores[member] = weight * (score.empty() ? 1 : std::stoll(score));
  return scores;
}

Value replace_key(Store& store, const std::string& key, const Entry& entry) {
  store.erase(key);
  if (!entry.fields.empty()) store.write(key) = entry;
  return Value::integer(std::ssize(entry.fields));
}

Value members_of(const Entry& entry, Value::Form form) {
  Value reply = Value::list({}, form);
  for (const auto& [member, score] : entry.fields) reply.items.push_back(Value::bulk(member));
  return reply;
}

}  // namespace

Value combine_collections(Store& store, const Command& command) {
  const std::string &name = command[0], &aggregate = command.back();
  const bool is_sorted = name[0] == 'Z', stores = name.ends_with("STORE");
  const bool counts = name.ends_with("CARD");
  const size_t first = 1 + size_t(stores) + size_t(is_sorted || counts);
  Entry result{.kind = is_sorted ? Kind::kSortedSet : Kind::kSet};
  const auto operand = [&](size_t place) {
    const bool has_weights = command.size() > first + 2 && command[first + 2] == "WEIGHTS";
    return scores_of(store.find(command[place]), result.kind,
                     has_weights ? std::stoll(command[place + 3]) : 1);
  };
  std::optional<Scores> left = operand(first), right = operand(first + 1);
  if (!left || !right) return Value::error("WRONGTYPE");
  // After either branch, `right` has a member of `left` only if both keys have it.
  if (name.contains("UNION"))
    left->merge(*right);
  else
    std::erase_if(*left, [&](const auto& each) {
      return right->contains(each.first) == name.contains("DIFF");
    });
  for (auto [member, score] : *left) {
    if (const auto other = right->find(member); other != right->end())
      score = aggregate == "MIN"   ? std::min(score, other->second)
              : aggregate == "MAX" ? std::max(score, other->second)
                                   : score + other->second;
    result.fields.emplace_back(member, is_sorted ? std::to_string(score) : "");
  }
  if (counts) return Value::integer(std::min(std::ssize(*left), std::stol(command.back())));
  if (is_sorted)
    std::ranges::stable_sort(result.fields, {},
                             [](const auto& each) { return std::stoll(each.second); });
  return stores ? replace_key(store, command[1], result)
                : members_of(result, Value::Form::kUnordered);
}

Value move_element(Store& store, const Command& command) {
  const std::string &from = command[1], &to = command[2];
  const Entry *source = store.find(from), *destination = store.find(to);
  const bool is_list = command[0] == "LMOVE";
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

Value sort_collection(Store& store, const Command& command) {
  const Entry* found = store.find(command[1]);
  Entry source = found ? *found : Entry{.kind = Kind::kList}, result{.kind = Kind::kList};
  if (source.kind == Kind::kString || source.kind == Kind::kHash) return Value::error("WRONGTYPE");
  std::ranges::sort(source.fields);
  if (command[3] == "DESC") std::ranges::reverse(source.fields);
  for (const auto& [member, score] : source.fields | std::views::drop(std::stol(command[5])) |
                                         std::views::take(std::stol(command[6])))
    result.fields.emplace_back(member, "");
  return command.size() > 7 ? replace_key(store, command[8], result)
                            : members_of(result, Value::Form::kPlain);
}

}  // namespace kahuna::sim::redis
