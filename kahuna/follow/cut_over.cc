#include "kahuna/follow/cut_over.h"

#include <algorithm>
#include <charconv>
#include <deque>

namespace kahuna::follow {
namespace {

constexpr Duration kCutOverPoll = Duration::millis(50);
constexpr int64_t kFirstReleaseMs = 2000, kReleaseGrowth = 4, kOrderedReleaseMsMax = 86'400'000;

Result<Position> position_of_source(Suspend s, SourceLink& source) {
  ASSIGN_OR_RETURN(auto fields, source.info(s, "replication"));
  Position position{.replication_id = fields["master_replid"]};
  const std::string& offset = fields["master_repl_offset"];
  if (fields["role"] != "master")
    return fail(ErrorCode::kInvalid,
                "the source is no master, and may lack its last writes; name its master");
  if (std::from_chars(offset.data(), offset.data() + offset.size(), position.offset).ec !=
      std::errc())
    return fail(ErrorCode::kInvalid, "the source's INFO shows no offset of its replication");
  return position;
}

Result<> check_losses(const State& state, const CutOverOptions& options) {
  if (state.loss_count == 0 || options.accepts_losses) return {};
  std::string text = std::to_string(state.loss_count) +
                     " keys or commands have not arrived, or are left over. Remove their causes "
                     "and follow again with "
                     "--resync, or add --accept-losses. The first ones:";
  for (const std::string& loss : state.losses) text += "\n  " + loss;
  return fail(ErrorCode::kInvalid, text);
}

// The offsets of the source at the last times, the oldest first.
using Samples = std::deque<std::pair<Time, uint64_t>>;

// Empty: CUT1 holds.
std::string cause_of(const State& state, const Position& source, Samples& samples, Duration quiet) {
  if (state.phase != Phase::kStreaming) return "the import has not loaded its snapshot";
  if (state.position.replication_id != source.replication_id)
    return "the import follows another source, or an earlier run of this one";
  // A write at or behind the first sample's offset ends the quiet time.
  while (samples.size() > 1 && samples.front().second < state.position.last_write)
    samples.pop_front();
  const auto& [first_time, first_offset] = samples.front();
  if (first_offset < state.position.last_write) return "clients still write to the source";
  const auto applied =
      std::ranges::upper_bound(samples, state.position.offset, {}, &Samples::value_type::second);
  if (applied != samples.end() && samples.back().first - applied->first > quiet / 4)
    return "the import lags behind the source; check that 'kahuna import --follow' runs, and what "
           "it prints";
  const bool is_quiet = applied != samples.begin() && applied[-1].first - first_time >= quiet;
  return is_quiet ? "" : "clients still write to the source";
}

}  // namespace

Result<> begin_cut_over(Target& target, SourceLink& source, const CutOverOptions& options) {
  const Time began = target.clock().now();
  Samples samples;
  for (std::string reported;; target.sleep(kCutOverPoll)) {
    ASSIGN_OR_RETURN(const Position position, position_of_source(target.suspend(), source));
    samples.emplace_back(target.clock().now(), position.offset);
    ASSIGN_OR_RETURN(const State state, target.read());
    if (state.phase == Phase::kReleasing || state.phase == Phase::kDone) return {};
    RETURN_IF_ERROR(check_losses(state, options));
    const std::string cause = cause_of(state, position, samples, options.quiet);
    if (cause.empty()) {
      RETURN_IF_ERROR(target.call({.verb = Verb::kCutOver, .expected = state}));
      continue;
    }
    const Duration waited = target.clock().now() - began;
    if (waited >= options.wait + options.quiet) return fail(ErrorCode::kTimeout, cause);
    if (waited > options.quiet * 2 && std::exchange(reported, cause) != cause)
      options.on_wait(cause);
  }
}

// A new owner stops the importer, whose writes would otherwise change the expected state.
Result<> force_cut_over(Target& target) {
  for (;;) {
    ASSIGN_OR_RETURN(const State state, target.read());
    if (state.phase == Phase::kReleasing || state.phase == Phase::kDone) return {};
    const State next{.owner = target.new_owner(), .source = state.source};
    ASSIGN_OR_RETURN(const Response adopted, target.call({Verb::kAdopt, state, next}));
    RETURN_IF_ERROR(target.call({.verb = Verb::kCutOver, .expected = adopted.state}));
  }
}

Result<> release_keys(Target& target, const std::function<void()>& on_usable, uint64_t& keys) {
  const auto release = [&]() -> Result<> {
    RETURN_IF_ERROR(target.release_held_keys(kFirstReleaseMs, keys));
    on_usable();
    for (int64_t ms = kFirstReleaseMs * kReleaseGrowth; ms < kOrderedReleaseMsMax;
         ms *= kReleaseGrowth)
      RETURN_IF_ERROR(target.release_held_keys(ms, keys));
    return target.release_held_keys(std::nullopt, keys);
  };
  // Another cut-over may have finished meanwhile.
  if (Result<> released = release(); !released && !is_superseded(released.error())) return released;
  RETURN_IF_ERROR(target.call({.verb = Verb::kFinish}));
  return {};
}

}  // namespace kahuna::follow
