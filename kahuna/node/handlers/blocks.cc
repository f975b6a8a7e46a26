#include "kahuna/node/handlers/blocks.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {

namespace {

// True: so few values remain that a block would take a large part of them.
bool is_short(const partition::SequenceState& state) {
  const __int128 way = state.increment > 0 ? static_cast<__int128>(state.max) - state.next
                                           : static_cast<__int128>(state.next) - state.min;
  const __int128 step =
      state.increment > 0 ? state.increment : -static_cast<__int128>(state.increment);
  return way / step < static_cast<__int128>(Blocks::kSizeMax) * 10;
}

}  // namespace

Blocks::Blocks(Host& host, Service& service)
    : host_(host), service_(service), ids_(host, "blocks") {
  service.handlers().add(
      partition::kSequenceNext,
      {.accepts = [](const Request& request, PartitionId) { return !request.own; },
       .serve = [this](Call&& call) { next(std::move(call.request), std::move(call.done)); }});
}

Blocks::Block& Blocks::block_of(const std::string& name) {
  if (blocks_.size() >= kSequencesMax && !blocks_.contains(name))
    std::erase_if(blocks_, [](const auto& each) { return !each.second.reserving; });
  return blocks_[name];
}

void Blocks::next(Request&& request, Done done) {
  const auto wanted = partition::read_next(request.command.body);
  Waiting waiting{std::move(request), wanted ? wanted->count : 0, std::move(done)};
  if (!wanted || !wanted->idempotency.empty() || wanted->count == 0 || wanted->count > kSizeMax)
    return reserve_for(std::move(waiting));
  const std::string& name = waiting.request.command.key;
  Request record;
  record.command.kind = partition::kSequenceGet;
  record.command.key = name;
  record.own = record.forwarded = true;
  service_.ask(std::move(record),
               lifetime_.guard([this, waiting = std::move(waiting)](Response&& found) mutable {
                 confirmed(std::move(waiting), found);
               }));
}

void Blocks::confirmed(Waiting&& waiting, const Response& record) {
  if (!record.ok()) return waiting.done(Response{.error = record.error});
  // The partition must remember "not found" too: a copy of the request may arrive after the sequence is
  // created.
  if (record.answer != Answer::kFound) return reserve_for(std::move(waiting));
  const auto state = partition::read_sequence(record.value);
  if (!state || state->gapless || state->is_unconfirmed || is_short(*state))
    return reserve_for(std::move(waiting));
  const std::string name = waiting.request.command.key;
  Block& block = block_of(name);
  const bool changed = record.version > block.version || record.revision > block.revision;
  if (changed) {
    if (block.left > 0) SOMETIMES(block_of_a_sequence_given_up);
    block.left = 0;
    block.reserved = Time();  // it was not used up
  }
  // Earlier requests are served first.
  if (block.waiting.empty() && give(block, waiting)) return;
  const uint64_t count = waiting.count;
  block.increment = state->increment;
  block.waiting.push_back(std::move(waiting));
  if (!block.reserving) reserve(name, block, count);
}

bool Blocks::give(Block& block, Waiting& waiting) {
  if (block.left < waiting.count) return false;
  const auto steps = static_cast<__int128>(waiting.count - 1);
  const partition::SequenceValues values{
      block.next, static_cast<int64_t>(block.next + steps * block.increment), waiting.count};
  block.left -= waiting.count;
  if (block.left > 0) block.next = values.last + block.increment;
  waiting.done(Response{
      .answer = Answer::kDone, .version = block.version, .body = partition::write_values(values)});
  return true;
}

void Blocks::reserve_for(Waiting&& waiting) {
  waiting.request.own = waiting.request.forwarded = true;
  service_.ask(std::move(waiting.request), std::move(waiting.done));
}

void Blocks::reserve(const std::string& name, Block& block, uint64_t count) {
  block.reserving = true;
  const Time now = host_.clock->now();
  if (block.reserved != Time() && now - block.reserved < kShort)
    block.size = std::min(block.size * 4, kSizeMax);
  else
    block.size = kSizeMin;
  block.reserved = now;
  Request request;
  request.command.kind = partition::kSequenceNext;
  request.command.key = name;
  request.command.operation = ids_.next(service_.view().watermark());
  request.command.body =
      partition::write_next({.count = std::max(block.size, count), .as_many = true});
  request.own = request.forwarded = true;
  service_.ask(std::move(request), lifetime_.guard([this, name](Response&& response) {
    reserved(name, std::move(response));
  }));
}

void Blocks::reserved(const std::string& name, Response&& response) {
  Block& block = blocks_.at(name);
  block.reserving = false;
  std::deque<Waiting> waiting;
  waiting.swap(block.waiting);
  const auto values = partition::read_values(response.body);
  if (!response.ok() || response.answer != Answer::kDone || !values) {
    // A stored reply belongs to the reservation's id. Each request needs one under its own.
    const bool is_stored = response.ok() || response.replayed;
    for (Waiting& each : waiting)
      is_stored ? reserve_for(std::move(each)) : each.done(Response(response));
    return;
  }
  SOMETIMES(block_of_a_sequence_reserved);
  block.version = response.version;
  block.revision = response.revision;
  block.next = values->first;
  block.left = values->count;
  if (values->count > 1)
    block.increment = static_cast<int64_t>((static_cast<__int128>(values->last) - values->first) /
                                           (values->count - 1));
  while (!waiting.empty()) {
    // A response may bring the next request, which is served later.
    Waiting first = std::move(waiting.front());
    waiting.pop_front();
    if (give(block, first)) continue;
    // The sequence is near its end, or the count does not fit: its partition decides.
    if (values->count < first.count || waiting.empty()) {
      reserve_for(std::move(first));
      continue;
    }
    waiting.push_front(std::move(first));
    break;
  }
  if (waiting.empty()) return;
  block.waiting.insert(block.waiting.begin(), std::make_move_iterator(waiting.begin()),
                       std::make_move_iterator(waiting.end()));
  if (!block.reserving) reserve(name, block, block.waiting.front().count);
}

}  // namespace kahuna::node
