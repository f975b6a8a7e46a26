// Clients write, delete and read ephemeral keys, which may be lost when their leader dies. Revisions
// never go back, even after a loss. If the revisions around a read show no loss, the read must see the
// last write.

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "kahuna/client/locks.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kEphemeralKeys = 6;
constexpr int64_t kLossBits = 32;  // a revision's higher bits count the lost ephemeral stores

class EphemeralsGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("fleeting{}", draws.below(kEphemeralKeys));
    const uint64_t dice = draws.below(10);
    // A hand-over that ends early passes on the locks alone, and must count the loss of the keys.
    if (dice == 0)
      client::acquire_lock(issuer_.ephemeral_client(), key,
                           {.owner = "fleeting", .ttl = Duration::seconds(2)}, [](const auto&) {});
    if (dice < 5) return begin_read(key, arrival, {});
    Operation op = operation(key, arrival, dice < 9 ? Function::kWrite : Function::kDelete);
    op.value = op.function == Function::kWrite ? issuer_.fresh_value(arrival) : kBlank;
    auto done = record(issuer_.begin(op), [](const client::WriteReply& written) {
      return Reply{.done = written.done, .revision = written.revision.value()};
    });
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
  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    issuer_.ephemeral_client().get(
        key, std::nullopt,
        [this, number, done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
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
};

std::optional<Anomaly> check_revision_order(const std::map<int64_t, const Operation*>& writes) {
  const Operation* last_to_begin = nullptr;
  for (const auto& [revision, write] : writes) {
    if (last_to_begin && write->completed < last_to_begin->invoked)
      return Anomaly{"revisions go back", last_to_begin, write};
    if (!last_to_begin || write->invoked > last_to_begin->invoked) last_to_begin = write;
  }
  return std::nullopt;
}

// Unless a later write shows that the ephemeral store survived, and no delete may have run.
bool may_be_gone(const Operation& last, const Operation& read, const Operations& ops,
                 const std::map<int64_t, const Operation*>& writes) {
  const int64_t store = last.reply.revision >> kLossBits;
  const bool survives = std::any_of(writes.begin(), writes.end(), [&](const auto& each) {
    return each.second->invoked > read.completed && each.first >> kLossBits == store;
  });
  // A delete without an answer consumes a revision as well, so the next write reveals it.
  const auto next = writes.upper_bound(last.reply.revision);
  const bool in_turn = next != writes.end() && next->first == last.reply.revision + 1;
  const bool deleted = std::any_of(ops.begin(), ops.end(), [&](const Operation* op) {
    return op->function == Function::kDelete && op->completed > last.invoked &&
           op->invoked < read.completed;
  });
  return !survives || !in_turn || deleted;
}

// Each write has a value of its own. A retry may repeat it only in a store that follows a loss.
std::optional<Anomaly> check_applied_once(const Operations& ops) {
  std::map<std::pair<ValueId, int64_t>, const Operation*> first;  // by value and store
  for (const Operation* op : ops) {
    if (!op->reply.done || op->function == Function::kDelete) continue;
    const std::pair key(op->writes ? op->value : op->reply.value, op->reply.revision >> kLossBits);
    if (const Operation* other = first.emplace(key, op).first->second;
        other->reply.revision != op->reply.revision)
      return Anomaly{"a write is applied twice", other, op};
  }
  return std::nullopt;
}

std::optional<Anomaly> check_ephemeral_key(const Operations& all) {
  Operations ops, doubtful;  // those with a reply; deletes that may have happened
  for (const Operation* op : all) {
    if (op->is_ok()) ops.push_back(op);
    if (op->is_doubtful() && op->function == Function::kDelete) doubtful.push_back(op);
  }
  std::map<int64_t, const Operation*> writes;  // by revision
  for (const Operation* op : ops) {
    if (!op->writes || !op->reply.done) continue;
    const auto [same, fresh] = writes.emplace(op->reply.revision, op);
    if (!fresh) return Anomaly{"two writes have one revision", same->second, op};
  }
  if (auto wrong = check_revision_order(writes)) return wrong;
  if (auto twice = check_applied_once(ops)) return twice;
  for (const Operation* op : ops) {
    if (op->writes) continue;
    const Operation* last = nullptr;  // of the writes that had ended before
    for (const auto& [revision, write] : writes)
      if (write->completed < op->invoked) last = write;
    if (op->reply.done) {
      const auto source = writes.find(op->reply.revision);
      if (source != writes.end() && source->second->value != op->reply.value)
        return Anomaly{"a revision has another value", source->second, op};
      if (last && last->reply.revision > op->reply.revision)
        return Anomaly{"a write is not seen", last, op};
    } else if (last && last->function == Function::kWrite &&
               std::none_of(doubtful.begin(), doubtful.end(),
                            [&](const Operation* del) { return del->invoked < op->completed; }) &&
               !may_be_gone(*last, *op, ops, writes)) {
      return Anomaly{"a key is gone though nothing was lost", last, op};
    }
  }
  return std::nullopt;
}

Judgement check_ephemerals(const History& history, const Family* family) {
  return check_each_key(history, family, "ephemeral", "key", check_ephemeral_key);
}

}  // namespace

const Family* ephemerals_family() {
  static const FamilyOf<EphemeralsGenerator> family(
      {.name = "ephemerals",
       .functions = {{"put-ephemeral", Function::kWrite, true},
                     {"delete-ephemeral", Function::kDelete, true},
                     {"get-ephemeral", Function::kRead}}},
      {{0, 70}, {10, 15}, {60, 15}}, check_ephemerals);
  return &family;
}

}  // namespace kahuna::sim
