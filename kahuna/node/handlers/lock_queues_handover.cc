// The places in a lock's queue pass from a former leader to the next one (LKQ3 of lock_queues.h).
//
// The waiters repeat their requests meanwhile, so each arrives before or after its place.
#include <algorithm>
#include <map>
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

void LockQueues::serve_handovers() {
  const auto serve = [this](Call&& call) {
    const partition::Command& command = call.request.command;
    adopt_places(id_of(command.key, call.request.ephemeral), command.body);
    call.done({.answer = Answer::kDone});
  };
  service_.handlers().add(
      kPlacesRequest,
      {.permission = partition::Permission::kAdmin, .sender = Sender::kNode, .serve = serve});
}

void LockQueues::send_places(const std::string& lock, Queue& queue) {
  if (std::exchange(queue.is_sent, true)) return;
  struct Place {
    std::string_view owner;
    bool returns;
  };
  std::map<uint64_t, Place> order;
  for (const Left& left : queue.left)
    if (left.until >= host_.clock->now())
      order[left.place] = {left.owner, host_.clock->now() < left.returns_by};
  // A request that is under way may get the lock.
  for (const auto& waiter : queue.waiters)
    order[waiter->place] = {waiter->owner,
                            !waiter->last && !waiter->is_gone() && !waiter->under_way};

  Request request;
  request.command.kind = kPlacesRequest;
  request.ephemeral = lock.starts_with(kEphemeralMark);
  request.command.key = lock.substr(request.ephemeral ? 1 : 0);
  request.command.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<locks::Place>> places;
    for (auto next = order.begin(); next != order.end() && places.size() < kPlacesMax; ++next)
      places.push_back(
          locks::CreatePlace(builder, bytes_in(builder, next->second.owner), next->second.returns));
    return locks::CreatePlaces(builder, builder.CreateVector(places));
  });
  request.timeout = kReturn;
  request.own = true;
  send_until_accepted(std::move(request), host_.clock->now());
}

// The next leader may not be known yet. The pauses grow with the time since `began`.
void LockQueues::send_until_accepted(Request request, Time began) {
  auto on_response = [this, request, began](Response&& response) mutable {
    const Time now = host_.clock->now();
    if (response.ok() || now - began > kReturn) return;
    host_.clock->call_at(now + Duration::millis(5) + (now - began) / 4,
                         lifetime_.guard([this, request = std::move(request), began] {
                           send_until_accepted(request, began);
                         }));
  };
  service_.ask(std::move(request), lifetime_.guard(std::move(on_response)));
}

void LockQueues::adopt_places(const std::string& lock, const std::string& body) {
  const auto sent = Body<locks::Places>::read(body);
  if (!sent) return;
  const std::vector<const locks::Place*> places = all((*sent)->places());
  SOMETIMES(lock_queue_passes_to_the_next_leader);
  first_ -= places.size();
  std::map<std::string_view, size_t> ranks;
  for (size_t rank = 0; rank < places.size(); ++rank)
    ranks.emplace(view_of(places[rank]->owner()), rank);

  Queue& queue = queues_[lock];
  queue.is_sent = false;
  for (const auto& waiter : queue.waiters)
    if (const auto rank = ranks.find(waiter->owner); rank != ranks.end())
      waiter->place = first_ + rank->second;
  std::ranges::stable_sort(queue.waiters, {}, [](const auto& waiter) { return waiter->place; });

  std::erase_if(queue.left, [&](const Left& left) { return ranks.contains(left.owner); });
  const Time until = schedule_erasure(lock), returns_by = host_.clock->now() + kReturnTimeout;
  for (const auto& [owner, rank] : ranks)
    if (!queue.owners.contains(std::string(owner)))
      queue.left.push_back({std::string(owner), first_ + rank, until,
                            places[rank]->returns() ? returns_by : Time()});
  host_.clock->call_at(returns_by, lifetime_.guard([this, lock] { freed(lock); }));
  freed(lock);
}

}  // namespace kahuna::node
