// The decoders of kahuna.v1 against arbitrary bytes. The first byte picks the method.
//
// The rest is read as JSON, as protobuf and as the state of a transaction. The test checks:
// 1. A message that JSON gave is the same after a round trip through JSON, and has the same operation id.
// 2. A state that was accepted is the same after a round trip.
#include <array>
#include <iterator>

#include "kahuna/gateway/v1/node_client.h"
#include "kahuna/gateway/v1/transaction_state.h"
#include "net/codec/grpc/message.h"
#include "runtime/check.h"

namespace kahuna::gateway::v1 {
namespace {

// Also visits every field and inner message.
Hash128 digest_of(const Shape& shape, std::string_view bytes) {
  const Input input(shape, bytes);
  if (input.knows("request_id")) (void)operation_of("method", input);
  if (input.knows("ttl_ms")) (void)input.ttl();
  Hash128 hash;
  input.add_to(hash);
  return hash;
}

void check_json(const Shape& shape, std::string_view json) {
  const JsonDialect dialect = Schema::get().dialect();
  const auto message = json_to_protobuf(dialect, json, shape);
  if (!message || !validate(shape, *message)) return;
  const auto again = json_to_protobuf(dialect, protobuf_to_json(dialect, *message, shape), shape);
  CHECK(again && *again == *message);
  CHECK(digest_of(shape, *again) == digest_of(shape, *message));
}

void check_state(std::string_view content) {
  const std::string sealed =
      grpc::Writer().number(1, crc32c(as_bytes(content))).text(2, content).take();
  const auto state = decode_states(std::array<std::string_view, 2>{sealed, sealed});
  if (!state) return;
  const std::string encoded = encode(*state);
  const auto again = decode_states(std::array<std::string_view, 1>{encoded});
  CHECK(again && encode(*again) == encoded);
}

void check_request(std::string_view bytes) {
  if (bytes.empty()) return;
  const Schema& schema = Schema::get();
  const auto method =
      std::next(schema.methods.begin(), uint8_t(bytes[0]) % std::ssize(schema.methods));
  const Shape& shape = schema.shapes.at(method->second.request);
  bytes.remove_prefix(1);
  check_json(shape, bytes);
  if (validate(shape, bytes)) (void)digest_of(shape, bytes);
  (void)decode_states({&bytes, 1});
  check_state(bytes);
}

}  // namespace
}  // namespace kahuna::gateway::v1

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::gateway::v1::check_request({reinterpret_cast<const char*>(data), size});
  return 0;
}
