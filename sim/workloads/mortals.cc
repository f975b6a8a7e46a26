// Clients write keys that expire, have them live longer or for ever, and read them. True time judges: no
// key may go before its time to live is over. At the end of a run each must go, or live for ever.
#include "sim/workloads/mortals.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "kahuna/client/keys.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kMortalKeys = 5;
constexpr int64_t kMortalTtlMsMax = 4'000;
// A leader's clock may be so much too fast, and a key then goes so much earlier in true time.
constexpr int64_t kClockErrorPercent = 35;

// kWrite writes a key that lives for `argument` milliseconds (0: for ever), kExists has one live so
// long from now on; both change it. kRead reads it.
class MortalsPlayer final : public Player {
 public:
  explicit MortalsPlayer(Issuer& issuer) : issuer_(issuer) {}

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("mortal/{}", draws.below(kMortalKeys));
    if (draws.chance(1, 2)) return begin_read(key, arrival, {});
    const bool writes = draws.chance(2, 3);
    Operation op = operation(key, arrival, writes ? Function::kWrite : Function::kExists);
    op.writes = true;
    op.argument = draws.chance(1, 6) ? 0 : static_cast<int64_t>(draws.between(1, kMortalTtlMsMax));
    op.value = issuer_.fresh_value(arrival);
    const OperationNumber number = issuer_.begin(op);
    auto done = [this, number](Result<client::WriteReply> result) {
      Issuer::Done none;
      if (!result) return issuer_.fail(number, result.error(), none);
      issuer_.end(number,
                  {.done = result->done,
                   .revision = result->revision.value(),
                   .replayed = result->replayed,
                   .version = version_of(result->version)},
                  none);
    };
    const auto ttl = op.argument > 0 ? std::optional(Duration::millis(op.argument)) : std::nullopt;
    if (writes)
      client::put(issuer_.client(), key, value_bytes(op.value, kValueBytesMin), {.ttl = ttl},
                  std::move(done));
    else
      client::extend(issuer_.client(), key, ttl, std::nullopt, std::move(done));
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, std::move(done));
  }

 private:
  Operation operation(const std::string& key, uint64_t arrival, Function function) {
    Operation op;
    op.family = mortals_family();
    op.arrival = arrival;
    op.function = function;
    op.key = issuer_.state().history.name(key);
    return op;
  }

  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    client::read(
        issuer_.client(), key, {},
        [this, number, done = std::move(done)](Result<std::optional<client::Found>> found) mutable {
          if (!found) return issuer_.fail(number, found.error(), done);
          // The last word on a key is waited for.
          if (done && *found && (*found)->ttl)
            return issuer_.fail(number, {ErrorCode::kUnavailable, "it has not gone"}, done);
          Reply reply;
          reply.done = found->has_value();
          if (reply.done) {
            reply.value = value_of((*found)->value.value);
            reply.revision = (*found)->value.revision.value();
            reply.version = version_of((*found)->value.version);
          }
          issuer_.end(number, reply, done);
        });
  }

  Issuer& issuer_;
};

// One key.
class Life {
 public:
  Life(const History& history, NameId key) : history_(history), key_(key) {}

  void add(OperationNumber number) {
    const Operation& op = at(number);
    if (op.writes && op.is_ok() && op.reply.done)
      writes_.push_back(number);
    else if (op.writes && op.is_doubtful())
      doubtful_.push_back(number);
    else if (!op.writes && op.is_ok())
      reads_.push_back(number);
  }

  std::optional<std::string> judge() {
    // Versions give the order; a tie is as good as none.
    std::sort(writes_.begin(), writes_.end(),
              [&](OperationNumber a, OperationNumber b) { return order(a) < order(b); });
    for (OperationNumber number : reads_)
      if (auto wrong = judge_read(number)) return wrong;
    return std::nullopt;
  }

