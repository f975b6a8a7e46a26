// Clients write, delete and read ephemeral keys, which may be lost when their leader dies. Whatever is lost,
// revisions never go back; and where the revisions around a read show that nothing was lost, the read must
// have seen the last write.
#include "sim/workloads/ephemerals.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "kahuna/client/keys.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kEphemeralKeys = 6;
constexpr int64_t kLossBits = 32;  // above them stands how many halves were lost (node/ephemeral.h)

class EphemeralsPlayer final : public Player {
 public:
  explicit EphemeralsPlayer(Issuer& issuer) : issuer_(issuer) {}

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("fleeting{}", draws.below(kEphemeralKeys));
    const uint64_t dice = draws.below(10);
    if (dice < 5) return begin_read(key, arrival, {});
    Operation op = operation(key, arrival, dice < 9 ? Function::kWrite : Function::kDelete);
    op.value = op.function == Function::kWrite ? issuer_.fresh_value(arrival) : kBlank;
    const OperationNumber number = issuer_.begin(op);
    auto done = [this, number](Result<client::WriteReply> written) {
      Issuer::Done none;
      if (!written) return issuer_.fail(number, written.error(), none);
      issuer_.end(number, {.done = written->done, .revision = written->revision.value()}, none);
    };
    client::Client& client = issuer_.ephemeral_client();
    if (op.function == Function::kWrite)
      client.set(key, value_bytes(op.value, kValueBytesMin), {}, std::move(done));
    else
      client.remove(key, std::nullopt, std::move(done));
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, std::move(done));
  }

 private:
  Operation operation(const std::string& key, uint64_t arrival, Function function) {
    Operation op;
    op.family = ephemerals_family();
    op.arrival = arrival;
    op.function = function;
    op.writes = function != Function::kRead;
    op.key = issuer_.state().history.name(key);
    return op;
  }

  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    issuer_.ephemeral_client().get(
        key, std::nullopt,
        [this, number, done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
          if (!found && done && found.error().code == ErrorCode::kVersion)
            return issuer_.end(number, Reply(), done);
          if (!found) return issuer_.fail(number, found.error(), done);
          Reply reply;
          reply.done = found->has_value();
          if (reply.done) {
            reply.value = value_of((*found)->value);
            reply.revision = (*found)->revision.value();
          }
          issuer_.end(number, reply, done);
        });
  }

  Issuer& issuer_;
};

class Ephemerals final : public Family {
 public:
  std::string_view name() const override { return "ephemerals"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 70}, {10, 15}, {60, 15}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<EphemeralsPlayer>(issuer);
  }
  std::string_view function_of(const Operation& operation) const override {
    switch (operation.function) {
      case Function::kWrite: return "put-ephemeral";
      case Function::kDelete: return "delete-ephemeral";
      default: return "get-ephemeral";
    }
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    for (Function function : {Function::kWrite, Function::kDelete, Function::kRead}) {
      operation.function = function;
      operation.writes = function != Function::kRead;
      if (function_of(operation) == name) return true;
    }
    operation = Operation();
    return false;
  }
  bool keeps_versions() const override { return false; }

  Judgement judge(const History& history) const override {
    std::map<NameId, std::vector<const Operation*>> keys,
        doubtful;  // deletes that may have happened
    Judgement judgement;
    for (const Operation& op : history.operations()) {
      if (op.family != this) continue;
      ++judgement.checked;
      if (op.is_ok()) keys[op.key].push_back(&op);
      if (op.is_doubtful() && op.function == Function::kDelete) doubtful[op.key].push_back(&op);
    }
    for (const auto& [name, ops] : keys)
      if (const auto wrong = judge_key(ops, doubtful[name])) {
        judgement.finding = Finding::kViolation;
        judgement.kind = "ephemeral";
        judgement.text = fmt::format("key {}: {}", history.text(name), wrong->text);
        for (const Operation* op : {wrong->one, wrong->other})
          judgement.text +=
              "\n  " +
              history.describe(static_cast<OperationNumber>(op - history.operations().data()));
        return judgement;
      }
    return judgement;
  }

 private:
  struct Wrong {
    std::string text;
    const Operation *one, *other;
  };

  static std::optional<Wrong> judge_key(const std::vector<const Operation*>& ops,
                                        const std::vector<const Operation*>& doubtful) {
    std::map<int64_t, const Operation*> writes;  // by revision
    for (const Operation* op : ops) {
      if (!op->writes || !op->reply.done) continue;
      const auto [same, fresh] = writes.emplace(op->reply.revision, op);
      if (!fresh) return Wrong{"two writes have one revision", same->second, op};
    }
    if (auto wrong = judge_order(writes)) return wrong;
    for (const Operation* op : ops) {
      if (op->writes) continue;
      const Operation* last = nullptr;  // of the writes that had ended before
      for (const auto& [revision, write] : writes)
        if (write->completed < op->invoked) last = write;
      if (op->reply.done) {
        const auto source = writes.find(op->reply.revision);
        if (source != writes.end() && source->second->value != op->reply.value)
          return Wrong{"a revision has another value", source->second, op};
        if (last && last->reply.revision > op->reply.revision)
          return Wrong{"a write is not seen", last, op};
      } else if (last && last->function == Function::kWrite &&
                 std::none_of(doubtful.begin(), doubtful.end(),
                              [&](const Operation* del) { return del->invoked < op->completed; }) &&
                 !may_be_gone(*last, *op, ops, writes)) {
        return Wrong{"a key is gone though nothing was lost", last, op};
      }
    }
    return std::nullopt;
  }

  static std::optional<Wrong> judge_order(const std::map<int64_t, const Operation*>& writes) {
    const Operation* last_to_begin = nullptr;
    for (const auto& [revision, write] : writes) {
      if (last_to_begin && write->completed < last_to_begin->invoked)
        return Wrong{"revisions go back", last_to_begin, write};
      if (!last_to_begin || write->invoked > last_to_begin->invoked) last_to_begin = write;
    }
    return std::nullopt;
  }

  // Unless a later write shows that the same half went on, and nobody may have deleted the key.
  static bool may_be_gone(const Operation& last, const Operation& read,
                          const std::vector<const Operation*>& ops,
                          const std::map<int64_t, const Operation*>& writes) {
    const int64_t half = last.reply.revision >> kLossBits;
    const bool goes_on = std::any_of(writes.begin(), writes.end(), [&](const auto& each) {
      return each.second->invoked > read.completed && each.first >> kLossBits == half;
    });
    // A delete without an answer consumes a revision as well, so the next write tells of it.
    const auto next = writes.upper_bound(last.reply.revision);
    const bool in_turn = next != writes.end() && next->first == last.reply.revision + 1;
    const bool deleted = std::any_of(ops.begin(), ops.end(), [&](const Operation* op) {
      return op->function == Function::kDelete && op->completed > last.invoked &&
             op->invoked < read.completed;
    });
    return !goes_on || !in_turn || deleted;
  }
};

}  // namespace

const Family* ephemerals_family() {
  static const Ephemerals family;
  return &family;
}

}  // namespace kahuna::sim
