// Transactions that are under way in partitions that are led here. Their coordinators see them to their end;
// what one has left when it died is found here, and told to the home loop (Coordinator::see_to).
#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/transactions.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kTransactionsPace = Duration::seconds(1);
// In log time.
constexpr uint64_t kDecidedMs = 1'000, kUndecidedMs = 5'000;
constexpr size_t kToldAtOnce = 256;

}  // namespace

void Groups::tend_soon() {
  if (!tend_timer_)
    tend_timer_ =
        host_.clock->call_at(host_.clock->now() + kTransactionsPace, guarded([this] { tend(); }));
}

void Groups::tend() {
  tend_timer_ = 0;
  if (stopped_) return;
  bool more = false;
  for (auto& group : groups_) {
    if (group->replica.role() != raft::Role::kLeader || group->install) continue;
    if (group->state.is_frozen()) tell_frozen(*group);
    const partition::Transactions& transactions = group->state.transactions();
    if (transactions.empty()) continue;
    more = true;
    const uint64_t now = log_time(*group).value();
    size_t told = 0;
    const auto tell = [&](std::string_view position, const partition::Intent& intent) {
      if (++told <= kToldAtOnce) hooks_.on_ended(kLeftMark + partition::whose(position, intent));
    };
    for (const auto& [name, record] : transactions.records()) {
      const bool decided = record.verdict != partition::Verdict::kUndecided;
      if (now > record.since.value() + (decided ? kDecidedMs : kUndecidedMs))
        tell({}, {.id = record.id, .anchor = record.anchor, .age = record.age});
    }
    for (const auto& [position, intent] : transactions.intents())
      if (now > intent.since.value() + kUndecidedMs) tell(position, intent);
  }
  if (more) tend_soon();
}

}  // namespace kahuna::node
