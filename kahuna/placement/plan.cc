#include "kahuna/placement/plan.h"

#include "kahuna/placement/draft.h"

namespace kahuna::placement {

std::vector<Step> plan(const View& view, const Policy& policy) {
  Draft draft(view, policy);
  const bool is_in_place = repair(draft);
  const bool gathers = policy.balances && view.leaders.are_gathered();
  if (gathers) gather_leaders(draft);
  drain_leaders(draft);
  resize(draft);
  // A member that restarts would make every balance wrong twice.
  const bool awaits_member = std::ranges::any_of(view.members, [](const Member& each) {
    return !each.drained && (each.presence == Presence::kAway || each.presence == Presence::kDown);
  });
  const bool is_calm = policy.balances && is_in_place && !awaits_member;
  if (is_calm) balance_replicas(draft);
  // A member under pressure cannot wait for the others' repairs.
  const bool is_urgent = policy.balances && view.leaders.pressure != Pressure::kNone;
  if (!gathers && !draft.has_in_place_steps() && (is_urgent || (is_calm && !draft.has_moves())))
    balance_leaders(draft);
  return std::move(draft.steps);
}

}  // namespace kahuna::placement
