#include "kahuna/gateway/redis/cluster/waiters.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/protocol/packing.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kPollMin = Duration::millis(5), kPollMax = Duration::seconds(1);
// A waiter comes back within this time, with its pop or its next request.
constexpr Duration kReturnTimeout = Duration::millis(200);

}  // namespace

std::string Waiters::wait_request(Ticket ticket, collections::Type type, Duration wait) {
  return leave_request(ticket) + Packer()
                                     .number(static_cast<uint64_t>(type))
                                     .number(std::clamp(wait, kPollMin, kPollMax).millis())
                                     .bytes;
}

std::string Waiters::read_request(Ticket ticket, Duration wait, std::string_view seen,
                                  std::optional<std::string_view> group) {
  Packer rest;
  rest.text(seen);
  if (group) rest.text(*group);
  return wait_request(ticket, collections::Type::kStream, wait) + rest.bytes;
}

std::string Waiters::leave_request(Ticket ticket) {
  return Packer().number(ticket.since_ns).number(ticket.id).bytes;
}

Waiters::Waiter* Waiters::find(const std::string& key, Ticket ticket) {
  const auto queue = queues_.find(key);
  if (queue == queues_.end()) return nullptr;
  const auto found = queue->second.waiters.find(ticket);
  return found == queue->second.waiters.end() ? nullptr : &found->second;
}

void Waiters::serve(node::Call&& call) {
  const std::string& key = call.request.command.key;
  Unpacker in(call.request.command.value);
  const Ticket ticket{in.number(), in.number()};
  if (in.is_at_end()) {
    leave(key, ticket);
    return call.done({.answer = node::Answer::kNotSet});
  }
  Queue& queue = queues_[key];
  Waiter& waiter = queue.waiters.try_emplace(ticket, *cluster_.host.clock).first->second;
  waiter.type = static_cast<collections::Type>(in.number());
  queue.is_for_stream |= waiter.type == collections::Type::kStream;
  if (waiter.pop) std::exchange(waiter.pop, {})(false);
  if (waiter.respond) waiter.respond({.answer = node::Answer::kNotSet});
  waiter.respond = std::move(call.done);
  waiter.state = State::kWaits;
  const Duration wait = Duration::millis(
      static_cast<int64_t>(std::min(in.number(), static_cast<uint64_t>(kPollMax.millis()))));
  if (waiter.type == collections::Type::kStream) {
    Unpacker seen(in.text());
    waiter.seen = {seen.number(), seen.number()};
    if (!in.is_at_end()) waiter.group = in.text();
  }
  waiter.timer.start_after(
      wait, [this, key, ticket, &waiter] { answer(key, ticket, waiter, node::Answer::kNotSet); });
  read_size(key);
}

void Waiters::answer(const std::string& key, Ticket ticket, Waiter& waiter, node::Answer how,
                     std::string value) {
  waiter.timer.start_after(kReturnTimeout, [this, key, ticket] { leave(key, ticket); });
  // The client's node may be this one, and may call this class at once.
  if (waiter.respond)
    cluster_.host.scheduler->post(lifetime_.guard(
        [respond = std::exchange(waiter.respond, {}), how, value = std::move(value)]() mutable {
          respond({.answer = how, .value = std::move(value)});
        }));
}

void Waiters::leave(const std::string& key, Ticket ticket) {
  const auto queue = queues_.find(key);
  if (queue == queues_.end()) return;
  auto left = queue->second.waiters.extract(ticket);
  if (!left) return;
  Waiter& waiter = left.mapped();
  if (waiter.pop) waiter.pop(false);
  answer(key, ticket, waiter, node::Answer::kNotSet);
  const bool pops = waiter.type != collections::Type::kStream;
  if (pops) release_pops(queue->second);
  if (queue->second.waiters.empty() && !queue->second.is_reading)
    queues_.erase(queue);
  else if (waiter.state != State::kWaits && (pops || waiter.group))  // its turn may pass on
    read_size(key);
}

