// One partition whose clock and log stand still until a test moves them, for commands of transactions.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::partition {

// The cluster's clock; a write after the partition has observed time(n) has version(n).
constexpr Timestamp time(uint64_t n) {
  return Timestamp(kTimelineBegins.value() + 2 * n);
}
constexpr Timestamp version(uint64_t n) {
  return time(n).next();
}

inline std::string text_of(const flatbuffers::Vector<uint8_t>* bytes) {
  if (!bytes) return {};
  return {reinterpret_cast<const char*>(bytes->data()), bytes->size()};
}

class TransactionsTest : public testing::Test {
 protected:
  void start(Limits limits, Descriptor descriptor = whole_space()) {
    replica_ = std::make_unique<TestReplica>(std::move(descriptor), limits);
  }
  StateMachine& machine() { return replica_->machine(); }

  OperationId id() {
    return {.client = 7, .sequence = ++sequence_, .birth = machine().last_stamp()};
  }
  void observe(uint64_t n) { observed_ = std::max(observed_, time(n)); }
  Reply apply(Command command, uint64_t now = 1000) {
    command.heard = observed_;
    return replica_->stage(command, LogTime(now), SemanticLevel(3));
  }

  Reply put(const std::string& key, const std::string& value) {
    return apply({.kind = CommandKind::kSet, .operation = id(), .key = key, .value = value});
  }
  Reply remove(const std::string& key) {
    return apply({.kind = CommandKind::kDelete, .operation = id(), .key = key});
  }
  std::string value(const std::string& key) {
    const auto found = replica_->get(key);
    return found ? found->value : "(none)";
  }

  Reply commit(const TxnCommit& commit, const std::string& anchor = "a") {
    return apply(commit_command(id(), anchor, commit));
  }
  Verdict prepare(const OperationId& id, const TxnPrepare& prepare) {
    const Reply reply = apply(prepare_command(id, prepare));
    return reply.outcome == Outcome::kBlocked ? Verdict::kBlocked
           : reply.body.empty()               ? Verdict::kUndecided
                                              : Verdict(reply.body[0]);
  }
  // A transaction that has seen all that is there, and has prepared these keys; the first is its anchor.
  OperationId prepared(const std::vector<std::string>& keys, Timestamp age = time(1)) {
    const OperationId its = id();
    std::vector<TxnWrite> writes;
    for (const std::string& key : keys)
      writes.push_back({key, "new " + key, Timestamp(observed_.value() + 2)});
    EXPECT_EQ(prepare(its, {keys[0], writes, keys, age}), Verdict::kPrepared);
    return its;
  }
  Outcome resolve(const OperationId& id, Timestamp commit, const std::vector<std::string>& keys) {
    return apply(resolve_command({{id, commit, keys}})).outcome;
  }
  Answer ask(const Query& query) {
    auto answer = read(machine(), query);
    EXPECT_TRUE(answer.has_value()) << answer.error().text;
    return answer ? *std::move(answer) : Answer();
  }
  size_t intents() { return machine().transactions().intents().size(); }

  std::unique_ptr<TestReplica> replica_ = std::make_unique<TestReplica>();
  Timestamp observed_ = time(0);
  uint64_t sequence_ = 0;
};

// The key of the intent that a refusal names.
inline std::string in_the_way(const Reply& reply) {
  const auto intent = Body<txn::Intent>::read(reply.body);
  return intent ? text_of((*intent)->key()) : "";
}

// A key that lies in that partition, or does not.
inline std::string key_in(const Descriptor& partition, bool inside) {
  for (int i = 0;; ++i)
    if (std::string key = "k" + std::to_string(i); partition.contains(position_of(key)) == inside)
      return key;
}

}  // namespace kahuna::partition
