#include "kahuna/node/replica/memory_policy.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/partition/indexes/head_pool.h"
#include "kahuna/partition/state/growth.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kMemoryReviewInterval = Duration::millis(100),
                   kLogReviewInterval = Duration::millis(20);
constexpr Duration kPeerPressureLasts = Duration::millis(500);
constexpr size_t kPressures = 16, kStoredReplyBytes = 72;
// Writers could fill the remaining room in this time. From kSlowingPressure to kFullPressure then
// takes 1.72 times as long, and the first replies have become old meanwhile.
constexpr Duration kFillingTime = Duration::seconds(11);
constexpr Duration kPausedWriteInterval = Duration::millis(100);
// Between these parts of the node's limit, the cache of keys shrinks to its least size.
constexpr size_t kShrinkingPercent = 66, kShrunkPercent = 84;
constexpr size_t kPausingPercent = 50;  // below it, the log may take the memory of other parts
constexpr size_t kTightPercent = 75, kShortPercent = 80;

}  // namespace

void MemoryPolicy::note_pressed_peer(uint8_t pressure) {
  const Time now = host_.clock->now();
  if (pressure < peer_pressure_ && now < peer_pressure_until_) return;
  peer_pressure_ = pressure;
  peer_pressure_until_ = now + kPeerPressureLasts;
  review_soon();
}

bool MemoryPolicy::is_small(const raft::Message& append) {
  constexpr size_t kSmallAppendBytes = 1024;
  size_t bytes = 0;
  for (const raft::Entry& entry : append.entries) bytes += entry.payload.size();
  return bytes <= kSmallAppendBytes || append.group == kMetaPartition;
}

void MemoryPolicy::start_timer() {
  timer_.start_after(is_log_large_ || is_near_limit_ ? kLogReviewInterval : kMemoryReviewInterval,
                     [this] { review(); });
}

size_t MemoryPolicy::reply_bytes_max() const {
  return options_.reply_bytes > 0 ? options_.reply_bytes : options_.cache_bytes / 8 * 7;
}

void MemoryPolicy::review() {
  if (groups_.stopped()) return;
  size_t replies = 0, with_intents = 0, log = 0, led = 0, all = 0;
  for (const auto& group : groups_) {
    replies += group->state.reply_bytes();
    with_intents += group->state.operation_bytes() + group->ephemeral_reply_bytes();
    log += group->replica.log_bytes();
    led += group->leads() ? 1 : 0;
    ++all;
  }
  const size_t percent = options_.memory_percent ? options_.memory_percent() : 0;
  size_cache(with_intents, percent);
  is_near_limit_ = percent >= kPausingPercent / 2 && log > options_.flush_bytes / 2;

  pressure_ = static_cast<uint8_t>(
      std::min<size_t>(replies * kPressures / reply_bytes_max(), kFullPressure));
  if (host_.clock->now() >= peer_pressure_until_) peer_pressure_ = 0;
  const uint8_t highest = std::max(pressure_, peer_pressure_);
  if (highest >= kFreeingPressure || percent >= kShrunkPercent ||
      FAULT_POINT(memory_for_replies_seems_short))
    free_old_replies();

  is_log_large_ = percent >= kPausingPercent && saver_.awaits_flush() &&
                  log > options_.log_keep_total_bytes + options_.flush_bytes;
  const bool pauses =
      is_log_large_ && (percent >= kTightPercent ||
                        log > options_.log_keep_total_bytes + (2 * options_.flush_bytes));
  is_log_full_ = (pauses && percent >= kTightPercent) || FAULT_POINT(log_seems_to_fill_the_memory);
  Duration interval =
      std::max(write_interval(highest, led, all), pauses ? kPausedWriteInterval : Duration());
  if (FAULT_POINT(memory_seems_to_demand_slower_writes))
    interval = std::max(interval, Duration::millis(2));
  const WritesSlowed slowed{.interval = interval, .percent_of_work = pause_for_compactions()};
  if (std::exchange(slowed_, slowed) != slowed) groups_.publish(slowed);
  const bool is_short = percent >= kShortPercent || FAULT_POINT(memory_for_requests_seems_short);
  if (std::exchange(is_short_, is_short) != is_short) groups_.publish(MemoryShort{is_short});
  if (highest >= kFreeingPressure || is_log_large_ || is_log_full_ || is_short ||
      slowed != WritesSlowed())
    review_soon();
}

void MemoryPolicy::size_cache(size_t taken_bytes, size_t percent) {
  const size_t share = options_.cache_bytes, least = share / 8;
  const size_t spare = share - least - std::min(taken_bytes, share - least);
  const size_t above = std::clamp(percent, kShrinkingPercent, kShrunkPercent) - kShrinkingPercent;
  heads_.set_bytes_max(least + spare - (spare / (kShrunkPercent - kShrinkingPercent) * above));
}

void MemoryPolicy::free_old_replies() {
  for (const auto& group : groups_) {
    if (groups_.stopped()) return;
    if (!group->leads() || !group->leadership->proposals->has_timestamp ||
        !group->state.has_old_replies(groups_.log_time(*group)) ||
        proposer_.waits_for_readers(*group))
      continue;
    SOMETIMES(leader_frees_old_replies);
    partition::Command command{.kind = partition::kExpire,
                               .body = partition::freeing_old_replies()};
    // The next review repeats a refused one.
    (void)proposer_.propose_now(*group, command, groups_.next_own_token());
  }
}

// The leaders of the other partitions fill the rest of the room.
Duration MemoryPolicy::write_interval(uint8_t pressure, size_t led, size_t all) const {
  if (pressure < kSlowingPressure || led == 0) return {};
  SOMETIMES(replies_slow_writers);
  const size_t room = reply_bytes_max() / kPressures * (kPressures - pressure);
  return kFillingTime / static_cast<int64_t>((room / kStoredReplyBytes * led / all) + 1);
}

// In percent of a write's work. At half of the backlog, writes get a quarter of a loop's time.
uint32_t MemoryPolicy::pause_for_compactions() const {
  constexpr uint32_t kPercentAtHalf = 400, kBacklogMax = 95;
  if (!options_.store_backlog_percent) return 0;
  const uint32_t backlog = std::min(options_.store_backlog_percent->load(), kBacklogMax);
  if (backlog > 0) SOMETIMES(compactions_slow_writers);
  return kPercentAtHalf * backlog / (100 - backlog);
}

Result<> MemoryPolicy::refuse_if_it_adds(const Group& group,
                                         const partition::Command& command) const {
  if (group.id == kMetaPartition || !partition::adds_data(command)) return {};
  SOMETIMES(replies_fill_their_share);
  return fail(ErrorCode::kOverloaded,
              "node '" + options_.name +
                  "' has no room for the replies to further writes; write less, or raise its "
                  "--memory-mib");
}

}  // namespace kahuna::node