 private:
  const Operation& at(OperationNumber number) const { return history_.operations()[number]; }
  std::pair<uint64_t, int64_t> order(OperationNumber number) const {
    return {at(number).reply.version, at(number).reply.revision};
  }

  // When a key that this write has left may go, at the earliest; max: never.
  static Time may_go(const Operation& write) {
    if (write.argument == 0) return Time::max();
    return write.invoked_at + Duration::micros(write.argument * 10 * (100 - kClockErrorPercent));
  }

  std::optional<std::string> judge_read(OperationNumber number) {
    const Operation& read = at(number);
    if (read.reply.done) return judge_found(number);
    // Nothing is there: the last write that had ended before must have run out, or another came.
    const Operation* last = nullptr;
    OperationNumber last_number = 0;
    for (OperationNumber write : writes_)
      if (at(write).completed < read.invoked) last = &at(write), last_number = write;
    if (!last || may_go(*last) <= read.completed_at) return std::nullopt;
    if (last->argument != 0 && !history_.clocks_are_sound()) return std::nullopt;
    const auto may_explain = [&](OperationNumber other) {
      const Operation& op = at(other);
      return op.invoked < read.completed && op.completed > last->invoked &&
             may_go(op) <= read.completed_at;
    };
    const auto ran_out = [&](OperationNumber other) {
      return order(other) >= order(last_number) && may_explain(other);
    };
    if (std::any_of(writes_.begin(), writes_.end(), ran_out) ||
        std::any_of(doubtful_.begin(), doubtful_.end(), [&](OperationNumber other) {
          return at(other).invoked < read.completed && may_go(at(other)) <= read.completed_at;
        }))
      return std::nullopt;
    return say("is gone before its time", number, last_number);
  }

  std::optional<std::string> judge_found(OperationNumber number) {
    const Operation& read = at(number);
    for (OperationNumber write : writes_) {
      const Operation& op = at(write);
      if (op.function != Function::kWrite) continue;
      if (op.reply.revision == read.reply.revision && op.value != read.reply.value)
        return say("a revision has another value", number, write);
      if (op.completed < read.invoked && op.reply.revision > read.reply.revision)
        return say("a write is not seen", number, write);
    }
    return std::nullopt;
  }

  std::string say(const std::string& what, OperationNumber number, OperationNumber other) const {
    return fmt::format("key {}: {}\n  {}\n  {}", history_.text(key_), what,
                       history_.describe(number), history_.describe(other));
  }

  const History& history_;
  const NameId key_;
  std::vector<OperationNumber> writes_, doubtful_, reads_;
};

class Mortals final : public Family {
 public:
  std::string_view name() const override { return "expiry"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 60}, {10, 20}, {60, 15}, {400, 5}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<MortalsPlayer>(issuer);
  }
  std::string_view function_of(const Operation& operation) const override {
    if (!operation.writes) return "find";
    return operation.function == Function::kWrite ? "lend" : "extend";
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    operation.writes = name != "find";
    operation.function = name == "lend"   ? Function::kWrite
                         : name == "find" ? Function::kRead
                                          : Function::kExists;
    return name == "find" || name == "lend" || name == "extend";
  }
  Judgement judge(const History& history) const override {
    std::map<NameId, Life> keys;
    Judgement judgement;
    for (OperationNumber i = 0; i < history.operations().size(); ++i) {
      const Operation& op = history.operations()[i];
      if (op.family != this) continue;
      keys.try_emplace(op.key, history, op.key).first->second.add(i);
      ++judgement.checked;
    }
    for (auto& [key, life] : keys) {
      const auto wrong = life.judge();
      if (!wrong) continue;
      judgement.finding = Finding::kViolation;
      judgement.kind = "expiry";
      judgement.text = *wrong;
      return judgement;
    }
    return judgement;
  }
  // An extension changes the version alone.
  bool keeps_versions() const override { return false; }
};

}  // namespace

const Family* mortals_family() {
  static const Mortals family;
  return &family;
}

}  // namespace kahuna::sim
