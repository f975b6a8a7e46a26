// Collects the status of every node of a cluster, and derives which members and partitions are up.
//
// This machine may reach fewer nodes than the nodes reach each other. So a member also counts as up
// when it answers through another node.
#pragma once

#include <string>
#include <vector>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/json.h"

namespace kahuna::cli {

struct RollCall {
  struct Node {
    Address address;
    Result<std::string> text = fail(ErrorCode::kTimeout, "no answer in time");
    Json status = {};  // null: no answer, or the answer is not JSON
  };
  struct Member {
    std::string name, node, address;
    bool votes = false, is_up = false;
  };
  std::vector<Node> nodes;      // by address
  std::vector<Member> members;  // without removed ones

  // The member that is listed at the node's address, even if another node answers there; or null.
  const Member* member_at(const Node& node) const;
  // The error of a node whose version the client refuses, if no other node names members; or null.
  const Error* version_error() const;
  // The members that vote and are down, as "n2, n3".
  std::string voters_down() const;
  // The names of the nodes whose disk is hung. They answer, but count for no quorum.
  std::vector<std::string> hung_nodes() const;
  // The number of partitions in which no node reaches a majority of the voters.
  size_t without_quorum() const;
  size_t partitions() const;
  // Of the nodes that have answered.
  std::vector<Json> statuses() const;
};

// Queries the endpoints, then the nodes that their handshakes name. It leaves out a default endpoint
// at which nothing answers and no member is listed.
RollCall call_roll(World& world, client::Client& client, const ConnectOptions& connect);

}  // namespace kahuna::cli
