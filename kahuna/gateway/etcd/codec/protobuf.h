// Converts etcd's messages about keys and watches between protobuf and the values of a keyspace.
#pragma once

#include "kahuna/gateway/etcd/codec/failures.h"
#include "kahuna/keyspace/prefixes.h"
#include "net/codec/grpc/message.h"

namespace kahuna::gateway::etcd {

using grpc::Fields;
using grpc::Writer;
using keyspace::keys_under;
using keyspace::Refusal;
using keyspace::Reply;
using keyspace::Request;
using keyspace::Step;

inline constexpr size_t kRequestBytesMax = 2 << 20;

Outcome<Step> read_step(Step::What what, std::string_view message,
                        size_t steps_max = keyspace::kTxnStepsMax);

struct WatchRequest {
  enum class What : uint8_t { kUnknown, kCreate, kCancel, kProgress };
  What what = What::kUnknown;
  int64_t id = 0, start = 0;
  keyspace::Keys keys;
  bool wants_progress = false, wants_previous = false, takes_fragments = false;
  bool skips_puts = false, skips_deletions = false;
};
Outcome<WatchRequest> read_watch_request(std::string_view message);

// The kinds of a step and of its inner steps. A reply cannot be written without them.
struct Outline {
  explicit Outline(const Step& step);
  Step::What what;
  std::vector<Outline> then, otherwise;
};

struct Header {
  uint64_t cluster = 0, member = 0;
  int64_t revision = 0;
  uint64_t term = 0;
};

// Each of these appends fields to `message`.
void add_header(std::string& message, const Header& header);
void add_pair(std::string& message, grpc::Number number, const keyspace::Pair& pair);
void add_step_reply(std::string& message, const Outline& outline, const keyspace::StepReply& reply);
void add_event(std::string& message, const keyspace::Event& event, bool with_previous);

}  // namespace kahuna::gateway::etcd
