#include "sim/checkers/isolation.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <vector>

#include "sim/checkers/dependencies.h"
#include "sim/checkers/version_order.h"

namespace kahuna::sim {
namespace {

// In the order of Isolation.
constexpr std::array<std::string_view, 5> kLevelNames{
    "strict-serializable", "serializable", "strong-snapshot", "snapshot", "read-committed"};

constexpr uint8_t bit(Isolation level) {
  return static_cast<uint8_t>(1 << static_cast<int>(level));
}
constexpr uint8_t kStrict = bit(Isolation::kStrictSerializable);
constexpr uint8_t kSerial = kStrict | bit(Isolation::kSerializable);
constexpr uint8_t kTimed = kStrict | bit(Isolation::kStrongSnapshot);
constexpr uint8_t kSnapshots = kSerial | kTimed | bit(Isolation::kSnapshot);
constexpr uint8_t kAll = kSnapshots | bit(Isolation::kReadCommitted);

constexpr uint8_t kInformation = kAppendedFirst | kWasRead;
constexpr uint8_t kData = kInformation | kUpdatedFirst | kReadWithout;

// Cycles that levels forbid, the worst first. The last class of a level contains all others of it.
struct CycleClass {
  WayRules rules;
  uint8_t levels;
};
constexpr std::array<CycleClass, 8> kClasses{{
    {{kAppendedFirst}, kAll},
    {{kInformation}, kAll},
    {{kData, true}, kSnapshots},
    {{kData}, kSerial},
    {{kAppendedFirst | kEndedBefore}, kTimed},
    {{kInformation | kEndedBefore}, kTimed},
    {{kData | kEndedBefore, true}, kTimed},
    {{kData | kEndedBefore}, kStrict},
}};

// Of several reasons why a transaction comes before another, the first one is reported.
constexpr std::array kReasons{kAppendedFirst, kWasRead, kEndedBefore, kUpdatedFirst, kReadWithout};

constexpr size_t kWitnessesMax = 40;  // each is compared with each

struct Anomaly {
  std::string kind;
  std::string name;
};

// A few transactions, each of which must come before the next, and the last before the first.
struct Cycle {
  std::vector<Witness> witnesses;
  std::vector<Dependency> reasons;  // of each to come before the next
  std::optional<Anomaly> anomaly;   // none: the reasons decide

  const Witness& next(size_t i) const { return witnesses[(i + 1) % witnesses.size()]; }
  size_t count(Dependency reason) const {
    return static_cast<size_t>(std::count(reasons.begin(), reasons.end(), reason));
  }
};

Anomaly anomaly_of(const Cycle& cycle) {
  const bool is_timed = cycle.count(kEndedBefore) > 0;
  const auto of = [&](const char* kind, const char* name) {
    return is_timed
               ? Anomaly{fmt::format("{}-realtime", kind), fmt::format("{} in real time", name)}
               : Anomaly{kind, name};
  };
  if (cycle.anomaly) return *cycle.anomaly;
  if (cycle.count(kReadWithout) + cycle.count(kUpdatedFirst) == 0)
    return cycle.count(kWasRead) == 0 ? of("G0", "dirty write")
                                      : of("G1c", "circular information flow");
  if (cycle.count(kReadWithout) <= 1)
    return is_timed ? Anomaly{"G-single-realtime", "stale read"} : of("G-single", "read skew");
  for (size_t i = 0; i < cycle.reasons.size(); ++i)
    if (cycle.reasons[i] == kReadWithout &&
        cycle.reasons[(i + 1) % cycle.reasons.size()] == kReadWithout)
      return of("G2-item", "write skew");
  return of("G-nonadjacent", "long fork");
}

std::string text_of(const History& history, const Cycle& cycle) {
  std::vector<Spot> spots;
  std::vector<std::string> reasons;
  for (size_t i = 0; i < cycle.witnesses.size(); ++i)
    reasons.push_back(cycle.witnesses[i].reason_text(cycle.next(i), cycle.reasons[i], spots));
  std::string text;
  for (size_t i = 0; i < cycle.witnesses.size(); ++i)
    text += fmt::format("\n  {}\n    comes before #{}: {}",
                        transaction_text(history, cycle.witnesses[i].operation(), spots),
                        cycle.next(i).operation(), reasons[i]);
  return text;
}

class IsolationChecker {
 public:
  IsolationChecker(const History& history, IsolationOptions options)
      : history_(history),
        level_(options.level),
        order_(history, options.family),
        dependencies_{.unseen_are_last = level_ != Isolation::kReadCommitted,
                      .real_time = (bit(level_) & kTimed) != 0} {}

