#include "kahuna/gateway/redis/cluster/request.h"

#include <utility>

#include "kahuna/collections/key_expiry.h"
#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

// A key that was read already, for a command that only looks at it. Its pages and other keys need a
// transaction.
class Read final : public KeyRecorder {
 public:
  Read(std::string_view key, node::Response& response, Cluster& cluster)
      : key_(key), cluster_(cluster) {
    if (response.answer != node::Answer::kFound) return;
    seen_ = {.exists = true, .value = std::move(response.value), .ttl_ms = {}};
    const auto details = Body<keys::Details>::read(response.body);
    if (details && (*details)->ttl_ms() > 0)
      seen_.ttl_ms = static_cast<int64_t>((*details)->ttl_ms());
    if (!collections::needs_translation(seen_.value, seen_.ttl_ms)) return;
    const collections::OwnExpiry own = collections::own_expiry(seen_.value, seen_.ttl_ms, now_ms());
    seen_.ttl_ms = own.ttl_ms;
    if (own.is_absent()) seen_ = {};
    needs_transaction = own.has_expired_fields && !own.is_held;  // which records their expiry
  }
  bool exists() const { return seen_.exists; }
  int64_t now_ms() override { return now_ms_ != 0 ? now_ms_ : now_ms_ = cluster_.wall_ms(); }
  Result<Seen> lookup(std::string_view key) override {
    if (key == key_) return seen_;
    needs_transaction = true;
    return fail(ErrorCode::kInvalid, "the command needs a transaction");
  }
  uint64_t random() override { return cluster_.random.next(); }
  // Only a command that names a field many times returns more than the value holds.
  Result<> reserve(size_t bytes) override {
    reserved_ += bytes;
    if (reserved_ <= 4 * partition::kValueBytesMax) return spend(collections::work_of_bytes(bytes));
    needs_transaction = true;  // which charges for the reply
    return fail(ErrorCode::kTooLarge, "the reply is large");
  }
  Result<> spend(Duration work) override {
    work_ += work;
    if (work_ <= WorkBudget::kQuantum) return {};
    needs_transaction = true;  // which can yield
    return fail(ErrorCode::kTooLarge, "the command is slow");
  }

 private:
  std::string_view key_;
  Cluster& cluster_;
  int64_t now_ms_ = 0;
  Seen seen_;
  size_t reserved_ = 0;
  Duration work_;
};

}  // namespace

bool is_single_read(const Command& command, Args args) {
  if (!command.run || command.writes) return false;
  return command.keys.first == 1 && (command.keys.last == 1 || args.size() == 2);
}

bool make_request(const Job& job, partition::Command& request) {
  const Command& command = *job.command;
  if (!(command.fast_path ? command.fast_path->encode(job.args, request)
                          : is_single_read(command, job.args)))
    return false;
  if (!command.fast_path) request.kind = partition::CommandKind::kGet;
  if (!command.fast_path || job.database != 0)
    request.key = partition::database_key(job.database, job.args[1]);
  return true;
}

std::optional<Reply> read_response(const Command& command, Args args, node::Response& response,
                                   Cluster& cluster) {
  if (response.error.code == ErrorCode::kInvalid && command.writes) return std::nullopt;
  if (!response.ok()) return reply_of(response.error);
  if (command.fast_path) {
    std::optional<Reply> reply = command.fast_path->decode(args, response);
    if (reply && !command.writes) cluster.counters.count(response.answer == node::Answer::kFound);
    return reply;
  }
  Read read(args[1], response, cluster);
  Result<Reply> reply = command.run(args, read);
  if (read.needs_transaction) return std::nullopt;
  cluster.counters.count(read.exists());
  return reply ? *std::move(reply) : reply_of(reply.error());
}

}  // namespace kahuna::gateway::redis
