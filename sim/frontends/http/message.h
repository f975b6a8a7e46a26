// The requests and replies of REST and gRPC, with the field names of the .proto files. The
// descriptors that the server publishes drive both encodings, so a run also checks those files.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/codec/grpc/frames.h"

namespace kahuna::sim::http {

// A named number, text or list of fields. A repeated field occurs several times.
struct Message {
  Message() = default;
  Message(std::string_view its_name, int64_t value) : name(its_name), number(value) {}
  Message(std::string_view its_name, std::string value) : name(its_name), text(std::move(value)) {}
  Message(std::string_view its_name, std::vector<Message> value)
      : name(its_name), fields(std::move(value)) {}

  // The last field of that name; an empty one, without a name, if there is none.
  const Message& operator[](std::string_view field) const;
  std::vector<Message> all(std::string_view field) const;
  int64_t type() const { return (*this)["Type"].number; }

  std::string name;
  int64_t number = 0;
  std::string text;
  std::vector<Message> fields;
};
using Fields = std::vector<Message>;

// The names of the messages of a method such as "/Locker/TryLock".
struct Signature {
  std::string request, reply;
};
const Signature& signature_of(std::string_view rpc);
// The field of `envelope` that holds a message of this type.
std::string field_with_type(std::string_view envelope, std::string_view type);

// The method, and for kahuna.v1 each field that the request sets, such as "PutRequest.if_absent".
std::vector<std::string> calls_in(std::string_view rpc, const Fields& request);
// The same for all methods and fields.
std::vector<std::string> all_calls();

// `type` is the name of a message. The readers return nothing for malformed input.
std::string to_protobuf(std::string_view type, const Fields& fields);
std::optional<Message> from_protobuf(std::string_view type, std::string_view bytes);
// JSON may have fields that the type lacks. All their numbers and texts are kept.
std::string to_json(std::string_view type, const Fields& fields);
std::optional<Message> from_json(std::string_view type, std::string_view text);

// A gRPC message behind its length.
std::string framed(const std::string& message);
using gateway::grpc::take_message;

}  // namespace kahuna::sim::http
