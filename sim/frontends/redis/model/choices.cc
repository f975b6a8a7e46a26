#include "sim/frontends/redis/model/choices.h"

#include <fnmatch.h>

#include "sim/frontends/redis/model/arguments.h"
#include "sim/frontends/redis/model/collections.h"

namespace kahuna::sim::redis {
namespace {

// A negative count allows repeats.
Elements chosen_elements(Elements pool, int64_t count, bool has_values, const Value& reply) {
  const Value texts = Value::list(flatten(reply));
  Elements chosen;
  while (!pool.empty() && std::ssize(chosen) < std::abs(count)) {
    const std::string& name = item_of(texts, chosen.size() * (has_values ? 2 : 1)).text;
    auto found = std::ranges::find(pool, name, &Element::first);
    if (found == pool.end()) found = pool.begin();
    chosen.push_back(*found);
    if (count > 0) pool.erase(found);
  }
  return chosen;
}

}  // namespace

Value choose_members(Store& store, const Command& command, const Value& reply) {
  const bool has_count = command.size() > 2, has_values = command.size() > 3;
  const Elements chosen = chosen_elements(
      elements_at(store, command[1]), has_count ? std::stoll(command[2]) : 1, has_values, reply);
  if (command[0] == "SPOP" && !chosen.empty()) {
    Command removal{"SREM", command[1]};
    for (const auto& [member, value] : chosen) removal.push_back(member);
    apply_to_collection(store, removal);
  }
  if (has_count) return elements_reply(chosen, has_values);
  return chosen.empty() ? Value::nil() : Value::bulk(chosen[0].first);
}

Value scan_members(const Store& store, const Command& command, const Value& reply) {
  const Arguments words(command);
  const std::string pattern = words.text_after("MATCH", "*");
  const bool has_values = words[0] != "SSCAN" && !words.has("NOVALUES");
  Elements found = elements_at(store, words[1]);
  std::erase_if(found, [&](const Element& each) {
    return fnmatch(pattern.c_str(), each.first.c_str(), 0) != 0;
  });
  found = chosen_elements(found, INT64_MAX, has_values, item_of(reply, 1));
  return Value::list({Value::bulk("0"), Value::list(elements_reply(found, has_values).items)});
}

Value inspect_object(const Store& store, const Command& command, const Value& reply) {
  // By Kind.
  constexpr std::string_view kEncodings[] = {"raw embstr int",     "hashtable listpack",
                                             "quicklist listpack", "hashtable listpack intset",
                                             "skiplist listpack",  "stream"};
  const Entry* entry = store.find(command[2]);
  if (!entry) return Value::nil();
  if (command[1] == "REFCOUNT") return Value::integer(1);
  if (command[1] == "IDLETIME") return Value::error("ERR idle time not tracked");
  if (command[1] == "USAGE")
    return Value::integer(1 + std::ssize(entry->text) + std::ssize(entry->fields), INT32_MAX);
  const Command names = command_of(kEncodings[size_t(entry->kind)]);
  return Value::bulk(std::ranges::count(names, reply.text) > 0 ? reply.text : names[0]);
}

}  // namespace kahuna::sim::redis
