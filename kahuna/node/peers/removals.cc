#include "kahuna/node/peers/removals.h"

#include <optional>

namespace kahuna::node {
namespace {

// None: the map does not know the right neighbour yet.
std::optional<uint64_t> generation_behind(const partition::Map& map,
                                          const partition::Descriptor& partition) {
  if (partition.generation == 1 || partition.end.empty()) return 0;
  const partition::Descriptor* next = map.learned(map.owner_of(partition.end).id);
  if (!next || !next->contains(partition.end)) return std::nullopt;
  return next->generation;
}

}  // namespace

void Removals::on_roster() {
  const RosterMember* self = members_.member(context_.self());
  if (self == nullptr || self->state == MemberState::kRemoved)
    departure_.begin(context_.identity->founding()->partitions);
}

void Removals::take(NodeId from, const wire::PeerBatch& batch) {
  if (batch.leaving()) on_leaving(from);
  if (batch.gone() != nullptr)
    for (const uint64_t id : *batch.gone()) departure_.heard(PartitionId(id));
  for (const wire::Span* span : all(batch.gone_spans()))
    departure_.heard({text_of(span->start()), text_of(span->end()), span->generation(),
                      span->next_generation()});
}

void Removals::ask_whether_gone() {
  for (auto& dialer : dialers_.all()) {
    if (!dialer->up()) continue;
    dialer->outbox.set_leaving();
    dialers_.flush(*dialer);
  }
}

void Removals::on_leaving(NodeId node) {
  const RosterMember* leaving = members_.member(node);
  if (!leaving || leaving->state != MemberState::kRemoved) return;  // not known here yet
  context_.shards.find_without(node, [this, node](const auto& gone) { send_gone(node, gone); });
}

// Batched by turn, since there may be thousands.
void Removals::send_gone(NodeId node, const partition::Descriptor& partition) {
  auto [at, first] = gone_.try_emplace(node);
  at->second.push_back(partition);
  if (!first) return;
  context_.soon([this, node] {
    const auto found = gone_.extract(node);
    Dialer* dialer = dialers_.of(node);
    if (found.empty() || !dialer || !dialer->up()) return;
    for (const partition::Descriptor& gone : found.mapped())
      if (const auto next = generation_behind(*context_.service.view().map(), gone))
        dialer->outbox.add_gone(gone, *next);
    dialers_.flush(*dialer);
  });
}

}  // namespace kahuna::node
