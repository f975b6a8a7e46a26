#include "kahuna/placement/plan.h"

#include "kahuna/placement/draft.h"

namespace kahuna::placement {

std::vector<Step> plan(const View& view, const Policy& policy) {
  Draft draft(view, policy);
  const bool is_in_place = repair(draft);
  drain_leaders(draft);
  resize(draft);
  // A member that restarts would make every balance wrong twice.
  const bool awaits_member = std::ranges::any_of(view.members, [](const Member& each) {
    return !each.drained && (each.presence == Presence::kAway || each.presence == Presence::kDown);
  });
  if (policy.balances && is_in_place && !awaits_member) {
    balance_replicas(draft);
    if (!draft.has_moves() && !draft.has_in_place_steps()) balance_leaders(draft);
  }
  return std::move(draft.steps);
}

}  // namespace kahuna::placement
