#include "kahuna/node/handlers/lock_queues.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "kahuna/partition/state/kinds.h"
#include "runtime/level_refusal.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {

using partition::LockAttempt;

// A live client retries.
static Response connection_closed() {
  return {.error = {ErrorCode::kUnavailable, "the waiter's connection has closed"}};
}

static Response gave_up() {
  return {.error = {ErrorCode::kInvalid, "its owner has given up waiting for the lock"}};
}

LockQueues::LockQueues(Host& host, Service& service) : host_(host), service_(service) {
  const auto serve = [this](Call&& call) {
    if (partition::lock_wanted(call.request.command.body).wait_ms == 0)
      return try_once(std::move(call.request), std::move(call.done));
    add(std::move(call.request), std::move(call.responder), std::move(call.done));
  };
  const auto serve_withdrawal = [this](Call&& call) {
    withdraw(id_of(call.request.command.key, call.request.ephemeral), call.request.command);
    call.done({.answer = Answer::kDone});
  };
  const auto check = [this](const Request& request, PartitionId) -> std::optional<Response> {
    if (request.own) return std::nullopt;
    const partition::LockWanted wanted = partition::lock_wanted(request.command.body);
    if (wanted.is_attempt)
      return Response{.error = {ErrorCode::kInvalid, "only a leader tries again"}};
    if (wanted.limit == 0 || service_.view().level() >= kLockLimitLevel) return std::nullopt;
    return Response{.error =
                        level_refusal("a lock with a limit needs this version on all members")};
  };
  const auto waits = [this](const Request& request, PartitionId) {
    return !request.own &&
           (partition::lock_wanted(request.command.body).wait_ms > 0 ||
            (!queues_.empty() && waiting(id_of(request.command.key, request.ephemeral)) > 0));
  };
  Handlers& handlers = service.handlers();
  handlers.add(partition::kLock,
               {.ends_with_leader = true, .check = check, .accepts = waits, .serve = serve});
  handlers.add(kWithdrawRequest, {.permission = partition::Permission::kAdmin,
                                  .sender = Sender::kNode,
                                  .serve = serve_withdrawal});
  handlers.add(partition::kLockShow,
               {.before_read = [this](partition::Query& query, bool ephemeral) {
                 const auto asked = Body<locks::LockQuery>::read(query.body);
                 query.body = show(id_of(query.key, ephemeral), asked && (*asked)->names_waiters());
               }});
  handlers.add(partition::kUnlock, {.on_proposed = [this](const std::string& lock,
                                                          const std::string& body, bool ephemeral) {
                 on_unlock(id_of(lock, ephemeral), body);
               }});
  serve_handovers();
}

LockQueues::~LockQueues() {
  for (auto& [lock, queue] : queues_)
    for (auto& waiter : queue.waiters) host_.clock->cancel(waiter->timer);
}

LockQueues::Waiter* LockQueues::find(Queue& queue, uint64_t number) {
  for (auto& waiter : queue.waiters)
    if (waiter->number == number) return waiter.get();
  return nullptr;
}

std::unique_ptr<LockQueues::Waiter> LockQueues::remove(Queue& queue, size_t at) {
  std::unique_ptr<Waiter> waiter = std::move(queue.waiters[at]);
  queue.waiters.erase(queue.waiters.begin() + static_cast<ptrdiff_t>(at));
  if (--queue.owners[waiter->wanted.owner] == 0) queue.owners.erase(waiter->wanted.owner);
  host_.clock->cancel(waiter->timer);
  return waiter;
}

uint64_t LockQueues::place_for(Queue& queue, const std::string& owner) {
  const Time now = host_.clock->now();
  std::erase_if(queue.left, [now](const Left& left) { return left.until < now; });
  const auto kept = std::find_if(queue.left.begin(), queue.left.end(),
                                 [&](const Left& left) { return left.owner == owner; });
  if (kept == queue.left.end()) return next_++;
  SOMETIMES(waiter_keeps_its_place);
  const uint64_t place = kept->place;
  queue.left.erase(kept);
  return place;
}

