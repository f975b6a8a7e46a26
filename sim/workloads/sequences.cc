// Clients take numbers of sequences. No number may be given twice, a request that begins after another has
// ended gets the later number, and a gapless sequence leaves none out.

#include "kahuna/client/sequences.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "kahuna/partition/format/position.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kSequences = 3;  // the first of them is gapless
constexpr uint64_t kCountMax = 5, kIdempotencyKeys = 4;

// kDelete creates a sequence; kWrite takes `argument` numbers, for the idempotency key in `value` if that is
// above 0. The reply has the first of them.
class SequencesGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const uint64_t which = draws.below(kSequences);
    const std::string name = fmt::format("seq{}", which);
    if (draws.chance(missing_.contains(name) ? 10 : 1, 12))
      return create(name, arrival, which == 0);
    int64_t count = draws.chance(2, 3) ? 1 : static_cast<int64_t>(draws.between(1, kCountMax));
    if (which == 2 && count > 1) count <<= draws.below(20);  // up to more than the largest block
    const bool is_idempotent = draws.chance(1, 10);
    take(name, arrival, count,
         is_idempotent ? static_cast<ValueId>(draws.between(1, kIdempotencyKeys)) : 0, {});
  }

  void read(std::string_view name, Issuer::Done done) override {
    take(std::string(name), kNoArrival, 1, 0, std::move(done));
  }

 private:
  void create(const std::string& name, uint64_t arrival, bool gapless) {
    missing_.erase(name);
    const OperationNumber number = issuer_.begin(operation(name, arrival, Function::kDelete));
    client::create_sequence(issuer_.client(), name, {.gapless = gapless},
                            record(number, done_reply_of));
  }

  void take(const std::string& name, uint64_t arrival, int64_t count, ValueId idempotency_key,
            Issuer::Done done) {
    Operation op = operation(name, arrival, Function::kWrite);
    op.argument = count;
    op.value = idempotency_key;
    const OperationNumber number = issuer_.begin(op);
    // Each count has its own idempotency keys.
    const std::string idempotency =
        idempotency_key == 0 ? "" : fmt::format("{}:{}", idempotency_key, count);
    client::next_numbers(issuer_.client(), name, static_cast<uint64_t>(count), idempotency,
                         [this, number, name, done = std::move(done)](
                             Result<std::optional<client::Numbers>> numbers) mutable {
                           if (!numbers) return issuer_.fail(number, numbers.error(), done);
                           Reply reply{.done = numbers->has_value()};
                           if (reply.done) reply.value = (*numbers)->first;
                           if (!reply.done) missing_.insert(name);
                           issuer_.end(number, reply, done);
                         });
  }

  std::set<std::string> missing_;  // by the last reply
};

std::string list_numbers(const Operations& taken) {
  std::string text;
  for (const Operation* op : taken)
    text += fmt::format("{}+{}{} ", op->reply.value, op->argument,
                        op->value != 0 ? fmt::format("({})", op->value) : "");
  return text + ": ";
}

// A request that repeats an idempotency key soon gets the same numbers.
std::optional<Anomaly> check_idempotency(const Operations& taken) {
  std::map<std::pair<ValueId, int64_t>, const Operation*> firsts;
  for (const Operation* op : taken) {
    if (op->value == 0) continue;
    const Operation* first = firsts.try_emplace({op->value, op->argument}, op).first->second;
    const bool soon = op->completed_at - first->invoked_at < Duration::seconds(300);
    if (soon && first->reply.value != op->reply.value)
      return Anomaly{"an idempotency key got other numbers", first, op};
  }
  return std::nullopt;
}

// In the order of their numbers, none ended before an earlier one began. Requests with an
// idempotency key are exempt: they may repeat an earlier number.
std::optional<Anomaly> check_number_order(const Operations& taken) {
  const Operation* last_to_begin = nullptr;
  for (const Operation* op : taken) {
    if (op->value != 0) continue;
    if (last_to_begin && op->completed < last_to_begin->invoked)
      return Anomaly{"a later request got an earlier number", op, last_to_begin};
    if (!last_to_begin || op->invoked > last_to_begin->invoked) last_to_begin = op;
  }
  return std::nullopt;
}

std::optional<Anomaly> check_sequence(const Operations& all, bool gapless, bool clocks_are_sound) {
  Operations taken, open;
  uint64_t doubtful = 0;
  std::set<std::pair<ValueId, int64_t>> doubtful_keys;
  for (const Operation* op : all) {
    if (op->function != Function::kWrite) continue;
    if (op->is_ok() && op->reply.done) taken.push_back(op);
    if (op->is_doubtful()) open.push_back(op);
    if (op->value != 0 && !clocks_are_sound && !op->is_doubtful())
      doubtful += static_cast<uint64_t>(op->argument);
    if (op->is_doubtful() &&
        (op->value == 0 || doubtful_keys.emplace(op->value, op->argument).second))
      doubtful += static_cast<uint64_t>(op->argument);
  }
  // A clock that leaps has idempotency keys forgotten early.
  if (clocks_are_sound)
    if (auto wrong = check_idempotency(taken)) return wrong;
  std::sort(taken.begin(), taken.end(),
            [](const Operation* a, const Operation* b) { return a->reply.value < b->reply.value; });
  int64_t given = 0, highest = 0;  // how many, and the last
  for (size_t i = 0; i < taken.size(); ++i) {
    const Operation& op = *taken[i];
    const int64_t last = op.reply.value + op.argument - 1;
    if (op.reply.value > highest) {
      given += op.argument;
    } else {
      // A repeated idempotency key gets the same numbers.
      const Operation& before = *taken[i - 1];
      const bool repeats = op.value != 0 && op.value == before.value &&
                           op.argument == before.argument && op.reply.value == before.reply.value;
      if (!repeats) return Anomaly{"a number was given twice", &before, &op};
    }
    highest = std::max(highest, last);
  }
  if (gapless && highest > given + static_cast<int64_t>(doubtful))
    return Anomaly{list_numbers(taken) + "doubtful: " + list_numbers(open) +
                   fmt::format("{} was given, but {} numbers at most were taken", highest,
                               given + static_cast<int64_t>(doubtful))};
  return check_number_order(taken);
}

Judgement check_sequences(const History& history, const Family* family) {
  return check_each_key(history, family, "sequence", "sequence", [&](const Operations& ops) {
    return check_sequence(ops, history.text(ops[0]->key) == "seq0", history.clocks_are_sound());
  });
}

}  // namespace

const Family* sequences_family() {
  static const FamilyOf<SequencesGenerator> family(
      {.name = "sequences",
       .functions = {{"next", Function::kWrite, true}, {"create", Function::kDelete, true}},
       .work = Function::kWrite,
       .key_prefix = partition::kSequencePrefix},
      {{0, 70}, {10, 15}, {60, 15}}, check_sequences);
  return &family;
}

}  // namespace kahuna::sim
