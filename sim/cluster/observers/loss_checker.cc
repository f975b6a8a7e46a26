#include "sim/cluster/observers/loss_checker.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

// LSC2.
uint64_t count_hurries() {
  uint64_t hits = 0;
  for (const ProbeSite* site = first_probe_site(); site != nullptr; site = site->next)
    if (const std::string_view name = site->name;
        name == "ephemeral_store_leaves_a_slow_disk" || name == "ephemeral_store_not_left")
      hits += site->hits.load();
  return hits;
}

}  // namespace

void LossChecker::on_step(size_t node, const raft::Replica& replica) {
  Store& store = stores_[replica.group()];
  const bool leads = replica.role() == raft::Role::kLeader;
  if (const auto former = store.leaders.find(node);
      former != store.leaders.end() && (!leads || former->second.term != replica.term())) {
    if (!former->second.is_transferring) store.fallen.insert(former->second.term);
    store.leaders.erase(former);
  }
  if (!leads) return;
  store.leaders[node] = {replica.term(), replica.transferring()};
  if (store.elected.emplace(replica.term(), node).second)
    store.hurries_at_election = count_hurries();
}

void LossChecker::on_load(size_t node, const partition::StateMachine& state) {
  if (!state.has_whole_ephemeral())
    stores_[state.descriptor().id].loaded[node] = state.applied().index;
}

void LossChecker::on_exit(size_t node) {
  for (auto& [id, store] : stores_)
    if (const auto former = store.leaders.extract(node)) store.fallen.insert(former.mapped().term);
}

bool LossChecker::Store::was_reloaded(Term term) {
  return begin.term != term && loaded[elected[term]] >= begin.index;
}

bool LossChecker::Store::has_fallen_before(Term term) const {
  const auto is_between = [&](Term its) { return begin.term <= its && its < term; };
  return std::ranges::any_of(fallen, is_between) ||
         std::ranges::any_of(leaders, [&](const auto& each) {
           return is_between(each.second.term) && !each.second.is_transferring;
         });
}

bool LossChecker::Store::has_cause_by(Term term, bool may_hurry) {
  return has_inherited_cause || has_fallen_before(term) || was_reloaded(term) ||
         (may_hurry && count_hurries() > hurries) || (had_cause && begin.term == term);
}

std::optional<LossChecker::Loss> LossChecker::on_apply(const raft::Entry& entry,
                                                       const partition::StateMachine& state,
                                                       bool may_hurry) {
  Store& store = stores_[state.descriptor().id];
  if (entry.index <= store.applied) return std::nullopt;
  store.applied = entry.index;
  store.last_term = entry.term;
  store.is_void |= state.is_frozen();
  const uint64_t losses = std::exchange(store.losses, state.ephemeral_losses());
  const partition::RangeChange* change = state.range_change();
  if (change && change->is_split) {
    Store& child = stores_[change->right.id];
    if (store.begin.term) child.begin = {entry.index, raft::kFoundingBase.term};
    child.losses = store.losses;
    child.hurries = child.hurries_at_election = store.hurries;
    child.is_void = store.is_void;
    child.has_inherited_cause = store.has_cause_by(entry.term, may_hurry);
  } else if (change) {
    store.is_void |= !store.begin.term;
    // Only a partition without ephemeral keys merges. It may have lost them just before.
    if (Store& right = stores_[change->right.id]; right.has_cause_by(right.last_term, may_hurry))
      return Loss{partition::whole_spaces(change->right), true};
  }
  if (state.ephemeral_begin() != raft::LogPosition{entry.index, entry.term}) return std::nullopt;

  store.had_cause = store.has_cause_by(entry.term, may_hurry);
  store.has_inherited_cause = false;
  // A leader may leave its slow disk before this entry is applied.
  store.hurries = store.hurries_at_election;
  // A leader repeats an entry that is slow to commit. That counts a loss, but keeps the store.
  const bool is_repeat = std::exchange(store.begin, state.ephemeral_begin()).term == entry.term;
  const bool loses_nothing = std::exchange(store.is_void, false) || is_repeat;
  if (store.losses == losses || (loses_nothing && !store.had_cause)) return std::nullopt;
  SOMETIMES(sim_ephemeral_store_is_lost);
  return Loss{partition::whole_spaces(state.descriptor()), store.had_cause};
}

}  // namespace kahuna::sim
