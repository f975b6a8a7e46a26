#include "kahuna/gateway/v1/schema.h"

#include <algorithm>

namespace kahuna::gateway::v1 {

const Schema& Schema::get() {
  static const Schema one;
  return one;
}

JsonDialect Schema::dialect() const {
  constexpr size_t kDepthMax = 16;
  return {.shapes = shapes, .depth_max = kDepthMax, .is_strict = true};
}

const FieldShape* find_field(const Shape& shape, std::string_view name) {
  const auto found = std::ranges::find(shape, name, &FieldShape::name);
  return found == shape.end() ? nullptr : &*found;
}

}  // namespace kahuna::gateway::v1
