#include "kahuna/gateway/redis/request.h"

#include <utility>

#include "kahuna/gateway/redis/cluster.h"
#include "runtime/check.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

// A key that was read already, for a command that only looks at it.
class Read final : public Database {
 public:
  explicit Read(node::Response& response) {
    if (response.answer != node::Answer::kFound) return;
    seen_ = {.exists = true, .value = std::move(response.value), .ttl_ms = {}};
    const auto details = Body<keys::Details>::read(response.body);
    if (details && (*details)->ttl_ms() > 0)
      seen_.ttl_ms = static_cast<int64_t>((*details)->ttl_ms());
  }
  Result<Seen> lookup(std::string_view) override { return seen_; }
  // Only a command that names a field many times returns more than the value holds.
  Result<> reserve(size_t bytes) override {
    reserved_ += bytes;
    if (reserved_ <= kRequestBytesMax) return {};
    return fail(ErrorCode::kTooLarge, "the reply has more than 4 MiB; name each field once");
  }
  void put(std::string_view, std::string_view, std::optional<int64_t>) override { refuse(); }
  void replace(std::string_view, std::string_view) override { refuse(); }
  void expire(std::string_view, std::optional<int64_t>) override { refuse(); }
  void remove(std::string_view) override { refuse(); }

 private:
  static void refuse() { UNREACHABLE("a command that writes is not among those that read"); }

  Seen seen_;
  size_t reserved_ = 0;
};

}  // namespace

bool is_single_read(const Command& command, Args args) {
  if (!command.run || command.writes) return false;
  return command.keys.last == 1 || (command.keys.first == 1 && args.size() == 2);
}

bool make_request(const Command& command, Args args, partition::Command& request) {
  if (command.fast_path) return command.fast_path->encode(args, request);
  request.kind = partition::CommandKind::kGet;
  request.key = args[1];
  return is_single_read(command, args);
}

std::optional<Reply> read_response(const Command& command, Args args, node::Response& response) {
  if (response.error.code == ErrorCode::kInvalid && command.writes) return std::nullopt;
  if (!response.ok()) return reply_of(response.error);
  if (command.fast_path) return command.fast_path->decode(args, response);
  Read read(response);
  Result<Reply> reply = command.run(args, read);
  return reply ? *std::move(reply) : reply_of(reply.error());
}

}  // namespace kahuna::gateway::redis
