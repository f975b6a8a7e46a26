// The owner of a hold is the user that has taken it. Only the owner and admins change the hold.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/node/api/timeline_record.h"
#include "runtime/ids.h"

namespace kahuna::node {

// The value of a kHoldRequest. The node that authorizes the request sets it.
struct HoldSender {
  std::string user;      // empty: anonymous
  bool is_admin = true;  // also the node itself, and any client of a cluster without users

  std::string encode() const { return (is_admin ? "a" : "u") + user; }
  static HoldSender decode(std::string_view value) {
    return value.empty() ? HoldSender() : HoldSender{std::string(value.substr(1)), value[0] == 'a'};
  }
};

// The value of a hold's key in meta: the timestamp, and then a space and the owner, if it has one.
struct HoldRecord {
  Timestamp at;
  std::string owner;

  std::string encode() const {
    return std::to_string(at.value()) + (owner.empty() ? "" : " " + owner);
  }
  static HoldRecord decode(std::string_view value) {
    const size_t space = value.find(' ');
    return {read_timestamp(value.substr(0, space)),
            space == std::string_view::npos ? "" : std::string(value.substr(space + 1))};
  }
};

}  // namespace kahuna::node
