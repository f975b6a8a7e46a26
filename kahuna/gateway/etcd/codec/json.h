// Translates etcd's messages between JSON and protobuf. `shape` is a name of shapes.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::gateway::etcd {

// kInvalid names the wrong field. Unknown fields are ignored.
Result<std::string> protobuf_of(std::string_view json, std::string_view shape);
// For the frontend's own messages: all fields are known, and the items of a list stand together.
std::string json_of(std::string_view message, std::string_view shape);

// Cuts a body into its JSON objects. It only counts brackets, so each piece must still be parsed.
class JsonSplitter {
 public:
  // Takes bytes from the front of `bytes`, up to the end of the next object.
  std::optional<std::string> next(std::string_view& bytes);
  // The beginning of an object that is not whole yet.
  const std::string& kept() const { return kept_; }

 private:
  std::string kept_;
  int depth_ = 0;
  bool is_in_text_ = false, is_escaped_ = false;
};

}  // namespace kahuna::gateway::etcd
