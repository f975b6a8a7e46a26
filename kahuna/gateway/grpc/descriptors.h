// The descriptors of proto/*.proto, which protoc compiles during the build.
#pragma once

#include <string_view>

namespace kahuna::gateway::grpc {

// A google.protobuf.FileDescriptorSet.
std::string_view descriptor_set();

}  // namespace kahuna::gateway::grpc
