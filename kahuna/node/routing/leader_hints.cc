#include "kahuna/node/routing/leader_hints.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {

NodeId LeaderHints::guess(PartitionId partition) {
  if (hints_.size() >= kHintsMax) hints_.clear();
  Hint& hint = hints_[partition];
  if (hint.node) return hint.node;
  // The replicas may not have arrived yet where the map wants them: every fourth guess is any node.
  const bool widely = hint.misses % 4 == 3;
  const std::vector<NodeId> nodes = candidates_(partition, widely);
  if (nodes.empty()) return {};
  SOMETIMES(leader_is_guessed);
  const size_t turn = widely ? hint.misses / 4 : hint.misses - hint.misses / 4;
  return hint.node = nodes[turn % nodes.size()];
}

NodeId LeaderHints::confirmed(PartitionId partition) const {
  const auto found = hints_.find(partition);
  return found != hints_.end() && found->second.is_confirmed ? found->second.node : NodeId();
}

void LeaderHints::hit(PartitionId partition, NodeId tried) {
  if (const auto found = hints_.find(partition); found != hints_.end())
    found->second = {.node = tried, .is_confirmed = true};
}

void LeaderHints::on_overload(PartitionId partition, NodeId tried, Time now) {
  const auto found = hints_.find(partition);
  if (found == hints_.end() || found->second.node != tried) return;
  Hint& hint = found->second;
  hint.busy_until = std::min(hint.busy_until, now + kBusyMax);
  const bool is_guess = !hint.is_confirmed && !hint.is_hearsay;
  if (is_guess || now >= hint.busy_until) miss(partition, tried, {});
}

void LeaderHints::miss(PartitionId partition, NodeId tried, NodeId named) {
  const auto found = hints_.find(partition);
  if (found == hints_.end() || found->second.node != tried) return;
  Hint& hint = found->second;
  // Two nodes with old hints could name each other for ever.
  if (named && !hint.is_hearsay)
    hint = {.node = named, .is_hearsay = true, .misses = hint.misses};
  else
    hint = {.misses = hint.misses + 1};
}

}  // namespace kahuna::node
