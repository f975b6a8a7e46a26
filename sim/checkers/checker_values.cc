#include "sim/checkers/checker_values.h"

#include <algorithm>
#include <initializer_list>
#include <map>

#include "sim/checkers/checker_key.h"
#include "sim/checkers/checker_search.h"

namespace kahuna::sim {
namespace {

constexpr size_t kSearchedOperationsMax = 300;

class ValueRules {
 public:
  ValueRules(const History& history, const KeyHistory& key) : history_(history), key_(key) {}

  // Empty: all rules hold.
  std::string broken() {
    for (const OperationNumber number : key_.done) add_mutation(number);
    for (const OperationNumber number : key_.doubtful) add_mutation(number);
    std::ranges::sort(mutations_begun_);
    for (const Look& look : key_.looks) add_look(look);
    add_comparisons();
    check_absences();
    check_order();
    return broken_;
  }

 private:
  // A state began before `begun_by` and lasted beyond `lasts_to`, as these operations show.
  struct Life {
    EventNumber begun_by, lasts_to;
    OperationNumber first, last;
  };
  struct Written {
    size_t life;
    EventNumber invoked;
  };
  // Finds the largest value among pairs whose key lies below a bound.
  class Maxima {
   public:
    explicit Maxima(std::vector<std::pair<EventNumber, EventNumber>> pairs)
        : pairs_(std::move(pairs)) {
      std::ranges::sort(pairs_);
      for (size_t i = 1; i < pairs_.size(); ++i)
        pairs_[i].second = std::max(pairs_[i].second, pairs_[i - 1].second);
    }
    std::optional<EventNumber> below(EventNumber bound) const {
      const auto end = std::ranges::lower_bound(pairs_, std::pair{bound, EventNumber{0}});
      return end == pairs_.begin() ? std::nullopt : std::optional((end - 1)->second);
    }

   private:
    std::vector<std::pair<EventNumber, EventNumber>> pairs_;
  };

  const Operation& op(OperationNumber number) const { return history_.operations()[number]; }
  void reject(std::string_view text, std::initializer_list<OperationNumber> operations) {
    if (!broken_.empty()) return;
    broken_ = text;
    for (const OperationNumber number : operations) broken_ += "\n  " + history_.describe(number);
  }

  void add_mutation(OperationNumber number) {
    const Operation& its = op(number);
    const EventNumber end = its.is_ok() ? its.completed : kNever;
    mutations_begun_.push_back(its.invoked);
    if (its.function == Function::kDelete) {
      deletes_.emplace_back(its.invoked, end);
    } else {
      sets_.emplace_back(end, its.invoked);
      written_[its.value] = {lives_.size(), its.invoked};
    }
    lives_.push_back({end, its.invoked, number, number});
  }

  void add_look(const Look& look) {
    if (look.revision >=
        std::ranges::lower_bound(mutations_begun_, look.completed) - mutations_begun_.begin())
      reject("the revision counts more writes than can have taken effect", {look.operation});
    if (look.absent || look.value == kBlank)
      lives_.push_back({look.completed, look.invoked, look.operation, look.operation});
    else if (look.value != kNotSeen)
      add_sight(look.value, look.operation);
  }

  void add_sight(ValueId value, OperationNumber by) {
    const auto found = written_.find(value);
    if (found == written_.end() || found->second.invoked > op(by).completed)
      return reject("it holds a value that no write can have left there", {by});
    Life& life = lives_[found->second.life];
    if (op(by).completed < life.begun_by) life.begun_by = op(by).completed, life.first = by;
    if (op(by).invoked > life.lasts_to) life.lasts_to = op(by).invoked, life.last = by;
  }

  void add_comparisons() {
    std::map<ValueId, OperationNumber> replaced;
    for (const OperationNumber number : key_.done) {
      const WriteConditions& its = op(number).conditions;
      if (!its.compare_value || its.value == kBlank) continue;
      add_sight(its.value, number);
      if (const auto [other, is_new] = replaced.emplace(its.value, number); !is_new)
        reject("two writes replaced the same value", {other->second, number});
    }
  }

  void check_absences() {
    const Maxima set_begun(sets_), delete_ended(deletes_);
    for (const Look& look : key_.looks)
      if (look.absent && delete_ended.below(look.completed) < set_begun.below(look.invoked))
        reject("it is absent after a write, and no delete can lie between", {look.operation});
  }

  void check_order() {
    std::ranges::stable_sort(lives_, {}, &Life::begun_by);
    std::vector<size_t> longest;  // for each life: the one up to it that lasts longest
    for (size_t i = 0; i < lives_.size(); ++i) {
      const Life& life = lives_[i];
      const auto begun = std::ranges::lower_bound(lives_, life.lasts_to, {}, &Life::begun_by);
      if (const size_t earlier = std::min(i, static_cast<size_t>(begun - lives_.begin()))) {
        const Life& other = lives_[longest[earlier - 1]];
        if (other.lasts_to > life.begun_by)
          reject("each of two states must come before the other",
                 {other.first, life.last, life.first, other.last});
      }
      longest.push_back(i > 0 && lives_[longest.back()].lasts_to > life.lasts_to ? longest.back()
                                                                                 : i);
    }
  }

  const History& history_;
  const KeyHistory& key_;
  std::vector<Life> lives_;
  std::map<ValueId, Written> written_;
  std::vector<EventNumber> mutations_begun_;
  std::vector<std::pair<EventNumber, EventNumber>> sets_;     // end, begin
  std::vector<std::pair<EventNumber, EventNumber>> deletes_;  // begin, end
  std::string broken_;
};

}  // namespace

std::string broken_value_rule(const History& history, const KeyHistory& key) {
  return ValueRules(history, key).broken();
}

Judgement check_values(const History& history, uint64_t search_steps_max) {
  Judgement result;
  for (const KeyHistory& key : split_by_key(history)) {
    const size_t operations = key.done.size() + key.doubtful.size() + key.looks.size();
    result.checked += operations;
    std::string broken = broken_value_rule(history, key);
    Finding searched = Finding::kUndecided;
    if (broken.empty() && operations <= kSearchedOperationsMax)
      searched = search_key(history, key, search_steps_max, /*by_revisions=*/false);
    if (searched == Finding::kViolation) broken = "no order of the operations explains it";
    if (!broken.empty())
      return {.finding = Finding::kViolation,
              .kind = "linearizability",
              .text = "key " + history.text(key.key) + ": " + broken};
    result.undecided += searched == Finding::kUndecided;
  }
  return result;
}

}  // namespace kahuna::sim
