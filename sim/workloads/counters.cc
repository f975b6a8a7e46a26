// Clients add to a few keys and read them. Each addition that takes effect is one revision of its
// key, so the replies give the order, and sums are checked from one revision that was seen to the
// next. Amounts are large random numbers: from a sum follows which additions of unknown outcome are
// in it. Where too many are unknown, only their number is checked.
#include "sim/workloads/counters.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "kahuna/client/counters.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kCounterKeys = 3;
constexpr uint64_t kAmountMax = uint64_t{1} << 40;
constexpr uint64_t kStepsMax = 200'000;  // of the search over unknown outcomes, for each gap

class CountersPlayer final : public Player {
 public:
  explicit CountersPlayer(Issuer& issuer) : issuer_(issuer) {}

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("count/{}", draws.below(kCounterKeys));
    if (draws.chance(1, 4)) return begin_read(key, arrival, {});
    Operation op = operation(key, arrival);
    op.writes = true;
    op.argument = static_cast<int64_t>(draws.between(1, kAmountMax));
    if (draws.chance(1, 3)) op.argument = -op.argument;
    const OperationNumber number = issuer_.begin(op);
    client::add(issuer_.client(), key, op.argument, std::nullopt,
                [this, number](Result<client::AddReply> result) {
                  Issuer::Done none;
                  if (!result) return issuer_.fail(number, result.error(), none);
                  issuer_.end(number,
                              {.done = true,
                               .revision = result->revision.value(),
                               .value = result->value,
                               .stamp = result->stamp.value(),
                               .replayed = result->replayed,
                               .version = version_of(result->version)},
                              none);
                });
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, std::move(done));
  }

 private:
  Operation operation(const std::string& key, uint64_t arrival) {
    Operation op;
    op.family = counters_family();
    op.arrival = arrival;
    op.key = issuer_.state().history.name(key);
    return op;
  }

  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival));
    issuer_.client().get(key, std::nullopt,
                         [this, number, done = std::move(done)](
                             Result<std::optional<client::Value>> result) mutable {
                           if (!result) return issuer_.fail(number, result.error(), done);
                           Reply reply;
                           if (*result) {
                             const std::string& text = (*result)->value;
                             const auto [end, error] = std::from_chars(
                                 text.data(), text.data() + text.size(), reply.value);
                             reply.done = error == std::errc() && end == text.data() + text.size();
                             reply.revision = (*result)->revision.value();
                             reply.stamp = (*result)->stamp.value();
                             reply.version = version_of((*result)->version);
                           }
                           issuer_.end(number, reply, done);
                         });
  }

  Issuer& issuer_;
};

// One key.
class Count {
 public:
  Count(const History& history, NameId key) : history_(history), key_(key) {}

  void add(OperationNumber number) {
    const Operation& op = history_.operations()[number];
    if (op.is_ok())
      seen_.push_back(number);
    else if (op.writes && op.is_doubtful())
      doubtful_.push_back(number);
  }

  std::optional<std::string> judge(uint64_t& undecided) {
    if (auto wrong = judge_order()) return wrong;
    std::stable_sort(seen_.begin(), seen_.end(), [&](OperationNumber a, OperationNumber b) {
      // The addition that made a revision comes before those that read it.
      return std::pair(at(a).reply.revision, !at(a).writes) <
             std::pair(at(b).reply.revision, !at(b).writes);
    });
    int64_t revision = -1;
    int64_t value = 0;
    OperationNumber writer = 0;
    bool written = false;  // by `writer`, which is known
    for (OperationNumber number : seen_) {
      const Operation& op = at(number);
      if (op.reply.revision == kNoRevision) continue;  // the key was absent: judge_order()
      if (!op.reply.done) return say("is no number", number);
      if (op.reply.revision == revision) {
        if (op.writes && written) return say("two additions have one revision", number, writer);
        if (op.reply.value != value) return say("one revision has two values", number, writer);
      }
      if (op.reply.revision > revision) {
        // What the additions that are not known have brought about, and how many they are.
        const int64_t sum = op.reply.value - (op.writes ? op.argument : 0) - value;
        const int64_t count = op.reply.revision - revision - (op.writes ? 1 : 0);
        const auto found = explain(count, sum, number);
        if (!found) ++undecided;  // their number would do
        if (found && !*found)
          return say(fmt::format("no {} additions of unknown outcome make {}", count, sum), number);
      }
      if (op.writes || op.reply.revision > revision) writer = number, written = op.writes;
      revision = op.reply.revision;
      value = op.reply.value;
    }
    return std::nullopt;
  }

 private:
  const Operation& at(OperationNumber number) const { return history_.operations()[number]; }

