// The schemas of etcd's messages, which json.h uses to translate between JSON and protobuf.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

namespace kahuna::gateway::etcd {

struct FieldShape {
  enum class Type : uint8_t { kSigned, kUnsigned, kBool, kEnum, kBytes, kText, kMessage };
  uint8_t number;
  std::string_view name;
  Type type;
  std::string_view inner = {};  // the shape of a message or enum
  bool is_list = false;
};
// The fields of a message, or the values of an enum.
using Shape = std::vector<FieldShape>;

const std::map<std::string_view, Shape>& shapes();

}  // namespace kahuna::gateway::etcd
