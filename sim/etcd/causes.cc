#include "sim/etcd/causes.h"

#include <set>

namespace kahuna::sim::etcd {
namespace {

// The steps that the call may have executed without reporting their revisions.
std::vector<Step> unreported_steps(const Call& call) {
  const Request& request = call.request;
  const bool is_unknown = call.answer.outcome == Outcome::kUnknown;
  const Step leave{.what = Step::What::kDelete, .keys = {contender(request.name, request.lease)}};
  const Step put{Step::What::kPut, leave.keys, request.step.value, request.lease};
  switch (request.rpc) {
    case Rpc::kStep:
      if (is_unknown && request.step.what != Step::What::kRange) return {request.step};
      return {};
    case Rpc::kLock:
    case Rpc::kCampaign:
      if (call.is_ok()) return {put};
      return {put, leave};
    case Rpc::kProclaim:
      if (!is_unknown && !call.is_ok()) return {};
      return {put};
    case Rpc::kUnlock:
    case Rpc::kResign:
      if (is_unknown || call.is_ok()) return {leave};
      return {};
    default: return {};
  }
}

// A cheap test that spares most runs of the model.
bool could_make(const Step& step, const Pair& made) {
  for (const auto* branch : {&step.then, &step.otherwise})
    for (const Step& inner : *branch)
      if (could_make(inner, made)) return true;
  return step.what == (made.version > 0 ? Step::What::kPut : Step::What::kDelete) &&
         step.keys.contains(made.key);
}

// A bipartite matching, by augmenting paths.
class Causes {
 public:
  explicit Causes(const KeyspaceHistory& past) : past_(past) {
    for (const Call& call : past.transcript.calls)
      for (Step& step : unreported_steps(call)) attempts_.push_back({&call, std::move(step)});
  }

  bool explain(int64_t revision) {
    if (const LeaseLife* life = lease_ended_by(revision)) possible_[revision].push_back(life);
    for (const Attempt& attempt : attempts_)
      if (fits(attempt, revision)) possible_[revision].push_back(&attempt);
    std::set<Cause> tried;
    return assign(revision, tried);
  }

 private:
  using Cause = const void*;  // an Attempt or a LeaseLife
  struct Attempt {
    const Call* call;
    Step step;
  };

  bool fits(const Attempt& attempt, int64_t revision) const {
    const Call& call = *attempt.call;
    const std::vector<Pair>& changes = past_.changes.at(revision);
    if (!could_make(attempt.step, changes[0]) || revision <= past_.at_least(call.begun) ||
        (call.is_ok() && revision > past_.at_most(call.ended)))
      return false;
    const Effect effect = effect_of(attempt.step, past_.states, revision - 1);
    return !effect.lacks_key && effect.changes == changes;
  }

  const LeaseLife* lease_ended_by(int64_t revision) const {
    const State& before = past_.states.at(revision - 1);
    const std::vector<Pair>& changes = past_.changes.at(revision);
    if (!before.contains(changes[0].key)) return nullptr;
    const auto lease = past_.leases.find(before.at(changes[0].key).lease);
    if (lease == past_.leases.end()) return nullptr;
    std::vector<Pair> deletions;
    for (const auto& [key, pair] : before)
      if (pair.lease == lease->first) deletions.push_back({.key = key, .modified = revision});
    const bool is_due = lease->second.may_have_ended(past_.first_observed(revision));
    return is_due && deletions == changes ? &lease->second : nullptr;
  }

  bool assign(int64_t revision, std::set<Cause>& tried) {
    for (const Cause cause : possible_[revision]) {
      if (!tried.insert(cause).second) continue;
      if (served_.contains(cause) && !assign(served_[cause], tried)) continue;
      served_[cause] = revision;
      return true;
    }
    return false;
  }

  const KeyspaceHistory& past_;
  std::vector<Attempt> attempts_;
  std::map<int64_t, std::vector<Cause>> possible_;  // by revision
  std::map<Cause, int64_t> served_;                 // never iterated
};

}  // namespace

std::optional<int64_t> first_revision_without_cause(const KeyspaceHistory& past) {
  Causes causes(past);
  for (const auto& [revision, changes] : past.changes)
    if (!past.writers.contains(revision) && past.states.contains(revision - 1) &&
        !causes.explain(revision))
      return revision;
  return std::nullopt;
}

}  // namespace kahuna::sim::etcd
