// Finds the options of a command for the model. The workload writes options in upper case and all
// other words in lower case, so an option needs no fixed place.
#pragma once

#include <algorithm>
#include <span>

#include "sim/frontends/redis/protocol.h"

namespace kahuna::sim::redis {

class Arguments {
 public:
  explicit Arguments(const Command& command) : words_(command) {}

  const std::string& operator[](size_t place) const { return words_.at(place); }
  size_t size() const { return words_.size(); }
  std::span<const std::string> from(size_t place) const { return std::span(words_).subspan(place); }
  int64_t number(size_t place) const { return std::stoll(words_.at(place)); }

  // size(): the option is absent.
  size_t place_of(std::string_view option) const {
    return std::find(words_.begin() + 1, words_.end(), option) - words_.begin();
  }
  bool has(std::string_view option) const { return place_of(option) < size(); }
  std::string text_after(std::string_view option, const char* otherwise = "") const {
    return has(option) ? words_.at(place_of(option) + 1) : otherwise;
  }
  int64_t number_after(std::string_view option, int64_t otherwise) const {
    return has(option) ? number(place_of(option) + 1) : otherwise;
  }
  // For an option whose 0 means no limit.
  int64_t limit_after(std::string_view option, int64_t otherwise = INT64_MAX) const {
    const int64_t limit = number_after(option, otherwise);
    return limit == 0 ? INT64_MAX : limit;
  }
  // Applies "LIMIT offset count". A negative count takes the rest.
  template <class Item>
  std::span<Item> limited(std::span<Item> items) const {
    if (!has("LIMIT")) return items;
    items = items.subspan(std::min<size_t>(number(place_of("LIMIT") + 1), items.size()));
    return items.first(std::min<size_t>(number(place_of("LIMIT") + 2), items.size()));
  }

 private:
  const Command& words_;
};

}  // namespace kahuna::sim::redis
