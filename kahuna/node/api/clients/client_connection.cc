#include "kahuna/node/api/clients/client_connection.h"

#include <array>
#include <utility>

namespace kahuna::node {

std::string_view name_of(Wait wait) {
  constexpr std::array<std::string_view, 6> kNames{"admission", "user-limit",  "other-clients",
                                                   "leader",    "replication", "read"};
  return kNames.at(std::to_underlying(wait));
}

}  // namespace kahuna::node
