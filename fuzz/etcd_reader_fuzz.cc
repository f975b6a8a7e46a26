// The requests of etcd's clients, and those that a keyspace gets from nodes, against arbitrary bytes.
//
// The input is read as JSON, as protobuf and as the body of a keyspace's request. A JSON input also yields both other
// forms, which are then read with damage. The test checks:
// 1. A body gives the same JSON objects however it is cut.
// 2. A message that JSON gave is the same after a round trip through JSON.
// 3. A request that passes keyspace::check() is the same after a round trip to the leader, and passes there too.
#include "kahuna/gateway/etcd/codec/json.h"
#include "kahuna/gateway/etcd/codec/protobuf.h"
#include "runtime/check.h"
#include "runtime/hash.h"
#include "runtime/random.h"

namespace kahuna::gateway::etcd {
namespace {

std::string damaged(std::string bytes, RandomStream& random) {
  for (auto left = random.between(1, 3); left > 0 && !bytes.empty(); --left) {
    const size_t at = random.below(bytes.size());
    bytes[at] = char(random.next());
  }
  return bytes;
}

void check_request(const std::optional<Request>& request) {
  if (!request || keyspace::check(*request) != Refusal::kNone) return;
  const std::string body = keyspace::encode(*request);
  const auto again = keyspace::decode_request(body);
  CHECK(again && keyspace::check(*again) == Refusal::kNone);
  CHECK(keyspace::encode(*again) == body);
}

void check_protobuf(std::string_view message, RandomStream& random) {
  const auto watch = read_watch_request(message);
  CHECK(!watch || watch->what != WatchRequest::What::kCreate || !watch->keys.key.empty());
  using enum Step::What;
  for (const auto what : {kRange, kPut, kDelete, kTxn}) {
    const auto step = read_step(what, message);
    if (!step) continue;
    const Request request{.step = *step};
    check_request(request);
    check_request(keyspace::decode_request(damaged(keyspace::encode(request), random)));
  }
}

void check_json(std::string_view object, RandomStream& random) {
  for (const char* shape : {"Txn", "Watch", "AsLeader", "Password", "MoveLeader"}) {
    const Result<std::string> message = protobuf_of(object, shape);
    if (!message || message->empty()) continue;
    CHECK(protobuf_of(json_of(*message, shape), shape).value_or("") == *message);
    check_protobuf(*message, random);
    check_protobuf(damaged(*message, random), random);
  }
}

std::vector<std::string> objects_in(std::string_view body, size_t piece_bytes) {
  std::vector<std::string> objects;
  JsonSplitter splitter;
  for (size_t at = 0; at < body.size(); at += piece_bytes)
    for (std::string_view piece = body.substr(at, piece_bytes); !piece.empty();)
      if (auto object = splitter.next(piece)) objects.push_back(*std::move(object));
  objects.push_back(splitter.kept());
  return objects;
}

void check_input(const std::string& bytes) {
  RandomStream random(hash64(as_bytes(bytes)), "fuzz.damage");
  const auto objects = objects_in(bytes, bytes.size());
  CHECK(objects == objects_in(bytes, random.between(1, 9)));
  for (const std::string& object : objects) check_json(object, random);
  check_protobuf(bytes, random);
  check_request(keyspace::decode_request(bytes));
}

}  // namespace
}  // namespace kahuna::gateway::etcd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::gateway::etcd::check_input({data, data + size});
  return 0;
}
