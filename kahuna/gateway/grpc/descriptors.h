// The descriptors of proto/*.proto, which protoc compiles during the build.
#pragma once

#include <span>
#include <string_view>

namespace kahuna::gateway::grpc {

// A google.protobuf.FileDescriptorSet.
std::string_view descriptor_set();

struct Symbol {
  enum class Kind { kFile, kType, kService, kMethod };
  Kind kind;
  std::string_view name;  // with its package
  std::string_view file;  // the FileDescriptorProto that declares it
};
std::span<const Symbol> symbols();

}  // namespace kahuna::gateway::grpc