void Waiters::on_written(const std::string& key) {
  if (!queues_.contains(key)) return;
  // The replica is in the middle of a step.
  cluster_.host.scheduler->post(lifetime_.guard([this, key] { read_size(key); }));
}

void Waiters::read_size(const std::string& key) {
  const auto found = queues_.find(key);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  queue.has_changed = queue.is_reading;
  if (std::exchange(queue.is_reading, true)) return;
  cluster_.service.ask({.command = {.kind = partition::CommandKind::kGet, .key = key}},
                       lifetime_.guard([this, found](const node::Response& response) {
                         Queue& its = found->second;
                         its.is_reading = false;
                         if (its.waiters.empty()) {
                           queues_.erase(found);
                           return;
                         }
                         if (response.ok()) give_turns(found->first, response.value);
                         if (its.has_changed) read_size(found->first);
                       }));
}

void Waiters::give_turns(const std::string& key, std::string_view value) {
  const collections::Type type = collections::type_of(value);
  if (queues_.at(key).is_for_stream) give_stream_turns(key, collections::summary_of(value).version);
  if (type == collections::Type::kString || type == collections::Type::kStream) return;
  uint64_t elements = collections::size_of(value);
  for (auto& [ticket, waiter] : queues_.at(key).waiters) {
    if (waiter.type != type) continue;
    if (elements-- == 0) break;
    if (waiter.state != State::kWaits) continue;
    SOMETIMES(redis_waiter_gets_its_turn);
    waiter.state = State::kHasTurn;
    answer(key, ticket, waiter, node::Answer::kDone);
  }
}

void Waiters::give_stream_turns(const std::string& key, collections::StreamVersion version) {
  // Without the stream a consumer gets an error, and a plain reader waits on.
  const bool exists = version != collections::StreamVersion();
  std::map<std::string_view, uint64_t> turns;  // of each group
  std::vector<std::pair<Ticket, Waiter*>> behind;
  for (auto& [ticket, waiter] : queues_.at(key).waiters) {
    if (waiter.type != collections::Type::kStream || (!exists && !waiter.group)) continue;
    const uint64_t changes = exists && waiter.seen.tree == version.tree
                                 ? version.signals - waiter.seen.signals
                                 : UINT64_MAX;
    if (changes > 0) behind.emplace_back(ticket, &waiter);
    if (!waiter.group) continue;
    uint64_t& least = turns.try_emplace(*waiter.group, changes).first->second;
    least = std::min(least, changes);
  }
  for (const auto& [ticket, waiter] : behind) {
    if (waiter->group) {
      uint64_t& left = turns.at(*waiter->group);
      if (left == 0) continue;
      --left;
    }
    if (waiter->state != State::kWaits) continue;
    SOMETIMES(redis_stream_reader_gets_its_turn);
    waiter->state = State::kHasTurn;
    answer(key, ticket, *waiter, node::Answer::kDone,
           Packer().number(version.tree).number(version.signals).bytes);
  }
}

void Waiters::admit(const std::string& key, Ticket ticket, Callback<void(bool)> then) {
  const auto queue = queues_.find(key);
  if (queue == queues_.end() || queue->second.waiters.empty()) return then(true);
  Waiter* waiter = find(key, ticket);
  if (!waiter || waiter->state != State::kHasTurn || waiter->pop) return then(false);
  waiter->timer.cancel();
  waiter->pop = std::move(then);
  release_pops(queue->second);
}

void Waiters::release_pops(Queue& queue) {
  for (auto& [ticket, waiter] : queue.waiters) {
    if (waiter.state != State::kHasTurn || waiter.type == collections::Type::kStream) continue;
    if (!waiter.pop) break;
    waiter.state = State::kPops;
    std::exchange(waiter.pop, {})(true);
  }
}

void Waiters::on_popped(const std::string& key, Ticket ticket, bool has_element) {
  Waiter* waiter = find(key, ticket);
  if (!waiter) return;
  if (has_element) return leave(key, ticket);
  waiter->state = State::kWaits;
  answer(key, ticket, *waiter, node::Answer::kNotSet);
}

}  // namespace kahuna::gateway::redis
