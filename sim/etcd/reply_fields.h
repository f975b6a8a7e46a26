// Reads fields of a reply in the JSON of etcd's gateway.
#pragma once

#include <charconv>

#include "sim/history/json.h"

namespace kahuna::sim::etcd {

inline Json json_in(std::string_view text) {
  constexpr int kLevels = 32;
  if (text.ends_with('\n')) text.remove_suffix(1);
  return parse_json(text, kLevels).value_or(Json());
}

// An absent field reads as zero or as empty.
inline const Json& field(const Json& object, std::string_view name) {
  static const Json absent;
  const Json* found = object.find(name);
  return found ? *found : absent;
}

inline int64_t number_in(const Json& object, std::string_view name) {
  const std::string& text = field(object, name).text;
  int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

inline int64_t revision_in(const Json& reply) {
  return number_in(field(reply, "header"), "revision");
}

}  // namespace kahuna::sim::etcd
