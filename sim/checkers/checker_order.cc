#include "sim/checkers/checker_order.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "kahuna/console/names.h"
#include "sim/checkers/checker_values.h"

namespace kahuna::sim {
namespace {

// With the finalizer of SplitMix64.
uint64_t hash_of_numbers(std::initializer_list<int64_t> numbers) {
  uint64_t hash = 0;
  for (const int64_t number : numbers) {
    hash += static_cast<uint64_t>(number) + 0x9e3779b97f4a7c15;
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111eb;
    hash ^= hash >> 31;
  }
  return hash;
}

class OrderSearch {
 public:
  OrderSearch(const History& history, std::span<const KeyHistory* const> keys)
      : history_(history), keys_(keys.size()) {
    std::map<OperationNumber, Action> actions;
    for (size_t key = 0; key < keys.size(); ++key) add_key(key, *keys[key], actions);
    for (auto& [number, action] : actions) {
      action.operation = number;
      if (op(number).is_ok()) action.deadline = op(number).completed;
      count_needs(action, 1);
      note_values(actions_.emplace_back(std::move(action)));
    }
    for (size_t index = 0; index < actions_.size(); ++index) {
      if (actions_[index].writes) classify(actions_[index]);
      open_set(index).insert(index);
    }
  }

  Finding run(uint64_t steps_max) {
    constexpr uint64_t kStepsPerAction = 16, kWorkPerStep = 64;
    const uint64_t work_max = (steps_max + kStepsPerAction * actions_.size()) * kWorkPerStep;
    std::vector<Choice> path;
    for (; work_ <= work_max; work_ += kWorkPerStep) {
      take_reads();
      if (required_.empty()) return Finding::kOk;
      if (visit()) path.push_back({.taken = trail_.size(), .left = next_writes(false)});
      while (!path.empty() && !take_next(path.back())) path.pop_back();
      if (path.empty()) return Finding::kViolation;
    }
    return Finding::kUndecided;
  }

  std::string text_of(Finding finding) const {
    if (finding == Finding::kOk) return {};
    if (finding == Finding::kUndecided)
      return "the search for an order gave up; record the revision of each reply";
    return "no order of the operations explains it; the longest order ends before\n  " +
           history_.describe(actions_[furthest_].operation);
  }

 private:
  struct Content {
    ValueId value = kNothing;  // kNotSeen: one that no operation names
    int64_t revision = -1;     // it stays -1 if no operation names a revision
  };
  struct ValueUse {
    int64_t writers = 0, needs = 0;  // of the actions that are not taken
    bool is_named = false;
    EventNumber seen_by = kNever;
  };
  struct Key {
    Content content;
    bool has_revisions = false;
    std::unordered_map<ValueId, ValueUse> values;
    std::unordered_map<int64_t, int64_t> revision_needs;
  };
  // The state of a key just before an action, as far as the reply shows it.
  struct Need {
    size_t key = 0;
    ValueId value = kNotSeen;
    int64_t revision = kNoRevision;
  };
  struct Action {
    OperationNumber operation = 0;
    EventNumber deadline = kNever;  // kNever: it need not take effect
    std::vector<Need> needs;        // only a scan has several
    bool writes = false, is_taken = false;
    ValueId written = kNothing;
    uint64_t kind = 0;  // ORD2
  };
  struct Choice {
    size_t taken = 0;
    std::vector<size_t> left;  // the last is tried first
    bool has_optional = false;
  };
  // A node in the tree of the optional actions that paths have taken.
  struct Used {
    size_t action = 0, parent = 0;
    bool is_on_path = true;
  };

  const Operation& op(OperationNumber number) const { return history_.operations()[number]; }
  std::set<size_t>& open_set(size_t index) {
    return actions_[index].deadline == kNever ? optional_ : required_;
  }

  void add_key(size_t key, const KeyHistory& its,
               std::map<OperationNumber, Action>& actions) const {
    for (const OperationNumber number : its.doubtful)
      actions[number] = {.needs = {Need{key}}, .writes = true};
    for (const OperationNumber number : its.done) {
      const Operation& write = op(number);
      Need need{key};
      if (write.conditions.compare_value && write.conditions.value != kBlank)
        need.value = write.conditions.value;
      if (write.conditions.compare_revision) need.revision = write.conditions.revision;
      if (write.reply.revision != kNoRevision)
        need.revision = std::max<int64_t>(write.reply.revision, -1) - 1;
      actions[number] = {.needs = {need}, .writes = true};
    }
    for (const Look& look : its.looks) {
      const bool is_absent = look.absent && !op(look.operation).mutates();
      actions[look.operation].needs.push_back(
          {key, is_absent ? kNothing : look.value, look.revision});
    }
  }

  void note_values(const Action& action) {
    const WriteConditions& conditions = op(action.operation).conditions;
    for (const Need& need : action.needs) {
      Key& key = keys_[need.key];
      key.has_revisions |= need.revision != kNoRevision || conditions.compare_revision;
      if (conditions.compare_value) key.values[conditions.value].is_named = true;
      ValueUse& use = key.values[need.value];
      use.is_named = true;
      use.seen_by = std::min(use.seen_by, action.deadline);
    }
  }

