// Clients add to a few keys and read them. Each addition that takes effect is one revision of its
// key, so the replies give the order, and sums are checked from one revision that was seen to the
// next. Amounts are large random numbers: from a sum follows which additions of unknown outcome are
// in it. Where too many are unknown, only their number is checked.

#include "kahuna/client/counters.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kCounterKeys = 3;
constexpr uint64_t kAmountMax = uint64_t{1} << 40;
constexpr uint64_t kStepsMax = 200'000;  // of the search over unknown outcomes, for each gap

class CountersGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("count/{}", draws.below(kCounterKeys));
    if (draws.chance(1, 4)) return begin_read(key, arrival, {});
    Operation op = operation(key, arrival, Function::kRead);
    op.writes = true;
    op.argument = static_cast<int64_t>(draws.between(1, kAmountMax));
    if (draws.chance(1, 3)) op.argument = -op.argument;
    const OperationNumber number = issuer_.begin(op);
    client::add(issuer_.client(), key, op.argument, std::nullopt,
                record(number, [](const client::AddReply& added) {
                  return Reply{.done = true,
                               .revision = added.revision.value(),
                               .value = added.value,
                               .stamp = added.stamp.value(),
                               .replayed = added.replayed,
                               .version = version_of(added.version)};
                }));
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, std::move(done));
  }

 private:
  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    issuer_.client().get(key, std::nullopt, record(number, count_of, std::move(done)));
  }

  static Reply count_of(const std::optional<client::Value>& found) {
    if (!found) return {};
    Reply reply{.revision = found->revision.value(),
                .stamp = found->stamp.value(),
                .version = version_of(found->version)};
    const std::string& text = found->value;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), reply.value);
    reply.done = error == std::errc() && end == text.data() + text.size();
    return reply;
  }
};

// Checks one key.
class CounterChecker {
 public:
  explicit CounterChecker(const Operations& operations) {
    for (const Operation* op : operations) {
      if (op->is_ok()) seen_.push_back(op);
      if (op->writes && op->is_doubtful()) doubtful_.push_back(op);
    }
  }

  std::optional<Anomaly> check(uint64_t& undecided) {
    if (auto anomaly = check_order()) return anomaly;
    // The addition that made a revision comes before those that read it.
    std::ranges::stable_sort(
        seen_, {}, [](const Operation* op) { return std::pair(op->reply.revision, !op->writes); });
    int64_t revision = -1;
    int64_t value = 0;
    const Operation* writer = nullptr;
    bool written = false;  // by `writer`, which is known
    for (const Operation* each : seen_) {
      const Operation& op = *each;
      if (op.reply.revision == kNoRevision) continue;  // the key was absent: check_order()
      if (!op.reply.done) return Anomaly{"is no number", &op};
      if (op.reply.revision == revision) {
        if (op.writes && written) return Anomaly{"two additions have one revision", &op, writer};
        if (op.reply.value != value) return Anomaly{"one revision has two values", &op, writer};
      }
      if (op.reply.revision > revision) {
        // The sum and the number of the additions without a reply.
        const int64_t sum = op.reply.value - (op.writes ? op.argument : 0) - value;
        const int64_t count = op.reply.revision - revision - (op.writes ? 1 : 0);
        const auto found = explain(count, sum, op);
        if (!found) ++undecided;  // their number would do
        if (found && !*found)
          return Anomaly{fmt::format("no {} additions of unknown outcome make {}", count, sum),
                         &op};
      }
      if (op.writes || op.reply.revision > revision) writer = &op, written = op.writes;
      revision = op.reply.revision;
      value = op.reply.value;
    }
    return std::nullopt;
  }

