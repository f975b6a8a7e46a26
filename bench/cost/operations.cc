#include "bench/cost/operations.h"

#include <algorithm>
#include <cstring>

#include "kahuna/client/locks.h"
#include "kahuna/client/transactions.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::cost {
namespace {

using Read = Result<std::optional<client::Value>>;

Result<> require(bool holds, const char* otherwise) {
  if (holds) return {};
  return fail(ErrorCode::kInvalid, otherwise);
}

// Keys have 16 bytes, which is too long for the inline buffer of a std::string.
std::string key_of(size_t number) {
  return "cost-key-" + std::to_string(1'000'000 + number);
}

// Values are incompressible, and do not depend on the seed.
std::string value_of(const Call& call, size_t round) {
  RandomStream random(round, "value", call.number);
  std::string value(call.operation.value_bytes, '\0');
  for (size_t at = 0; at + sizeof(uint64_t) <= value.size(); at += sizeof(uint64_t)) {
    const uint64_t word = random.next();
    std::memcpy(&value[at], &word, sizeof word);
  }
  return value;
}

Result<> has_value(const Read& read, const std::string& value) {
  if (!read) return fail(read.error());
  return require(*read && (*read)->value == value, "a key does not have the value last written");
}

Result<> read_back(Suspend s, const Call& call, const std::string& key, size_t round) {
  const Read read = await<Read>(s, [&](auto done) { call.client.get(key, {}, std::move(done)); });
  return has_value(read, value_of(call, round));
}

Result<> put(Suspend s, const Call& call) {
  const auto set = [&](auto done) {
    call.client.set(key_of(call.number), value_of(call, call.round), {}, std::move(done));
  };
  ASSIGN_OR_RETURN(const auto reply, await<Result<client::WriteReply>>(s, set));
  return require(reply.done && !reply.replayed, "a put was refused or repeated");
}

Result<> verify_put(Suspend s, const Call& call) {
  return read_back(s, call, key_of(call.number), call.round);
}

Result<> get(Suspend s, const Call& call) {
  return read_back(s, call, key_of(call.number), 0);
}

Result<> lock_as(Suspend s, const Call& call, const std::string& owner) {
  const auto acquire = [&](auto done) {
    client::acquire_lock(call.client, key_of(call.number), {.owner = owner}, std::move(done));
  };
  ASSIGN_OR_RETURN(const auto grant, await<Result<client::Grant>>(s, acquire));
  return require(grant.granted, "a free lock was not granted");
}

Result<> lock_and_unlock(Suspend s, const Call& call) {
  RETURN_IF_ERROR(lock_as(s, call, "owner"));
  const auto unlock = [&](auto done) {
    client::unlock(call.client, key_of(call.number), "owner", std::move(done));
  };
  ASSIGN_OR_RETURN(const bool was_held, await<Result<bool>>(s, unlock));
  return require(was_held, "a granted lock was not held");
}

Result<> verify_unlocked(Suspend s, const Call& call) {
  return lock_as(s, call, "another");
}

// The cluster checks that its partitions are these.
PartitionId partition_of(const std::string& key) {
  static const auto all = partition::founding_descriptors(kPartitions);
  const std::string position = partition::position_of(key);
  return std::ranges::find_if(all, [&](const auto& each) { return each.contains(position); })->id;
}

std::array<std::string, 2> transaction_keys(const Call& call, int partitions) {
  const std::string first = key_of(call.number) + "/a";
  for (size_t bucket = call.number;; bucket += call.operation.calls) {
    const std::string second = key_of(bucket) + "/b";
    if ((partition_of(first) == partition_of(second)) == (partitions == 1)) return {first, second};
  }
}

template <int kSpanned>
Result<> transaction(Suspend s, const Call& call) {
  const auto keys = transaction_keys(call, kSpanned);
  client::TransactionOptions options;
  if (kSpanned == 1) options.bucket = key_of(call.number);
  int attempts = 0;
  const auto body = [&](Suspend inner, client::Transaction& txn) -> Result<> {
    ++attempts;
    for (const std::string& key : keys) {
      const Read read = await<Read>(inner, [&](auto done) { txn.get(key, std::move(done)); });
      if (call.round > 0) RETURN_IF_ERROR(has_value(read, value_of(call, call.round - 1)));
    }
    for (const std::string& key : keys) txn.put(key, value_of(call, call.round));
    return {};
  };
  RETURN_IF_ERROR(client::run(s, call.host, call.client, options, body));
  return require(attempts == 1, "a transaction without conflicts was restarted");
}

template <int kSpanned>
Result<> verify_transaction(Suspend s, const Call& call) {
  for (const std::string& key : transaction_keys(call, kSpanned))
    RETURN_IF_ERROR(read_back(s, call, key, call.round));
  return {};
}

Result<> redis_set(Suspend s, const Call& call) {
  return call.redis.expect(s, {"SET", key_of(call.number), value_of(call, call.round)}, "+OK\r\n");
}

constexpr size_t kPipelined = 16;

Result<> redis_pipeline(Suspend s, const Call& call) {
  std::vector<std::vector<std::string>> commands;
  std::string replies;
  for (size_t i = 0; i < kPipelined; ++i) {
    commands.push_back({"SET", key_of(call.number * kPipelined + i), value_of(call, call.round)});
    replies += "+OK\r\n";
  }
  return call.redis.expect_all(s, commands, replies);
}

Result<> verify_pipeline(Suspend s, const Call& call) {
  for (size_t i = 0; i < kPipelined; ++i)
    RETURN_IF_ERROR(read_back(s, call, key_of(call.number * kPipelined + i), call.round));
  return {};
}

// Each client has one list. The lists are long enough to be stored in pages, and their lengths
// differ so that their pages do not fill at the same time.
size_t initial_length(const Call& call) {
  return 64 + call.number % kClients;
}

size_t length_after(const Call& call) {
  return initial_length(call) + (call.round * call.operation.calls + call.number) / kClients + 1;
}

Result<> push(Suspend s, const Call& call, size_t elements, size_t length) {
  std::vector<std::string> command{"LPUSH", key_of(call.number % kClients)};
  command.insert(command.end(), elements, value_of(call, call.round));
  return call.redis.expect(s, command, ":" + std::to_string(length) + "\r\n");
}

Result<> fill_list(Suspend s, const Call& call) {
  if (call.number >= kClients) return {};
  return push(s, call, initial_length(call), initial_length(call));
}

Result<> redis_lpush(Suspend s, const Call& call) {
  return push(s, call, 1, length_after(call));
}

Result<> verify_lpush(Suspend s, const Call& call) {
  const std::string index = "-" + std::to_string(length_after(call));
  return call.redis.expect(s, {"LINDEX", key_of(call.number % kClients), index},
                           bulk_string(value_of(call, call.round)));
}

constexpr Operation kOperations[] = {
    {"put", 2048, put, verify_put},
    {"put-16k", 128, put, verify_put, put, 16 << 10},
    {"put-16k-leader", 128, put, verify_put, put, 16 << 10, Role::kLeader},
    {"get", 2048, get, nullptr, put},
    {"lock", 512, lock_and_unlock, verify_unlocked},
    {"txn-1", 512, transaction<1>, verify_transaction<1>},
    {"txn-2", 256, transaction<2>, verify_transaction<2>},
    {"redis-set", 1024, redis_set, verify_put},
    {"redis-set-16", 128, redis_pipeline, verify_pipeline},
    {"redis-lpush", 512, redis_lpush, verify_lpush, fill_list},
};

}  // namespace

std::span<const Operation> operations() {
  return kOperations;
}

}  // namespace kahuna::cost
