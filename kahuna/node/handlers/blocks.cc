#include "kahuna/node/handlers/blocks.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/state/kinds.h"
#include "runtime/levels.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/sequences_generated.h"

namespace kahuna::node {

namespace {

constexpr partition::CommandKind kSequenceAlter =
    partition::kind_of(partition::RequestKind::SequenceAlter);

// None: it is an alteration, or malformed.
std::optional<partition::NextRequest> next_in(const Request& request) {
  return request.kind() == kSequenceAlter ? std::nullopt
                                          : partition::read_next(request.command.body);
}

// Such an alteration must find the revision that its sender has read.
bool has_condition(const Request& request) {
  if (request.kind() != kSequenceAlter) return false;
  const auto alter = Body<sequences::Alter>::read(request.command.body);
  return alter && (*alter)->if_revision();
}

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
  const auto is_of_client = [](const Request& request, PartitionId) { return !request.own; };
  const auto serve = [this](Call&& call) {
    this->serve(std::move(call.request), std::move(call.done));
  };
  const auto show = [this](Call&& call) {
    this->show(std::move(call.request), std::move(call.done));
  };
  service.handlers().add(partition::kSequenceNext, {.accepts = is_of_client, .serve = serve});
  service.handlers().add(kSequenceAlter, {.accepts = is_of_client, .serve = serve});
  service.handlers().add(partition::kSequenceGet, {.accepts = is_of_client, .serve = show});
}

Blocks::Block& Blocks::block_of(const std::string& name) {
  if (blocks_.size() >= kSequencesMax && !blocks_.contains(name))
    std::erase_if(blocks_, [](const auto& each) { return !each.second.reserving; });
  return blocks_[name];
}

void Blocks::show(Request&& request, Done done) {
  request.own = request.forwarded = true;
  std::string name = request.command.key;
  service_.ask(
      std::move(request), lifetime_.guard([this, name = std::move(name),
                                           done = std::move(done)](Response&& record) mutable {
        const auto block = blocks_.find(name);
        const auto state = partition::read_sequence(record.value);
        if (state && block != blocks_.end() && block->second.left > 0 &&
            block->second.revision == record.revision && block->second.version >= record.version)
          record.value = partition::write_sequence(*state, block->second.next);
        done(std::move(record));
      }));
}

void Blocks::serve(Request&& request, Done done) {
  const auto wanted = next_in(request);
  const bool fits_a_block = wanted && wanted->idempotency.empty() && wanted->count <= kSizeMax;
  Waiting waiting{std::move(request), fits_a_block ? wanted->count : 0, std::move(done)};
  const std::string& name = waiting.request.command.key;
  if ((waiting.count == 0 && !blocks_.contains(name)) || has_condition(waiting.request))
    return reserve_for(std::move(waiting));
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
  if (!state || state->gapless || state->is_unconfirmed || is_short(*state)) waiting.count = 0;
  if (const auto wanted = next_in(waiting.request); wanted && wanted->unless_gapless && state &&
                                                    state->gapless && !state->is_unconfirmed &&
                                                    service_.view().level() >= kTakenNumbersLevel)
    return waiting.done({.answer = Answer::kNotSet, .body = std::string(partition::kGaplessBody)});
  const std::string name = waiting.request.command.key;
  if (waiting.count == 0 && !blocks_.contains(name)) return reserve_for(std::move(waiting));
  Block& block = block_of(name);
  const bool changed = record.version > block.version || record.revision > block.revision;
  if (changed) {
    if (block.left > 0) SOMETIMES(block_of_a_sequence_given_up);
    block.left = 0;
    block.reserved = Time();  // it was not used up
  }
  if (block.left == 0 && state) block.increment = state->increment;
  dispatch(name, block, std::move(waiting));
}

void Blocks::dispatch(const std::string& name, Block& block, Waiting&& waiting) {
  // Earlier requests are served first.
  if (block.reserving) return block.waiting.push_back(std::move(waiting));
  if (waiting.count > 0 && give(block, waiting)) return;
  hand_back(name, block);
  if (waiting.count == 0 || is_changing(name)) return reserve_for(std::move(waiting));
  const uint64_t count = waiting.count;
  block.waiting.push_back(std::move(waiting));
  reserve(name, block, count);
}

std::optional<partition::Command> Blocks::end_block(const std::string& name, Block& block) {
  if (std::exchange(block.left, 0) == 0 || service_.view().level() < kTakenNumbersLevel)
    return std::nullopt;
  SOMETIMES(block_of_a_sequence_handed_back);
  block.reserved = Time();
  return partition::Command{.kind = kSequenceAlter,
                            .operation = ids_.next(service_.view().watermark()),
                            .key = name,
                            .body = make_body([&](auto& builder) {
                              return sequences::CreateAlter(builder, {}, {}, {}, {}, {}, block.next,
                                                            {}, block.revision.value(),
                                                            block.version.value());
                            })};
}

void Blocks::hand_back(const std::string& name, Block& block) {
  std::optional<partition::Command> command = end_block(name, block);
  if (!command) return;
  Request request{.command = *std::move(command)};
  request.own = true;
  service_.ask(std::move(request), [](Response&&) {});
}

bool Blocks::is_changing(const std::string& name) const {
  if (changing_until_.empty()) return false;
  const auto found = changing_until_.find(service_.view().partition_of(name));
  return found != changing_until_.end() && host_.clock->now() < found->second;
}

std::vector<partition::Command> Blocks::end_blocks_in(PartitionId partition) {
  constexpr Duration kChangeMax = Duration::seconds(2);
  const Time now = host_.clock->now();
  std::erase_if(changing_until_, [now](const auto& each) { return each.second <= now; });
  changing_until_[partition] = now + kChangeMax;
  std::vector<partition::Command> commands;
  for (auto& [name, block] : blocks_)
    if (block.left > 0 && service_.view().partition_of(name) == partition)
      if (auto command = end_block(name, block)) commands.push_back(*std::move(command));
  return commands;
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
  // The sequence is near its end, or the count does not fit: its partition decides.
  if (values->count < waiting.front().count) waiting.front().count = 0;
  // A response may bring the next request, which may replace other blocks.
  for (Waiting& each : waiting) dispatch(name, block_of(name), std::move(each));
  if (is_changing(name)) hand_back(name, block_of(name));
}

}  // namespace kahuna::node
