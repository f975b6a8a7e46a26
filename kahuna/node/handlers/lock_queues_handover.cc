// The places in a lock's queue pass from a former leader to the next one (LKQ3 of lock_queues.h).
//
// The places lie in the log (replica/state/hand_over_notes.h), so the next leader has them before any request arrives.
#include <algorithm>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

#include "kahuna/node/handlers/lock_queues.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr partition::CommandKind kPlacesRequest =
    partition::kind_of(partition::RequestKind::LockPlaces);
constexpr size_t kPlacesMax = 1'024;  // later waiters follow these in any order
// A free lock waits this long for an earlier waiter that has not repeated its request yet.
constexpr Duration kReturnTimeout = Duration::millis(500);

}  // namespace

// A node of 0.5.0 sends the places after its hand-over. Their waiters may be here already.
void LockQueues::serve_handovers() {
  const auto serve = [this](Call&& call) {
    const partition::Command& command = call.request.command;
    adopt_places({id_of(command.key, call.request.ephemeral), command.body});
    call.done({.answer = Answer::kDone});
  };
  service_.handlers().add(
      kPlacesRequest,
      {.permission = partition::Permission::kAdmin, .sender = Sender::kNode, .serve = serve});
}

std::vector<HandOverNote> LockQueues::places_in(PartitionId partition) {
  struct Place {
    std::string_view owner;
    bool returns;
  };
  const Time now = host_.clock->now();
  std::vector<HandOverNote> notes;
  for (auto& [lock, queue] : queues_) {
    if (partition_of(lock) != partition) continue;
    queue.hand_over = ++hand_overs_;
    std::map<uint64_t, Place> order;
    for (const Left& left : queue.left)
      if (left.until >= now) order[left.place] = {left.owner, now < left.returns_by};
    // A request that is under way may still get the lock. Its unlock then ends its place.
    for (const auto& waiter : queue.waiters)
      order[waiter->place] = {waiter->wanted.owner, !waiter->last && !waiter->is_gone()};
    if (order.empty()) continue;
    notes.emplace_back(
        lock, make_body([&](auto& builder) {
          std::vector<flatbuffers::Offset<locks::Place>> places;
          for (const Place& place : order | std::views::values | std::views::take(kPlacesMax))
            places.push_back(
                locks::CreatePlace(builder, bytes_in(builder, place.owner), place.returns));
          return locks::CreatePlaces(builder, builder.CreateVector(places));
        }));
  }
  return notes;
}

void LockQueues::adopt_places(const HandOverNote& note) {
  const std::string& lock = note.subject;
  const auto sent = Body<locks::Places>::read(note.body);
  if (!sent) return;
  const std::vector<const locks::Place*> places = all((*sent)->places());
  SOMETIMES(lock_queue_passes_to_the_next_leader);
  first_ -= places.size();
  std::map<std::string_view, size_t> ranks;
  for (size_t rank = 0; rank < places.size(); ++rank)
    ranks.emplace(view_of(places[rank]->owner()), rank);

  Queue& queue = queues_[lock];
  queue.hand_over = 0;
  for (const auto& waiter : queue.waiters)
    if (const auto rank = ranks.find(waiter->wanted.owner); rank != ranks.end())
      waiter->place = first_ + rank->second;
  std::ranges::stable_sort(queue.waiters, {}, [](const auto& waiter) { return waiter->place; });

  std::erase_if(queue.left, [&](const Left& left) { return ranks.contains(left.owner); });
  const Time until = schedule_erasure(lock), returns_by = host_.clock->now() + kReturnTimeout;
  for (const auto& [owner, rank] : ranks)
    if (!queue.owners.contains(std::string(owner)))
      queue.left.push_back({std::string(owner), first_ + rank, until,
                            places[rank]->returns() ? returns_by : Time()});
  for (const Time at : {host_.clock->now(), returns_by})
    host_.clock->call_at(at, lifetime_.guard([this, lock] { freed(lock); }));
}

}  // namespace kahuna::node
