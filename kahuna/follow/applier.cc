#include "kahuna/follow/applier.h"

#include <algorithm>
#include <ranges>

#include "kahuna/importer/rdb_keys.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::follow {
namespace {

constexpr Duration kLimitPoll = Duration::millis(20);

bool is_fault_of_commands(const Error& error) {
  return error.code == ErrorCode::kTooLarge || error.code == ErrorCode::kInvalid ||
         error.reason == Reason::kNeverFits;
}

}  // namespace

Result<> Applier::clear() {
  RETURN_IF_ERROR(target_.remove_held_keys(state_, -1, keys_));
  ASSIGN_OR_RETURN(state_, target_.move_to(state_, {.phase = Phase::kLoading}));
  keys_ = 0;
  return {};
}

Result<> Applier::load(rdb::Source snapshot, importer::Scratch& scratch) {
  importer::PageStore pages(target_.client().draw(), &scratch);
  importer::WriteOptions writes = options_.writes;
  writes.from_redis = true;
  writes.import_epoch = state_.epoch;
  // Below level 13 only this check stops a replaced importer.
  writes.before_write = [this] { return check_owner(); };
  importer::KeyWriter writer(target_.client(), std::move(writes));
  const auto on_key = [&](importer::StoredKey key) {
    keys_ = writer.done();
    return writer.add(target_.suspend(), std::move(key), pages);
  };
  const auto on_left_out = [&](const rdb::Record& record, std::string_view reason) {
    const std::string text = importer::describe(record) + ": " + std::string(reason);
    options_.on_left_out(text);
    if (record.kind == rdb::Record::Kind::kKey) snapshot_losses_.add_loss(text);
  };
  RETURN_IF_ERROR(importer::read_rdb_keys(std::move(snapshot), {.clock = target_.clock(),
                                                                .pages = pages,
                                                                .on_key = on_key,
                                                                .on_left_out = on_left_out,
                                                                .holds_keys = true}));
  RETURN_IF_ERROR(writer.flush(target_.suspend()));
  keys_ = writer.done();
  return {};
}

Result<> Applier::begin_stream(const Position& position) {
  State next = std::exchange(snapshot_losses_, {});
  next.phase = Phase::kStreaming;
  next.position = position;
  ASSIGN_OR_RETURN(state_, target_.move_to(state_, next));
  return {};
}

Result<> Applier::check_owner() {
  ASSIGN_OR_RETURN(State state, target_.read());
  RETURN_IF_ERROR(take_state(std::move(state), state_.position));
  return {};
}

Result<bool> Applier::take_state(State state, const Position& next) {
  const uint64_t offset = state.position.offset;
  if (state.owner != state_.owner || state.phase != state_.phase) return superseded();
  // An attempt that has timed out may commit after the batch was cut differently.
  if (offset != next.offset && offset != state_.position.offset)
    return fail(ErrorCode::kUnavailable, "an earlier request of the import has arrived late");
  state.position.replication_id = state_.position.replication_id;
  state_ = std::move(state);
  return offset == next.offset;
}

size_t Applier::steps_of_batch(const std::deque<Step>& steps) const {
  size_t count = 0, commands = 0, bytes = 0;
  for (const Step& step : steps) {
    commands += step.count;
    bytes += step.commands.size();
    const bool fits = count < steps_max_ && commands <= options_.batch_commands &&
                      bytes <= options_.batch_bytes && step.flushed.empty();
    if ((count > 0 && !fits) || (is_limited() && step.end > state_.limit)) break;
    ++count;
  }
  return count;
}

bool Applier::is_batch_full(const std::deque<Step>& steps) const {
  return steps_of_batch(steps) < steps.size();
}

Result<> Applier::apply(std::deque<Step>& steps) {
  // Only the cluster knows whether a limit holds. A flush has effects ahead of its commit.
  if (steps_of_batch(steps) == 0) target_.sleep(kLimitPoll);
  if (steps_of_batch(steps) == 0 || !steps.front().flushed.empty()) RETURN_IF_ERROR(check_owner());
  const size_t count = steps_of_batch(steps);
  if (count == 0) return {};
  for (const int database : steps.front().flushed)
    RETURN_IF_ERROR(target_.remove_held_keys(state_, database, keys_));
  steps.front().flushed.clear();
  ASSIGN_OR_RETURN(const bool has_committed, commit(steps, count));
  if (!has_committed) return {};
  for (size_t left = count; left > 0; --left, steps.pop_front()) {
    commands_ += steps.front().count;
    std::ranges::for_each(steps.front().notes, options_.on_left_out);
  }
  steps_max_ = std::min(2 * steps_max_, options_.batch_commands);
  return {};
}

Result<bool> Applier::commit(std::deque<Step>& steps, size_t count) {
  State next{.phase = state_.phase, .position = state_.position};
  std::string commands;
  std::vector<std::string> losses;
  for (const Step& step : steps | std::views::take(count)) {
    commands += step.commands;
    losses.insert(losses.end(), step.losses.begin(), step.losses.end());
    next.position.offset = step.end;
    next.position.database = step.database;
    if (step.is_write) next.position.last_write = step.end;
  }
  for (const std::string& loss : losses) next.add_loss(loss);
  Result<Response> response = target_.advance(state_, next, commands);
  if (!response && !commands.empty() && is_fault_of_commands(response.error())) {
    SOMETIMES(followed_batch_is_refused);
    steps_max_ = std::max<size_t>(count / 2, 1);
    if (count == 1) steps.front().give_up(response.error().text);
    return false;
  }
  RETURN_IF_ERROR(response);
  const size_t known = state_.losses.size();
  ASSIGN_OR_RETURN(const bool has_committed, take_state(std::move(response->state), next.position));
  losses.insert(losses.end(), response->losses.begin(), response->losses.end());
  // If the response of the commit was lost, only the state names its first losses.
  if (!response->is_done)
    losses.assign(state_.losses.begin() + static_cast<ptrdiff_t>(known), state_.losses.end());
  for (const std::string& loss : losses) options_.on_left_out(loss);
  return has_committed;
}

}  // namespace kahuna::follow
