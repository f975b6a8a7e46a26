// The messages and methods of kahuna_v1.proto. The build generates the constructor. Immutable,
// so all loops share it.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "kahuna/gateway/server/protobuf_json.h"

namespace kahuna::gateway::v1 {

struct Signature {
  std::string_view request, response;  // names in Schema::shapes
  bool is_stream = false;
  std::string_view comment;
};

class Schema {
 public:
  static const Schema& get();

  JsonDialect dialect() const;

  Shapes shapes;                                          // by names such as "kahuna.v1.Entry"
  std::map<std::string, Signature, std::less<>> methods;  // by paths such as "/kahuna.v1.Keys/Get"
  std::map<std::string_view, std::string_view> comments;  // by names such as "kahuna.v1.Entry.key"

 private:
  Schema();
};

// Null: the message has no such field.
const FieldShape* find_field(const Shape& shape, std::string_view name);

}  // namespace kahuna::gateway::v1