  void classify(Action& action) {
    const Operation& write = op(action.operation);
    const Need& need = action.needs[0];
    if (write.function == Function::kWrite) {
      const ValueUse& use = keys_[need.key].values[write.value];
      action.written = use.is_named ? write.value : kNotSeen;
      if (use.writers == 1) action.deadline = std::min(action.deadline, use.seen_by);
    }
    const WriteConditions& its = write.conditions;
    action.kind = hash_of_numbers({static_cast<int64_t>(need.key), need.revision, action.written,
                                   its.if_absent, its.if_exists, its.compare_value, its.value,
                                   its.compare_revision, its.revision});
  }

  void count_needs(const Action& action, int64_t change) {
    for (const Need& need : action.needs) {
      Key& key = keys_[need.key];
      if (need.value != kNotSeen) key.values[need.value].needs += change;
      if (need.revision != kNoRevision) key.revision_needs[need.revision] += change;
      if (action.writes) key.values[op(action.operation).value].writers += change;
    }
  }

  bool fits(const Action& action) const {
    return std::ranges::all_of(action.needs, [&](const Need& need) { return fits(action, need); });
  }

  bool fits(const Action& action, const Need& need) const {
    const Operation& its = op(action.operation);
    const auto [value, revision] = keys_[need.key].content;
    const bool is_present = value != kNothing;
    if (need.value != kNotSeen && need.value != value) return false;
    if (need.revision != kNoRevision && need.revision != revision) return false;
    if (its.function == Function::kExists) return is_present == its.reply.done;
    if (!its.mutates()) return true;
    return action.writes == ((is_present || its.function == Function::kWrite) &&
                             conditions_hold(its.conditions, is_present, value, revision));
  }

  // ORD3, for a write that fits.
  bool ends_needed_state(const Action& write) {
    const Need& own = write.needs[0];
    Key& key = keys_[own.key];
    const ValueUse& use = key.values[key.content.value];
    return (use.writers == 0 && use.needs > (own.value == kNotSeen ? 0 : 1)) ||
           key.revision_needs[key.content.revision] > (own.revision == kNoRevision ? 0 : 1);
  }

  void set_content(size_t key, Content content) {
    for (const Content& each : {keys_[key].content, content})
      hash_ ^= hash_of_numbers({static_cast<int64_t>(key), each.value, each.revision});
    keys_[key].content = content;
  }

  void set_taken(size_t index, bool is_taken) {
    Action& action = actions_[index];
    action.is_taken = is_taken;
    count_needs(action, is_taken ? -1 : 1);
    if (action.deadline != kNever) {
      hash_ ^= hash_of_numbers({static_cast<int64_t>(index)});
    } else if (is_taken) {
      used_.push_back({index, last_used_});
      last_used_ = used_.size() - 1;
    } else {
      used_[last_used_].is_on_path = false;
      last_used_ = used_[last_used_].parent;
    }
  }

  void take(size_t index) {
    const size_t key = actions_[index].needs[0].key;
    const Content before = keys_[key].content;
    trail_.emplace_back(index, before);
    open_set(index).erase(index);
    set_taken(index, true);
    if (actions_[index].writes)
      set_content(key,
                  {actions_[index].written, before.revision + (keys_[key].has_revisions ? 1 : 0)});
  }

  void undo_to(size_t taken) {
    for (; trail_.size() > taken; trail_.pop_back()) {
      const auto& [index, before] = trail_.back();
      open_set(index).insert(index);
      set_taken(index, false);
      set_content(actions_[index].needs[0].key, before);
    }
  }

  // ORD1
  void take_reads() {
    EventNumber limit = kNever;
    for (auto at = required_.begin(); at != required_.end() && invoked(*at) < limit; ++work_) {
      const size_t index = *at++;
      if (!actions_[index].writes && fits(actions_[index]))
        take(index);
      else
        limit = std::min(limit, actions_[index].deadline);
    }
  }

  EventNumber invoked(size_t index) const { return op(actions_[index].operation).invoked; }

  // ORD4. False: an earlier visit covers this one.
  bool visit() {
    for (auto [at, end] = visited_.equal_range(hash_); at != end; ++at, ++work_) {
      const Used* used = &used_[at->second];
      for (; !used->is_on_path && actions_[used->action].is_taken; ++work_)
        used = &used_[used->parent];
      if (used->is_on_path) return false;
    }
    visited_.emplace(hash_, last_used_);
    return true;
  }

  // ORD5. `first` is the one of the `ready` actions that completes first.
  std::set<size_t> keys_to_write(std::span<const size_t> ready, const Action& first,
                                 bool are_optional) const {
    std::set<size_t> keys, awaited;
    if (first.needs.size() == 1) keys.insert(first.needs[0].key);
    for (const size_t index : ready)
      for (const Need& need : actions_[index].needs) {
        if (fits(actions_[index], need)) continue;
        awaited.insert(need.key);
        if (actions_[index].needs.size() > 1) keys.insert(need.key);
      }
    if (are_optional)
      std::erase_if(
          keys, [&](size_t key) { return !keys_[key].has_revisions && !awaited.contains(key); });
    return keys;
  }

