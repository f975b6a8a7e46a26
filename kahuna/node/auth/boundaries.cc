#include "kahuna/node/auth/boundaries.h"

#include <algorithm>

#include "kahuna/keyspace/prefixes.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::node {
namespace {

bool names_hidden_key(const Caller& caller, const std::string& boundary) {
  if (partition::space_start(boundary).size() == boundary.size()) return false;
  const std::string key = partition::key_of(boundary);
  return !caller.may_see(key.empty() ? partition::key_of(boundary + std::string("\0\1", 2)) : key);
}

// The positions at which the caller's prefixes begin and end. It knows those names already.
std::vector<std::string> edges_of_grants(const Caller& caller) {
  std::vector<std::string> edges;
  for (const auto& [prefix, right] : caller.grants())
    for (const std::string_view kind :
         {std::string_view(), partition::kLockPrefix, partition::kSequencePrefix}) {
      const keyspace::Keys keys = keyspace::keys_under(std::string(kind) + prefix);
      edges.push_back(partition::position_in(partition::space_of(keys.key), keys.key));
      edges.push_back(partition::position_in(partition::space_of(keys.key), keys.end));
    }
  return edges;
}

}  // namespace

void hide_boundaries(const Caller& caller, partition::Descriptor& range) {
  if (names_hidden_key(caller, range.start)) {
    std::string start = partition::next_space_start(range.start);
    for (const std::string& edge : edges_of_grants(caller))
      if (edge >= range.start) start = std::min(start, edge);
    range.start = std::move(start);
  }
  if (names_hidden_key(caller, range.end)) {
    std::string end(partition::space_start(range.end));
    for (const std::string& edge : edges_of_grants(caller))
      if (edge <= range.end) end = std::max(end, edge);
    range.end = std::move(end);
  }
}

}  // namespace kahuna::node