void LockQueues::keep_place(const std::string& lock, Queue& queue, const Waiter& waiter,
                            Time returns_by) {
  queue.left.push_back({waiter.wanted.owner, waiter.place, schedule_erasure(lock), returns_by});
}

// Returns the end of a place that is kept from now on.
Time LockQueues::schedule_erasure(const std::string& lock) {
  const Time until = host_.clock->now() + kPlaceKept;
  host_.clock->call_at(until, lifetime_.guard([this, lock] { erase_if_unused(lock); }));
  return until;
}

// LKQ3. The only waiter keeps its place too.
void LockQueues::erase_if_unused(const std::string& lock) {
  const auto found = queues_.find(lock);
  if (found == queues_.end() || !found->second.waiters.empty()) return;
  const auto& left = found->second.left;
  if (left.empty() || left.back().until <= host_.clock->now()) queues_.erase(found);
}

std::vector<LockWait> LockQueues::first_waiters() const {
  std::vector<LockWait> all;
  for (const auto& [lock, queue] : queues_)
    if (const Waiter* first = queue.waiters.empty() ? nullptr : queue.waiters[0].get();
        first && first->has_waited)
      all.push_back(
          {first->request.command.key, first->wanted.owner, first->since, host_.clock->now()});
  return all;
}

// Of two copies of a request, the earlier one is withdrawn.
void LockQueues::withdraw(const std::string& lock, const partition::Command& command) {
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return;
  auto& waiters = found->second.waiters;
  const auto gone = std::ranges::find_if(waiters, [&](const auto& waiter) {
    const partition::Command& its = waiter->request.command;
    return !waiter->withdrawn && its.operation.client == command.operation.client &&
           its.operation.sequence == command.operation.sequence && its.body == command.body;
  });
  if (gone == waiters.end()) return;
  SOMETIMES(waiter_is_withdrawn);
  (*gone)->withdrawn = true;
  if (!(*gone)->under_way)
    answer(lock, found->second, static_cast<size_t>(gone - waiters.begin()), connection_closed());
}

std::string LockQueues::owner_ahead(const std::string& lock, const Waiter* waiter) const {
  if (const auto found = queues_.find(lock); found != queues_.end())
    for (const auto& other : found->second.waiters) {
      if (other.get() == waiter) break;
      if (!other->is_gone() && !other->given_up && !other->last) return other->wanted.owner;
    }
  return {};
}

void LockQueues::try_once(Request&& request, Done done) {
  const std::string ahead = owner_ahead(id_of(request.command.key, request.ephemeral), nullptr);
  request.command.body = partition::lock_attempt(request.command.body, LockAttempt::kOnly, ahead);
  request.own = request.forwarded = true;
  service_.ask(std::move(request), std::move(done));
}

void LockQueues::add(Request&& request, CountedPtr<Responder> responder, Done done) {
  const std::string lock = id_of(request.command.key, request.ephemeral);
  if (!responder->is_there()) return done(connection_closed());
  Queue& queue = queues_[lock];
  auto waiter = std::make_unique<Waiter>();
  waiter->wanted = partition::lock_wanted(request.command.body);
  waiter->number = next_++;
  waiter->place = place_for(queue, waiter->wanted.owner);
  waiter->since = host_.clock->now();
  waiter->has_waited = !queue.waiters.empty();
  const Time until = request.deadline.end_of_wait(
      host_.clock->now(),
      Duration::millis(static_cast<int64_t>(std::min(waiter->wanted.wait_ms, uint64_t{1} << 40))));
  waiter->request = std::move(request);
  waiter->responder = std::move(responder);
  waiter->done = std::move(done);
  waiter->timer =
      host_.clock->call_at(std::max(host_.clock->now(), until),
                           [this, lock, number = waiter->number] { on_time_over(lock, number); });
  const auto place = std::find_if(queue.waiters.begin(), queue.waiters.end(),
                                  [&](const auto& other) { return other->place > waiter->place; });
  Waiter& added = **queue.waiters.insert(place, std::move(waiter));
  ++queue.owners[added.wanted.owner];
  added.last = closed_;
  attempt(lock, queue, added);
}

