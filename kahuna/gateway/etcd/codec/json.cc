#include "kahuna/gateway/etcd/codec/json.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/etcd/codec/shapes.h"
#include "kahuna/keyspace/messages.h"

namespace kahuna::gateway::etcd {
namespace {

JsonDialect json_dialect() {
  // A nested transaction takes three levels.
  return {.shapes = shapes(), .depth_max = 3 * (keyspace::kDepthMax + 2)};
}

}  // namespace

Result<std::string> protobuf_of(std::string_view json, std::string_view shape) {
  return json_to_protobuf(json_dialect(), json, shapes().at(shape));
}

std::string json_of(std::string_view message, std::string_view shape) {
  return protobuf_to_json(json_dialect(), message, shapes().at(shape));
}

std::optional<std::string> JsonSplitter::next(std::string_view& bytes) {
  if (kept_.empty())
    bytes.remove_prefix(std::min(bytes.find_first_not_of(" \t\r\n"), bytes.size()));
  size_t taken = 0;
  bool is_whole = false;
  while (taken < bytes.size() && !is_whole) {
    const char c = bytes[taken++];
    if (std::exchange(is_escaped_, false)) continue;
    if (c == '"')
      is_in_text_ = !is_in_text_;
    else if (is_in_text_)
      is_escaped_ = c == '\\';
    else if (c == '{' || c == '[')
      ++depth_;
    else if (c == '}' || c == ']')
      is_whole = --depth_ <= 0;
  }
  kept_ += bytes.substr(0, taken);
  bytes.remove_prefix(taken);
  if (!is_whole) return std::nullopt;
  depth_ = 0;
  return std::exchange(kept_, {});
}

}  // namespace kahuna::gateway::etcd
