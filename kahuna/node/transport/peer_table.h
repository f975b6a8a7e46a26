// The main loop's view of the other nodes, as a value for the other loops.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/transport/wire.h"

namespace kahuna::node {

struct PeerTable {
  struct Member {
    NodeId node;
    std::string name;
    std::string address;            // for clients
    bool is_connected = false;      // the main loop can forward requests to it
    std::optional<Address> direct;  // where the main loop is connected to it, unless by a relay
    bool is_removed = false;
    friend bool operator==(const Member&, const Member&) = default;
  };

  // Null: it is no member.
  const Member* find(NodeId node) const {
    const auto found = std::ranges::find(members, node, &Member::node);
    return found == members.end() ? nullptr : &*found;
  }
  // See NodeView::members().
  std::vector<NodeId> serving() const {
    std::vector<NodeId> nodes;
    for (const Member& member : members)
      if (!member.is_removed || member.is_connected || member.node == hello.node)
        nodes.push_back(member.node);
    return nodes;
  }

  Hello hello;  // this node's, without the time and the watermark
  std::vector<Member> members;
};

}  // namespace kahuna::node