void LockQueues::attempt(const std::string& lock, Queue& queue, Waiter& waiter) {
  const auto place = std::ranges::find_if(queue.waiters, [&](const auto& other) {
    return other.get() == &waiter || !other->under_way || !other->shares_with(waiter);
  });
  const bool leads_queue = place->get() == &waiter;
  const bool awaits_a_return = std::ranges::any_of(queue.left, [&](const Left& left) {
    return left.place < waiter.place && host_.clock->now() < left.returns_by;
  });
  const bool first = leads_queue && !awaits_a_return;
  const LockAttempt as = waiter.last ? LockAttempt::kOnly
                         : first     ? LockAttempt::kWaits
                                     : LockAttempt::kBehind;
  // During a hand-over the log refuses the request, so no waiter gets a place that the next leader lacks.
  if (as == LockAttempt::kBehind && queue.hand_over == 0) return look(lock, waiter);
  if (as == LockAttempt::kOnly) return propose(lock, queue, waiter, as, owner_ahead(lock, &waiter));
  const bool follows =
      as == LockAttempt::kWaits && waiter.wanted.limit != 0 && place != queue.waiters.begin();
  if (follows) SOMETIMES(permits_are_offered_together);
  propose(lock, queue, waiter, as, follows ? (*std::prev(place))->wanted.owner : "");
}

void LockQueues::look(const std::string& lock, const Waiter& waiter) {
  Request request;
  request.command.kind = partition::kLockShow;
  request.command.key = waiter.request.command.key;
  request.own = request.forwarded = true;
  request.ephemeral = waiter.request.ephemeral;
  service_.ask(std::move(request),
               lifetime_.guard([this, lock, number = waiter.number](Response&& shown) {
                 const auto found = queues_.find(lock);
                 Waiter* looking = found == queues_.end() ? nullptr : find(found->second, number);
                 if (!looking || looking->under_way) return;
                 if (!shown.ok()) return on_answer(lock, number, std::move(shown));
                 if (partition::needs_no_turn(shown.body, looking->wanted))
                   return propose(lock, found->second, *looking, LockAttempt::kBehind);
                 looking->has_waited = true;
               }));
}

void LockQueues::propose(const std::string& lock, Queue& queue, Waiter& waiter, LockAttempt as,
                         std::string_view behind) {
  waiter.under_way = true;
  waiter.seen = queue.freed;
  Request request = waiter.request;
  request.own = request.forwarded = true;
  request.deadline = {};  // the node's default
  request.command.body = partition::lock_attempt(waiter.request.command.body, as, behind);
  service_.ask(
      std::move(request), lifetime_.guard([this, lock, number = waiter.number,
                                           hand_over = queue.hand_over](Response&& response) {
        if (const auto found = queues_.find(lock);
            found != queues_.end() && found->second.hand_over == hand_over && response.ok())
          found->second.hand_over = 0;
        on_answer(lock, number, std::move(response));
      }));
}

void LockQueues::on_answer(const std::string& lock, uint64_t number, Response&& response) {
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  Waiter* waiter = find(queue, number);
  if (!waiter) return;
  waiter->under_way = false;
  if (response.ok() && response.answer == Answer::kWaits) {
    if (waiter->given_up)
      response = gave_up();
    else if (waiter->is_gone())
      response = connection_closed();
  }
  if (response.ok() && response.answer == Answer::kWaits) {
    waiter->has_waited = true;
    const bool missed = waiter->seen != queue.freed || response.body == partition::kPermitIsFree;
    if (waiter->last || missed) return attempt(lock, queue, *waiter);
    SOMETIMES(request_waits_for_a_lock);
    return;
  }
  const auto at = std::find_if(queue.waiters.begin(), queue.waiters.end(),
                               [&](const auto& other) { return other.get() == waiter; });
  answer(lock, queue, static_cast<size_t>(at - queue.waiters.begin()), std::move(response));
}

