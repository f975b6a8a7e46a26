// Translates messages between protobuf and protobuf's JSON mapping, by tables of their fields.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::gateway {

struct FieldShape {
  enum class Type : uint8_t { kSigned, kUnsigned, kBool, kEnum, kBytes, kText, kMessage };
  uint8_t number;
  std::string_view name;
  Type type;
  std::string_view inner = {};  // the shape of a message or enum
  bool is_list = false;
  bool is_optional = false;  // its zero differs from its absence
};
// The fields of a message, or the values of an enum.
using Shape = std::vector<FieldShape>;
using Shapes = std::map<std::string_view, Shape>;

struct JsonDialect {
  const Shapes& shapes;
  size_t depth_max;
  // Refuses unknown fields, and writes names in camel case.
  bool is_strict = false;
};

// "ttl_ms" becomes "ttlMs".
std::string camel_case(std::string_view name);

// Reads names in both cases. kInvalid names the wrong field.
Result<std::string> json_to_protobuf(const JsonDialect& dialect, std::string_view json,
                                     const Shape& shape);
// For the server's own messages: all fields are known, and the items of a list stand together.
std::string protobuf_to_json(const JsonDialect& dialect, std::string_view message,
                             const Shape& shape);

}  // namespace kahuna::gateway
