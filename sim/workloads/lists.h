// Encodes the lists of numbers that transactional workloads keep in keys: "3 17 4 ".
#pragma once

#include <charconv>
#include <string>
#include <string_view>
#include <vector>

#include "sim/history/history.h"

namespace kahuna::sim {

inline std::string text_of(const std::vector<ValueId>& list) {
  std::string text;
  for (ValueId value : list) text += std::to_string(value) + " ";
  return text;
}

inline std::vector<ValueId> list_of(std::string_view text) {
  std::vector<ValueId> list;
  while (!text.empty()) {
    const size_t end = std::min(text.find(' '), text.size());
    const std::string number(text.substr(0, end));
    ValueId value = kGarbage;
    const char* last = number.data() + number.size();
    const auto [rest, error] = std::from_chars(number.data(), last, value);
    if (error != std::errc() || rest != last) value = kGarbage;
    list.push_back(value);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return list;
}

}  // namespace kahuna::sim