void LockQueues::answer(const std::string& lock, Queue& queue, size_t at, Response&& response) {
  const std::unique_ptr<Waiter> waiter = remove(queue, at);
  // A hold that was granted long ago may be over.
  const bool granted = response.ok() && response.answer == Answer::kDone && !response.replayed;
  const Time now = host_.clock->now();
  if (LockWaits& waits = service_.activity().waits;
      waiter->has_waited && waits.would_keep(now, now - waiter->since))
    waits.add({waiter->request.command.key, waiter->wanted.owner, waiter->since, now,
               granted ? LockWait::End::kGranted : LockWait::End::kGaveUp});
  // A client retries at once if its operation was too old, or has met a hand-over. The waiters behind it wait for that.
  const bool returns =
      (response.error.code == ErrorCode::kTooOld || (queue.hand_over != 0 && !response.ok())) &&
      !waiter->is_gone() && !waiter->given_up;
  const Time next_offer = host_.clock->now() + (returns ? kReturn : Duration());
  if (!granted) keep_place(lock, queue, *waiter, next_offer);
  // LKQ6. A waiter that leaves may have been next, and a new holder may have been released already.
  const bool has_held_back = waiter->seen != queue.freed && !queue.waiters.empty() &&
                             !waiter->shares_with(*queue.waiters.front());
  size_t room = !granted || has_held_back ? 1 : 0;
  if (granted && waiter->wanted.shared)
    room = waiter->wanted.limit == 0 ? SIZE_MAX
                                     : std::max<size_t>(room, partition::room_after(response.body));
  // This needs a turn of its own, because an offer may be in progress.
  if (returns || (room > 0 && !queue.waiters.empty()))
    host_.clock->call_at(next_offer, lifetime_.guard([this, lock, room] { offer(lock, room); }));
  erase_if_unused(lock);
  waiter->done(std::move(response));
}

void LockQueues::offer(const std::string& lock, size_t count) {
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  ++queue.freed;  // the attempts that are under way may have come too early
  for (size_t at = 0; at < queue.waiters.size();) {
    const Waiter& waiter = *queue.waiters[at];
    if (waiter.under_way || !waiter.is_gone()) {
      ++at;
      continue;
    }
    SOMETIMES(waiter_has_gone);
    const std::unique_ptr<Waiter> gone = remove(queue, at);
    keep_place(lock, queue, *gone, {});
    gone->done(connection_closed());
  }
  // A request may end at once, which changes the queue.
  std::vector<uint64_t> next;
  for (const auto& waiter : queue.waiters) {
    if (next.size() == count || (!next.empty() && !waiter->shares_with(*queue.waiters.front())))
      break;
    next.push_back(waiter->number);
  }
  if (queue.waiters.empty()) return erase_if_unused(lock);
  for (const uint64_t number : next) {
    const auto again = queues_.find(lock);
    if (again == queues_.end()) return;
    Waiter* waiter = find(again->second, number);
    if (waiter && !waiter->under_way) attempt(lock, again->second, *waiter);
  }
}

void LockQueues::on_unlock(const std::string& lock, const std::string& body) {
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return;
  const std::string owner = partition::unlocking_owner(body);
  std::erase_if(found->second.left, [&](const Left& left) { return left.owner == owner; });
  std::vector<uint64_t> idle;
  for (const auto& waiter : found->second.waiters) {
    if (owner.empty() || waiter->wanted.owner != owner) continue;
    waiter->given_up = true;
    if (!waiter->under_way) idle.push_back(waiter->number);
  }
  for (const uint64_t number : idle) {
    SOMETIMES(waiter_gives_up);
    on_answer(lock, number, gave_up());
  }
  freed(lock);
}

