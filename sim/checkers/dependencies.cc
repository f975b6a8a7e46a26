#include "sim/checkers/dependencies.h"

#include <fmt/core.h>

#include <algorithm>

namespace kahuna::sim {
namespace {

using Access = VersionOrder::Access;
using Node = DependencyGraph::Node;

constexpr uint32_t kNoIndex = VersionOrder::kNone;
constexpr uint32_t kUnseen = VersionOrder::kUnseen;

class Builder {
 public:
  Builder(const History& history, const VersionOrder& order, DependencyOptions options)
      : history_(history),
        order_(order),
        options_(options),
        count_(static_cast<uint32_t>(order.transactions().size()) - 1),
        graph_(count_),
        unseen_(history.names().size()),
        own_(history.names().size(), kNoIndex) {}

  DependencyGraph build() {
    if (options_.unseen_are_last) collect_unseen();
    for (NameId key = 0; key < unseen_.size(); ++key) order_appends(key);
    for (uint32_t t = 0; t < count_; ++t)
      if (order_.transactions()[t].took_effect) place_reads(t);
    if (options_.real_time) order_by_time();
    graph_.close();
    return std::move(graph_);
  }

 private:
  // The transactions whose appends to one key no read shows. Chains of helper nodes lead to those
  // from number n on, and to those up to number n, so that a transaction among them is connected
  // with all others but not with itself.
  struct Unseen {
    std::vector<uint32_t> transactions;
    Node from = 0, up_to = 0;  // the helper nodes of number 0
  };

  void collect_unseen() {
    for (uint32_t t = 0; t < count_; ++t) {
      if (!order_.transactions()[t].took_effect) continue;
      for (const Access& access : order_.accesses(t))
        if (access.appends && access.is_last && access.place == kUnseen)
          unseen_[access.key].transactions.push_back(t);
    }
    for (Unseen& unseen : unseen_) {
      const auto size = static_cast<uint32_t>(unseen.transactions.size());
      if (size < 2) continue;
      unseen.from = graph_.add_helpers(size);
      unseen.up_to = graph_.add_helpers(size);
      for (uint32_t i = 0; i < size; ++i) {
        graph_.connect(unseen.from + i, unseen.transactions[i], kOnward);
        graph_.connect(unseen.up_to + i, unseen.transactions[i], kOnward);
        if (i == 0) continue;
        graph_.connect(unseen.from + i - 1, unseen.from + i, kOnward);
        graph_.connect(unseen.up_to + i, unseen.up_to + i - 1, kOnward);
      }
    }
  }

  // From a transaction to all others whose appends to the key no read shows.
  void connect_unseen(uint32_t from, NameId key, Dependency dependency) {
    const Unseen& unseen = unseen_[key];
    const std::vector<uint32_t>& all = unseen.transactions;
    const auto found = std::lower_bound(all.begin(), all.end(), from);
    const auto at = static_cast<uint32_t>(found - all.begin());
    if (found == all.end() || *found != from) {
      if (all.size() == 1) graph_.connect(from, all[0], dependency);
      if (all.size() > 1) graph_.connect(from, unseen.from, dependency);
      return;
    }
    if (at > 0) graph_.connect(from, unseen.up_to + at - 1, dependency);
    if (at + 1 < all.size()) graph_.connect(from, unseen.from + at + 1, dependency);
  }

  uint32_t writer(NameId key, size_t place) const {
    return order_.access(order_.shown(key)[place]).transaction;
  }

  void order_appends(NameId key) {
    const size_t shown = order_.shown(key).size();
    for (size_t place = 1; place < shown; ++place)
      connect(writer(key, place - 1), writer(key, place), kAppendedFirst);
    if (shown > 0) connect_unseen(writer(key, shown - 1), key, kAppendedFirst);
  }

  void place_reads(uint32_t t) {
    for (const Access& access : order_.accesses(t))
      if (access.appends && access.place == kUnseen) own_[access.key] = t;
    for (const Access& access : order_.accesses(t)) {
      if (access.appends || access.place == kUnseen) continue;
      const NameId key = access.key;
      if (access.place > 0) connect(writer(key, access.place - 1), t, kWasRead);
      if (access.place < order_.shown(key).size())
        connect(t, writer(key, access.place), kReadWithout);
      else
        connect_unseen(t, key, own_[key] == t ? kUpdatedFirst : kReadWithout);
    }
  }

