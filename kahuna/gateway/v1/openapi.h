// The part of the OpenAPI document that describes kahuna.v1, made from its schema.
#pragma once

#include <string>

namespace kahuna::gateway::v1 {

// The members of the objects `paths` and `components.schemas`, without their braces.
std::string openapi_paths();
std::string openapi_schemas();

}  // namespace kahuna::gateway::v1
