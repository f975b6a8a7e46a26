// Which node leads which positions (kahuna/partition/format/position.h), as far as this client has heard
// (C4): an interval map.
//
// 1. Intervals never overlap.
// 2. A descriptor never replaces one of a higher generation on a common position.
// 3. At most kRoutesMax intervals; when full, everything is forgotten and learned again.
// A wrong route costs a hop, never an answer: the server checks every key against its own range.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace kahuna::client {

class RouteCache {
 public:
  static constexpr size_t kRoutesMax = 65'536;

  struct Route {
    std::string start, end;  // [start, end); an empty end has no bound
    uint64_t generation = 0;
    size_t node = 0;  // index of a node of the client
  };

  // Takes `route` in, cutting older ones that overlap. False when it was malformed or older.
  bool learn(const Route& route);
  std::optional<size_t> find(std::string_view position) const;
  // Forgets the interval that contains the position.
  void forget(std::string_view position);
  // Forgets every interval that names the node.
  void forget_node(size_t node);
  size_t size() const { return routes_.size(); }

 private:
  using Routes = std::map<std::string, Route, std::less<>>;
  Routes::const_iterator containing(std::string_view position) const;

  Routes routes_;  // by start
};

}  // namespace kahuna::client
