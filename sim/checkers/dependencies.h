// The dependencies between the transactions of a history: each orders two of them, with a reason.
//
// It keeps references to the history and to the order of its values.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/dependency_graph.h"
#include "sim/checkers/version_order.h"
#include "sim/history/steps.h"

namespace kahuna::sim {

struct DependencyOptions {
  // Appends that no read shows come after those that reads show. Where updates may get lost, they
  // do not: a later update may have taken their place.
  bool unseen_are_last = true;
  bool real_time = true;
};
// Between all transactions that took effect.
DependencyGraph dependencies_of(const History& history, const VersionOrder& order,
                                DependencyOptions options);

// A transaction among a few that are looked at closely.
class Witness {
 public:
  Witness(const History& history, const VersionOrder& order, uint32_t transaction,
          DependencyOptions options);

  OperationNumber operation() const { return number_; }
  // Whether this one must come before the other for that reason.
  bool precedes(const Witness& other, Dependency dependency) const {
    return reason(other, dependency).has_value();
  }
  // The reason as text, "#15 read the 7 of #12 in x". Adds the values that it names.
  std::string reason_text(const Witness& other, Dependency dependency,
                          std::vector<Spot>& spots) const;

 private:
  // Its steps on one key. Places are those of VersionOrder.
  struct Uses {
    std::vector<VersionOrder::Access> appends;                       // in order
    uint32_t least_read = VersionOrder::kUnseen, greatest_read = 0;  // least > greatest: none
    bool reads_all = false;                                          // that any read shows
  };
  struct Reason {
    NameId key = 0;
    ValueId first = kNothing, second = kNothing;  // appended by this one, and by the other
    bool unseen = false;                          // no read shows the second
  };
  std::optional<Reason> reason(const Witness& other, Dependency dependency) const;
  static std::optional<Reason> reason(const Uses& mine, const Uses& theirs, Dependency dependency);

  const History& history_;
  OperationNumber number_;
  std::map<NameId, Uses> uses_;
};

// Two transactions, the first of which read a key, and appended to it after the second had
// appended meanwhile. nullopt: there are none.
std::optional<std::array<uint32_t, 2>> lost_update(const History& history,
                                                   const VersionOrder& order);
// A transaction with an append that no read shows, and one that read the key and began after the
// first had ended.
std::optional<std::array<uint32_t, 2>> lost_append(const History& history,
                                                   const VersionOrder& order);

}  // namespace kahuna::sim
