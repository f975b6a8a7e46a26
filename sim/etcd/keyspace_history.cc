#include "sim/etcd/keyspace_history.h"

#include <algorithm>

namespace kahuna::sim::etcd {
namespace {

// Log time counts whole milliseconds.
constexpr Duration kRounding = Duration::millis(2);

bool lists_everything(const Call& call) {
  const Step& step = call.request.step;
  return step.what == Step::What::kRange && is_everything(step.keys) && !step.selection.keys_only &&
         step.selection.revision == 0 &&
         call.answer.step.count == std::ssize(call.answer.step.pairs);
}

bool may_have_happened(const Call& call) {
  return call.is_ok() || call.answer.outcome == Outcome::kUnknown;
}

}  // namespace

bool reports_lease_gone(const Call& call) {
  const Rpc rpc = call.request.rpc;
  if (!call.is_ok()) return rpc != Rpc::kStep && call.answer.refusal == Refusal::kLeaseNotFound;
  return rpc == Rpc::kRevoke ||
         ((rpc == Rpc::kKeepAlive || rpc == Rpc::kTimeToLive) && call.answer.seconds == 0);
}

KeyspaceHistory::KeyspaceHistory(const Transcript& recorded) : transcript(recorded) {
  for (const Call& call : transcript.calls) observe(call);
  for (const Watch& watch : transcript.watches) observe(watch);
  std::ranges::sort(lower_, std::less(), &Bound::at);
  for (size_t i = 1; i < lower_.size(); ++i)
    lower_[i].revision = std::max(lower_[i].revision, lower_[i - 1].revision);
  for (size_t i = upper_.size(); i-- > 1;)
    upper_[i - 1].revision = std::min(upper_[i - 1].revision, upper_[i].revision);
  derive_states();
}

std::optional<int64_t> KeyspaceHistory::basis_of(const Call& call) {
  const Rpc rpc = call.request.rpc;
  if (!call.is_ok() || (rpc != Rpc::kStep && rpc != Rpc::kLeader && rpc != Rpc::kTimeToLive))
    return std::nullopt;
  return call.answer.revision - (has_written(call.request.step, call.answer.step) ? 1 : 0);
}

void KeyspaceHistory::observe(const Call& call) {
  const int64_t revision = call.answer.revision;
  observe_lease(call);
  if (call.request.rpc == Rpc::kCompact && may_have_happened(call)) compactions_.push_back(&call);
  if (call.is_ok()) lower_.push_back({call.ended, revision});
  const auto basis = basis_of(call);
  if (!basis) return;
  upper_.push_back({call.begun, *basis});
  if (*basis < revision) writers.emplace(revision, &call);
  if (!lists_everything(call) || states.contains(revision)) return;
  State& state = states[revision];
  for (const Pair& pair : call.answer.step.pairs) change(state, pair);
}

void KeyspaceHistory::observe_lease(const Call& call) {
  const Rpc rpc = call.request.rpc;
  const int64_t id = rpc == Rpc::kGrant ? call.answer.lease : call.request.lease;
  if (id == 0) return;
  LeaseLife& life = leases[id];
  if (call.answer.seconds > 0 && rpc != Rpc::kTimeToLive)
    life.promised = std::max(life.promised,
                             call.begun.clock + Duration::seconds(call.answer.seconds) - kRounding);
  if (rpc == Rpc::kRevoke && may_have_happened(call))
    life.revoked = std::min(life.revoked, call.begun);
  if (reports_lease_gone(call)) life.gone = std::min(life.gone, call.ended);
}

void KeyspaceHistory::observe(const Watch& watch) {
  for (const Notice& notice : watch.notices) {
    const int64_t last = notice.events.empty() ? 0 : notice.events.back().pair.modified;
    lower_.push_back({notice.at, std::max(notice.revision, last)});
    if (!watch.shows_everything()) continue;
    std::map<int64_t, std::vector<Pair>> reported;
    for (const Event& event : notice.events) reported[event.pair.modified].push_back(event.pair);
    changes.merge(reported);
  }
}

// The loop also visits the states that it adds.
void KeyspaceHistory::derive_states() {
  states[1] = {};
  for (const auto& [revision, state] : states) {
    const int64_t next = revision + 1;
    if (!changes.contains(next) && writers.contains(next))
      changes[next] = effect_of(writers[next]->request.step, states, revision).changes;
    if (!changes.contains(next)) continue;
    State& following = states[next] = state;
    for (const Pair& pair : changes[next]) change(following, pair);
  }
}

int64_t KeyspaceHistory::at_least(Moment moment) const {
  const auto later = std::ranges::lower_bound(lower_, moment, std::less(), &Bound::at);
  return later == lower_.begin() ? 1 : std::max<int64_t>(std::prev(later)->revision, 1);
}

int64_t KeyspaceHistory::at_most(Moment moment) const {
  const auto later = std::ranges::lower_bound(upper_, moment, std::less(), &Bound::at);
  return later == upper_.end() ? INT64_MAX : later->revision;
}

Moment KeyspaceHistory::first_observed(int64_t revision) const {
  const auto first = std::ranges::lower_bound(lower_, revision, {}, &Bound::revision);
  return first == lower_.end() ? Moment() : first->at;
}

int64_t KeyspaceHistory::compacted_at_least(Moment moment) const {
  int64_t revision = 0;
  for (const Call* call : compactions_)
    if (call->is_ok() && call->ended < moment)
      revision = std::max(revision, call->request.revision);
  return revision;
}

int64_t KeyspaceHistory::compacted_at_most(Moment moment) const {
  int64_t revision = 0;
  for (const Call* call : compactions_)
    if (call->begun < moment) revision = std::max(revision, call->request.revision);
  const Duration then = moment.clock - Duration::seconds(transcript.history_seconds) + kRounding;
  if (transcript.history_seconds == 0 || then < Duration()) return revision;
  const auto later =
      std::ranges::upper_bound(upper_, then, {}, [](const Bound& each) { return each.at.clock; });
  return later == upper_.end() ? INT64_MAX : std::max(revision, later->revision);
}

}  // namespace kahuna::sim::etcd