  // The required writes that can come next, or else the optional ones.
  std::vector<size_t> next_writes(bool are_optional) {
    std::vector<size_t> ready;
    size_t first = *required_.begin();
    for (const size_t index : required_) {
      if (invoked(index) > actions_[first].deadline) break;
      if (actions_[index].deadline < actions_[first].deadline) first = index;
      ready.push_back(index);
    }
    if (trail_.size() >= longest_) std::tie(longest_, furthest_) = std::pair(trail_.size(), first);
    const std::set<size_t> keys = keys_to_write(ready, actions_[first], are_optional);
    std::ranges::sort(ready, {},
                      [&](size_t index) { return std::pair(actions_[index].deadline, index); });
    for (const size_t index : optional_) {
      if (!are_optional || invoked(index) > actions_[first].deadline) break;
      ready.push_back(index);
    }
    work_ += ready.size();
    std::set<uint64_t> kinds;
    std::vector<size_t> writes;
    for (const size_t index : ready) {
      const Action& action = actions_[index];
      if (!action.writes || !keys.contains(action.needs[0].key)) continue;
      if (!fits(action) || ends_needed_state(action) || !kinds.insert(action.kind).second) continue;
      if (are_optional == (action.deadline == kNever)) writes.push_back(index);
    }
    std::ranges::reverse(writes);
    return writes;
  }

  // False: the choice has no write left.
  bool take_next(Choice& choice) {
    undo_to(choice.taken);
    if (choice.left.empty() && !std::exchange(choice.has_optional, true))
      choice.left = next_writes(true);
    if (choice.left.empty()) return false;
    take(choice.left.back());
    choice.left.pop_back();
    return true;
  }

  const History& history_;
  std::vector<Key> keys_;
  std::vector<Action> actions_;           // by invocation
  std::set<size_t> required_, optional_;  // the actions that are not taken
  std::vector<std::pair<size_t, Content>>
      trail_;  // the others, each with its key's earlier content
  std::vector<Used> used_{Used{}};
  size_t last_used_ = 0;
  uint64_t hash_ = 0;                                  // of the contents and of required_
  std::unordered_multimap<uint64_t, size_t> visited_;  // last_used_ by hash_
  uint64_t work_ = 0;
  size_t longest_ = 0, furthest_ = 0;  // the longest trail, and the action that was due after it
};

bool has_conditional_delete(const History& history, const KeyHistory& key) {
  const auto is_one = [&](OperationNumber number) {
    const Operation& op = history.operations()[number];
    const WriteConditions& its = op.conditions;
    return op.function == Function::kDelete &&
           (its.if_absent || its.compare_value || its.compare_revision);
  };
  return std::ranges::any_of(key.done, is_one) || std::ranges::any_of(key.doubtful, is_one) ||
         std::ranges::any_of(key.looks, is_one, &Look::operation);
}

bool repeats_a_value(const History& history, const KeyHistory& key) {
  std::set<ValueId> written;
  const auto repeats = [&](OperationNumber number) {
    const ValueId value = history.operations()[number].value;
    return value > kBlank && !written.insert(value).second;
  };
  return std::ranges::any_of(key.done, repeats) || std::ranges::any_of(key.doubtful, repeats);
}

}  // namespace

bool needs_order_search(const History& history, const KeyHistory& key) {
  const auto write_lacks = [&](OperationNumber number) {
    return history.operations()[number].reply.revision == kNoRevision;
  };
  const auto look_lacks = [](const Look& look) {
    return !look.absent && look.revision == kNoRevision;
  };
  return std::ranges::any_of(key.done, write_lacks) || std::ranges::any_of(key.looks, look_lacks) ||
         has_conditional_delete(history, key);
}

KeyVerdict check_order(const History& history, const KeyHistory& key,
                       const CheckerOptions& options) {
  KeyVerdict verdict{.finding = Finding::kViolation};
  // These rules never give up, and they name the operations that contradict each other.
  if (!repeats_a_value(history, key) && !has_conditional_delete(history, key))
    verdict.text = broken_value_rule(history, key);
  if (verdict.text.empty()) {
    OrderSearch search(history, std::vector{&key});
    verdict.finding = search.run(options.steps_max);
    verdict.text = search.text_of(verdict.finding);
  }
  if (!verdict.text.empty())
    verdict.text.insert(0, "key " + console::shown(history.text(key.key)) + ": ");
  return verdict;
}

Judgement check_bucket_order(const History& history, std::string_view bucket,
                             std::span<const KeyHistory> keys, const CheckerOptions& options) {
  std::vector<const KeyHistory*> inside;
  for (const KeyHistory& key : keys)
    if (History::bucket_of(history.text(key.key)) == bucket) inside.push_back(&key);
  OrderSearch search(history, inside);
  const Finding finding = search.run(options.steps_max);
  if (finding == Finding::kOk) return {};
  return {
      .finding = finding,
      .kind = "snapshot",
      .text = "bucket " + console::shown(bucket) + " with its scans: " + search.text_of(finding)};
}

}  // namespace kahuna::sim