  Judgement check() {
    result_ = order_.check_result();
    if (result_.finding != Finding::kOk) return permitted();
    const DependencyGraph graph = dependencies_of(history_, order_, dependencies_);
    const auto last = std::find_if(kClasses.rbegin(), kClasses.rend(), [&](const CycleClass& each) {
      return (each.levels & bit(level_)) != 0;
    });
    const size_t tangles = CycleSearch(graph, last->rules).tangles();
    if (tangles == 0) return result_;
    for (const CycleClass& each : kClasses) {
      if ((each.levels & bit(level_)) == 0) continue;
      CycleSearch search(graph, each.rules);
      if (search.tangles() == 0) continue;
      report(find_cycle(search, each.rules), tangles);
      break;
    }
    return result_;
  }

 private:
  // Updates may get lost where only committed reads are promised.
  Judgement permitted() {
    if (result_.kind != kLostUpdate || level_ != Isolation::kReadCommitted) return result_;
    result_.finding = Finding::kUndecided;
    result_.undecided = 1;
    result_.kind = "";
    return result_;
  }

  Cycle find_cycle(CycleSearch& search, WayRules rules) const {
    const bool is_timed = (rules.dependencies & kEndedBefore) != 0;
    if (is_timed || (rules.dependencies & kReadWithout) != 0) {
      if (const auto pair =
              is_timed ? lost_append(history_, order_) : lost_update(history_, order_)) {
        Cycle cycle = explain({pair->begin(), pair->end()}, rules);
        cycle.anomaly =
            is_timed ? Anomaly{"lost-append", "lost append"} : Anomaly{kLostUpdate, "lost update"};
        return cycle;
      }
    }
    return explain(search.short_cycle(), rules);
  }

  // The worst and shortest cycle among these transactions, which have one.
  Cycle explain(const std::vector<uint32_t>& transactions, WayRules rules) const {
    std::vector<Witness> witnesses;
    for (const uint32_t t : transactions)
      witnesses.emplace_back(history_, order_, t, dependencies_);
    if (witnesses.size() > kWitnessesMax) return with_reasons(std::move(witnesses), rules);
    DependencyGraph graph(static_cast<uint32_t>(witnesses.size()));
    for (uint32_t a = 0; a < witnesses.size(); ++a)
      for (uint32_t b = 0; b < witnesses.size(); ++b)
        for (const Dependency each : kReasons)
          if (a != b && (rules.dependencies & each) != 0 &&
              witnesses[a].precedes(witnesses[b], each))
            graph.connect(a, b, each);
    graph.close();
    for (const CycleClass& each : kClasses) {
      if ((each.levels & bit(level_)) == 0) continue;
      CycleSearch search(graph, each.rules);
      if (search.tangles() == 0) continue;
      std::vector<Witness> chosen;
      for (const uint32_t i : search.short_cycle()) chosen.push_back(witnesses[i]);
      return with_reasons(std::move(chosen), each.rules);
    }
    return with_reasons(std::move(witnesses), rules);
  }

  static Cycle with_reasons(std::vector<Witness> witnesses, WayRules rules) {
    Cycle cycle{std::move(witnesses), {}};
    for (size_t i = 0; i < cycle.witnesses.size(); ++i) {
      const auto reason = std::find_if(kReasons.begin(), kReasons.end(), [&](Dependency each) {
        return (rules.dependencies & each) != 0 && cycle.witnesses[i].precedes(cycle.next(i), each);
      });
      cycle.reasons.push_back(reason == kReasons.end() ? kOnward : *reason);
    }
    return cycle;
  }

  void report(const Cycle& cycle, size_t tangles) {
    const Anomaly anomaly = anomaly_of(cycle);
    result_.finding = Finding::kViolation;
    result_.kind = anomaly.kind;
    result_.text = fmt::format("{}: these {} transactions fit in no order", anomaly.name,
                               cycle.witnesses.size()) +
                   text_of(history_, cycle);
    if (tangles > 1)
      result_.text +=
          fmt::format("\n  and {} more groups of transactions fit in none", tangles - 1);
  }

  const History& history_;
  const Isolation level_;
  const VersionOrder order_;
  const DependencyOptions dependencies_;
  Judgement result_;
};

}  // namespace

std::string_view name_of(Isolation isolation) {
  return kLevelNames[static_cast<size_t>(isolation)];
}

std::optional<Isolation> isolation_named(std::string_view name) {
  const auto found = std::find(kLevelNames.begin(), kLevelNames.end(), name);
  if (found == kLevelNames.end()) return std::nullopt;
  return static_cast<Isolation>(found - kLevelNames.begin());
}

Judgement check_isolation(const History& history, IsolationOptions options) {
  return IsolationChecker(history, options).check();
}

}  // namespace kahuna::sim
