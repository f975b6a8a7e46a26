// The partitions and leaders of a key space, for clients that route their requests themselves. A
// partition is a range of space hashes, or of the keys in one space (kahuna/partition/format/map.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/gateway/compat/cluster.h"

namespace kahuna::gateway::compat {

struct Routing {
  // The hash is XXH3 with 64 bits, of a key's text before its last '/'. Clients of Kahuna for .NET
  // know another one, see by this name that they cannot use it, and use any node.
  static constexpr std::string_view kHashAlgorithm = "kahuna.xxh3-64-ranges-v1";

  struct Range {
    std::optional<std::string> start, end;  // keys, [start, end); none: no bound
    int64_t partition = 0, generation = 0;
  };
  struct Leader {
    int64_t partition = 0;
    std::string endpoint;  // "": not known
  };
  int64_t version = 0;        // equal maps have equal ones
  std::vector<Range> ranges;  // of the requested space
  std::vector<Leader> leaders;
};

Routing route_space(Cluster& cluster, const std::string& space);

}  // namespace kahuna::gateway::compat