 private:
  // Revisions follow real time: an operation sees at least the revision of each earlier reply.
  std::optional<Anomaly> check_order() const {
    std::pair<int64_t, const Operation*> newest{-1, nullptr};
    std::map<const Operation*, std::pair<int64_t, const Operation*>> before;
    for (const auto& [at, op, ends] : boundaries_of(seen_)) {
      if (!ends) {
        before[op] = newest;
        continue;
      }
      const int64_t revision = op->reply.revision == kNoRevision ? -1 : op->reply.revision;
      const auto [least, by] = before[op];
      if (revision < least + (op->writes ? 1 : 0)) return Anomaly{"goes back in time", op, by};
      if (revision > newest.first) newest = {revision, op};
    }
    return std::nullopt;
  }

  // Whether `count` of the doubtful additions that may have come before `until` make that sum; they
  // are used up then. nullopt: the count is possible, and the search for the sum gave up.
  std::optional<bool> explain(int64_t count, int64_t sum, const Operation& until) {
    if (count == 0) return sum == 0;
    Operations candidates;
    for (const Operation* op : doubtful_)
      if (op->invoked < until.completed) candidates.push_back(op);
    if (static_cast<size_t>(count) > candidates.size()) return false;
    const auto found = choose(candidates, static_cast<size_t>(count), sum);
    if (!found) return std::nullopt;
    for (const Operation* op : *found) std::erase(doubtful_, op);
    return !found->empty();
  }

  // Calls visit(chosen, sum) for each choice of `count`. False: there are too many, or visit() returned false.
  template <class Visit>
  bool each_choice(const Operations& from, size_t next, size_t count, Operations& chosen,
                   int64_t sum, uint64_t& steps, const Visit& visit) const {
    if (++steps > kStepsMax) return false;
    if (count == 0) return visit(chosen, sum);
    for (size_t i = next; i + count <= from.size(); ++i) {
      chosen.push_back(from[i]);
      const bool more =
          each_choice(from, i + 1, count - 1, chosen, sum + from[i]->argument, steps, visit);
      chosen.pop_back();
      if (!more) return false;
    }
    return true;
  }

  // each_choice() would give up, after all its steps.
  static bool has_too_many_choices(size_t size, size_t count) {
    uint64_t choices = 1;
    for (size_t i = 1; i <= count && choices <= kStepsMax; ++i)
      choices = choices * (size - count + i) / i;
    return choices > kStepsMax;
  }

  // `count` of them that make the sum: halves that fit together. Empty: none do. nullopt: given up.
  std::optional<Operations> choose(const Operations& from, size_t count, int64_t sum) const {
    std::multimap<int64_t, Operations> halves;
    Operations chosen, answer;
    uint64_t steps = 0;
    const size_t half = count / 2;
    if (has_too_many_choices(from.size(), half)) return std::nullopt;
    const auto keep = [&](const Operations& one, int64_t its) {
      halves.emplace(its, one);
      return true;
    };
    if (!each_choice(from, 0, half, chosen, 0, steps, keep)) return std::nullopt;
    steps = 0;
    const auto match = [&](const Operations& one, int64_t its) {
      const auto [first, last] = halves.equal_range(sum - its);
      for (auto other = first; other != last; ++other) {
        const Operations& rest = other->second;
        if (std::ranges::find_first_of(rest, one) != rest.end()) continue;
        answer = one;
        answer.insert(answer.end(), rest.begin(), rest.end());
        return false;
      }
      return true;
    };
    if (!each_choice(from, 0, count - half, chosen, 0, steps, match) && answer.empty())
      return std::nullopt;
    return answer;
  }

  Operations seen_, doubtful_;
};

Judgement check_counters(const History& history, const Family* family) {
  uint64_t undecided = 0;
  Judgement result =
      check_each_key(history, family, "counter", "counter",
                     [&](const Operations& ops) { return CounterChecker(ops).check(undecided); });
  result.undecided = undecided;
  return result;
}

}  // namespace

const Family* counters_family() {
  static const FamilyOf<CountersGenerator> family(
      {.name = "counters",
       .functions = {{"count", Function::kRead}, {"add", Function::kRead, true}},
       .keeps_versions = true},
      {{0, 60}, {10, 20}, {60, 15}, {400, 5}}, check_counters);
  return &family;
}

}  // namespace kahuna::sim