  void connect(uint32_t from, uint32_t to, Dependency dependency) {
    if (from != to) graph_.connect(from, to, dependency);
  }

  // A chain of helper nodes: each stands for all that had ended before some moment.
  void order_by_time() {
    std::vector<std::pair<uint32_t, bool>> events(history_.events() + 1, {kNoIndex, false});
    for (uint32_t t = 0; t < count_; ++t) {
      const auto [number, first, took_effect] = order_.transactions()[t];
      if (!took_effect) continue;
      const Operation& op = history_.operations()[number];
      events[op.invoked] = {t, false};
      if (op.is_ok()) events[op.completed] = {t, true};
    }
    Node ended = kNoIndex, ending = kNoIndex;  // ending: nothing has begun since it was made
    for (const auto& [t, ends] : events) {
      if (t == kNoIndex) continue;
      if (ends && ending == kNoIndex) {
        ending = graph_.add_helpers(1);
        if (ended != kNoIndex) graph_.connect(ended, ending, kOnward);
      }
      if (ends) {
        graph_.connect(t, ending, kEndedBefore);
        continue;
      }
      if (ending != kNoIndex) ended = std::exchange(ending, kNoIndex);
      if (ended != kNoIndex) graph_.connect(ended, t, kOnward);
    }
  }

  const History& history_;
  const VersionOrder& order_;
  const DependencyOptions options_;
  const uint32_t count_;
  DependencyGraph graph_;
  std::vector<Unseen> unseen_;  // by key
  std::vector<uint32_t> own_;  // by key: the latest transaction looked at that has an unseen append
};

}  // namespace

DependencyGraph dependencies_of(const History& history, const VersionOrder& order,
                                DependencyOptions options) {
  return Builder(history, order, options).build();
}

Witness::Witness(const History& history, const VersionOrder& order, uint32_t transaction,
                 DependencyOptions options)
    : history_(history), number_(order.transactions()[transaction].operation) {
  for (const Access& access : order.accesses(transaction)) {
    Uses& uses = uses_[access.key];
    if (access.appends) {
      if (access.place != kUnseen || options.unseen_are_last) uses.appends.push_back(access);
    } else if (access.place != kUnseen) {
      uses.least_read = std::min(uses.least_read, access.place);
      uses.greatest_read = std::max(uses.greatest_read, access.place);
      uses.reads_all = uses.reads_all || access.place == order.shown(access.key).size();
    }
  }
}

std::optional<Witness::Reason> Witness::reason(const Witness& other, Dependency dependency) const {
  if (dependency == kEndedBefore) {
    const Operation& mine = history_.operations()[number_];
    const bool before =
        mine.is_ok() && mine.completed < history_.operations()[other.number_].invoked;
    return before ? std::optional(Reason()) : std::nullopt;
  }
  for (const auto& [key, mine] : uses_) {
    const auto theirs = other.uses_.find(key);
    if (theirs == other.uses_.end()) continue;
    if (auto found = reason(mine, theirs->second, dependency)) {
      found->key = key;
      return found;
    }
  }
  return std::nullopt;
}

std::optional<Witness::Reason> Witness::reason(const Uses& mine, const Uses& theirs,
                                               Dependency dependency) {
  const auto next = [&](uint32_t place) {  // of their appends
    return std::find_if(theirs.appends.begin(), theirs.appends.end(),
                        [&](const Access& append) { return append.place >= place; });
  };
  if (dependency == kReadWithout || dependency == kUpdatedFirst) {
    if (mine.least_read == kUnseen) return std::nullopt;
    const bool both_unseen = mine.reads_all && !mine.appends.empty() && !theirs.appends.empty() &&
                             mine.appends.back().place == kUnseen &&
                             theirs.appends.back().place == kUnseen;
    if (dependency == kUpdatedFirst && !both_unseen) return std::nullopt;
    const auto missed = next(mine.least_read);
    if (missed == theirs.appends.end()) return std::nullopt;
    return Reason{.second = missed->value};
  }
  // The latest of mine that has something of theirs behind it.
  for (size_t i = mine.appends.size(); i-- > 0;) {
    const Access& append = mine.appends[i];
    if (append.place == kUnseen) continue;
    if (dependency == kWasRead) {
      if (append.place < theirs.greatest_read) return Reason{.first = append.value};
      continue;
    }
    const auto later = next(append.place + 1);
    if (later != theirs.appends.end())
      return Reason{
          .first = append.value, .second = later->value, .unseen = later->place == kUnseen};
  }
  return std::nullopt;
}

std::string Witness::reason_text(const Witness& other, Dependency dependency,
                                 std::vector<Spot>& spots) const {
  const auto found = reason(other, dependency);
  if (!found) return "";
  const std::string key = dependency == kEndedBefore ? "" : history_.text(found->key);
  for (const ValueId value : {found->first, found->second})
    if (value != kNothing) spots.push_back({found->key, value});
  switch (dependency) {
    case kOnward: break;
    case kAppendedFirst:
      return found->unseen ? fmt::format("reads of {} show the {} of #{}, and none the {} of #{}",
                                         key, found->first, number_, found->second, other.number_)
                           : fmt::format("#{} appended {} to {} after the {} of #{}", other.number_,
                                         found->second, key, found->first, number_);
    case kWasRead:
      return fmt::format("#{} read the {} of #{} in {}", other.number_, found->first, number_, key);
    case kUpdatedFirst:
      return fmt::format("#{} read {} without the {} of #{}, and appended to it", number_, key,
                         found->second, other.number_);
    case kReadWithout:
      return fmt::format("#{} read {} without the {} of #{}", number_, key, found->second,
                         other.number_);
    case kEndedBefore: return fmt::format("#{} had ended when #{} began", number_, other.number_);
  }
  return "";
}

std::optional<std::array<uint32_t, 2>> lost_update(const History& history,
                                                   const VersionOrder& order) {
  struct Use {
    std::optional<uint32_t> read, appended;  // the greatest and the least place
  };
  std::vector<uint32_t> latest(history.names().size(),
                               kNoIndex);  // by key: it updated all that is shown
  for (uint32_t t = 0; t + 1 < order.transactions().size(); ++t) {
    if (!order.transactions()[t].took_effect) continue;
    std::map<NameId, Use> uses;
    for (const Access& access : order.accesses(t)) {
      Use& use = uses[access.key];
      if (access.appends)
        use.appended = std::min(use.appended.value_or(kUnseen), access.place);
      else if (access.place != kUnseen)
        use.read = std::max(use.read.value_or(0), access.place);
    }
    for (const auto& [key, use] : uses) {
      if (!use.read || !use.appended || *use.appended <= *use.read) continue;
      const std::vector<uint32_t>& shown = order.shown(key);
      if (*use.read < shown.size()) return {{t, order.access(shown[*use.read]).transaction}};
      if (latest[key] != kNoIndex) return {{latest[key], t}};
      latest[key] = t;
    }
  }
  return std::nullopt;
}

std::optional<std::array<uint32_t, 2>> lost_append(const History& history,
                                                   const VersionOrder& order) {
  const auto operation = [&](uint32_t t) -> const Operation& {
    return history.operations()[order.transactions()[t].operation];
  };
  const auto count = static_cast<uint32_t>(order.transactions().size()) - 1;
  std::vector<uint32_t> reader(history.names().size(),
                               kNoIndex);  // by key: the one that began last
  for (uint32_t t = 0; t < count; ++t)
    for (const Access& access : order.accesses(t))
      if (order.transactions()[t].took_effect && !access.appends && access.place != kUnseen)
        reader[access.key] = t;
  for (uint32_t t = 0; t < count; ++t) {
    for (const Access& access : order.accesses(t)) {
      const uint32_t by = reader[access.key];
      if (access.appends && access.place == kUnseen && by != kNoIndex && operation(t).is_ok() &&
          operation(t).completed < operation(by).invoked)
        return {{t, by}};
    }
  }
  return std::nullopt;
}

}  // namespace kahuna::sim