void LockQueues::freed(const std::string& lock) {
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return;
  const auto& waiters = found->second.waiters;
  const auto idle = std::ranges::find_if_not(waiters, &Waiter::under_way);
  offer(lock, static_cast<size_t>(idle - waiters.begin()) + 1);  // LKQ6
}

void LockQueues::on_time_over(const std::string& lock, uint64_t number) {
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return;
  Waiter* waiter = find(found->second, number);
  if (!waiter) return;
  waiter->timer = 0;
  waiter->last = true;
  if (!waiter->under_way) attempt(lock, found->second, *waiter);
}

// Waiters with a proposal in flight learn it from their responses.
void LockQueues::refuse_idle(const std::string& lock, Queue& queue, const Error& error) {
  std::vector<std::unique_ptr<Waiter>> refused;
  for (size_t at = 0; at < queue.waiters.size();) {
    queue.waiters[at]->last = true;
    if (queue.waiters[at]->under_way)
      ++at;
    else
      refused.push_back(remove(queue, at));
  }
  if (queue.waiters.empty()) queues_.erase(lock);
  for (auto& waiter : refused) waiter->done(Response{.error = error});
}

PartitionId LockQueues::partition_of(std::string_view lock) const {
  const bool ephemeral = lock.starts_with(kEphemeralMark);
  return service_.view().partition_of(lock.substr(ephemeral ? 1 : 0), ephemeral);
}

void LockQueues::leader_changed() {
  std::vector<std::string> lost;
  for (const auto& [lock, queue] : queues_)
    if (!service_.view().leads(partition_of(lock))) lost.push_back(lock);
  for (const std::string& lock : lost) {
    SOMETIMES(waiters_for_a_lock_lose_their_leader);
    if (const auto found = queues_.find(lock); found != queues_.end())
      refuse_idle(lock, found->second,
                  {ErrorCode::kNotLeader, "the lock's partition has another leader now"});
  }
}

void LockQueues::close() {
  leader_changed();  // a node that stops has just handed its partitions over
  closed_ = true;
  for (auto& [lock, queue] : queues_)
    for (auto& waiter : queue.waiters) waiter->last = true;
  while (true) {
    const auto idle = std::find_if(queues_.begin(), queues_.end(), [](const auto& each) {
      return std::any_of(each.second.waiters.begin(), each.second.waiters.end(),
                         [](const auto& waiter) { return !waiter->under_way; });
    });
    if (idle == queues_.end()) return;
    refuse_idle(std::string(idle->first), idle->second,
                {ErrorCode::kClosed, "this node is about to stop; try another"});
  }
}

uint32_t LockQueues::waiting(std::string_view lock) const {
  const auto found = queues_.find(lock);
  return found == queues_.end() ? 0 : static_cast<uint32_t>(found->second.owners.size());
}

std::string LockQueues::show(std::string_view lock, bool names_waiters) const {
  constexpr size_t kNamedBytesMax = size_t{1} << 20;
  const auto found = queues_.find(lock);
  if (found == queues_.end()) return {};
  return make_body([&](auto& builder) {
    if (!names_waiters) return locks::CreateHeld(builder, 0, waiting(lock));
    std::set<std::string_view> owners;  // LKQ5
    std::vector<flatbuffers::Offset<locks::Waiter>> named;
    for (const auto& waiter : found->second.waiters)
      if (const partition::LockWanted& its = waiter->wanted;
          builder.GetSize() < kNamedBytesMax && owners.insert(its.owner).second)
        named.push_back(locks::CreateWaiter(builder, bytes_in(builder, its.about), its.shared));
    return locks::CreateHeld(builder, 0, waiting(lock), builder.CreateVector(named));
  });
}

}  // namespace kahuna::node