  // Revisions follow real time: whatever begins after an answer sees what that saw, or more.
  std::optional<std::string> judge_order() const {
    struct Event {
      EventNumber at;
      OperationNumber number;
      bool ends;
    };
    std::vector<Event> events;
    for (OperationNumber number : seen_) {
      events.push_back({at(number).invoked, number, false});
      events.push_back({at(number).completed, number, true});
    }
    std::sort(events.begin(), events.end(),
              [](const Event& a, const Event& b) { return a.at < b.at; });
    int64_t newest = -1;
    OperationNumber of = 0;
    std::map<OperationNumber, std::pair<int64_t, OperationNumber>> before;
    for (const Event& event : events) {
      const Operation& op = at(event.number);
      const int64_t revision = op.reply.revision == kNoRevision ? -1 : op.reply.revision;
      if (!event.ends) {
        before[event.number] = {newest, of};
        continue;
      }
      const auto [least, by] = before[event.number];
      if (revision < least + (op.writes ? 1 : 0)) return say("goes back in time", event.number, by);
      if (revision > newest) newest = revision, of = event.number;
    }
    return std::nullopt;
  }

  // Whether `count` of the doubtful additions that may have come before `until` make that sum; they
  // are used up then. nullopt: so many may be, and the search for the sum was given up.
  std::optional<bool> explain(int64_t count, int64_t sum, OperationNumber until) {
    if (count == 0) return sum == 0;
    std::vector<OperationNumber> candidates, chosen;
    for (OperationNumber number : doubtful_)
      if (at(number).invoked < at(until).completed) candidates.push_back(number);
    if (static_cast<size_t>(count) > candidates.size()) return false;
    const auto found = choose(candidates, static_cast<size_t>(count), sum);
    if (!found) return std::nullopt;
    for (OperationNumber number : *found) std::erase(doubtful_, number);
    return !found->empty();
  }

  using Chosen = std::vector<OperationNumber>;
  // Calls visit(chosen, sum) for each choice of so many. False: there are too many, or visit() was.
  template <class Visit>
  bool each_choice(const Chosen& from, size_t next, size_t count, Chosen& chosen, int64_t sum,
                   uint64_t& steps, const Visit& visit) const {
    if (++steps > kStepsMax) return false;
    if (count == 0) return visit(chosen, sum);
    for (size_t i = next; i + count <= from.size(); ++i) {
      chosen.push_back(from[i]);
      const bool more =
          each_choice(from, i + 1, count - 1, chosen, sum + at(from[i]).argument, steps, visit);
      chosen.pop_back();
      if (!more) return false;
    }
    return true;
  }

  // `count` of them that make the sum: halves that fit together. Empty: none do. nullopt: given up.
  std::optional<Chosen> choose(const Chosen& from, size_t count, int64_t sum) const {
    std::multimap<int64_t, Chosen> halves;
    Chosen chosen, answer;
    uint64_t steps = 0;
    const size_t half = count / 2;
    const auto keep = [&](const Chosen& one, int64_t its) {
      halves.emplace(its, one);
      return true;
    };
    if (!each_choice(from, 0, half, chosen, 0, steps, keep)) return std::nullopt;
    steps = 0;
    const auto match = [&](const Chosen& one, int64_t its) {
      const auto [first, last] = halves.equal_range(sum - its);
      for (auto other = first; other != last; ++other) {
        const Chosen& rest = other->second;
        if (std::any_of(rest.begin(), rest.end(), [&](OperationNumber number) {
              return std::find(one.begin(), one.end(), number) != one.end();
            }))
          continue;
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

  std::string say(const std::string& what, OperationNumber number,
                  std::optional<OperationNumber> other = std::nullopt) const {
    std::string text =
        fmt::format("counter {}: {}\n  {}", history_.text(key_), what, history_.describe(number));
    if (other) text += "\n  " + history_.describe(*other);
    return text;
  }

  const History& history_;
  const NameId key_;
  std::vector<OperationNumber> seen_, doubtful_;
};

class Counters final : public Family {
 public:
  std::string_view name() const override { return "counters"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 60}, {10, 20}, {60, 15}, {400, 5}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<CountersPlayer>(issuer);
  }
  std::string_view function_of(const Operation& operation) const override {
    return operation.writes ? "add" : "count";
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    operation.writes = name == "add";
    return name == "add" || name == "count";
  }
  Judgement judge(const History& history) const override {
    std::map<NameId, Count> counts;
    Judgement judgement;
    for (OperationNumber i = 0; i < history.operations().size(); ++i) {
      const Operation& op = history.operations()[i];
      if (op.family != this) continue;
      counts.try_emplace(op.key, history, op.key).first->second.add(i);
      ++judgement.checked;
    }
    for (auto& [key, count] : counts) {
      const auto wrong = count.judge(judgement.undecided);
      if (!wrong) continue;
      judgement.finding = Finding::kViolation;
      judgement.kind = "counter";
      judgement.text = *wrong;
      return judgement;
    }
    return judgement;
  }
};

}  // namespace

const Family* counters_family() {
  static const Counters family;
  return &family;
}

}  // namespace kahuna::sim
