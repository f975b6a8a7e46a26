#include "kahuna/node/loops/journal_hub.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {
// The journal gives up a fetch after a timeout, and has one for its maintenance and one for a scrub.
constexpr size_t kOpenFetchesMax = 4;
}  // namespace

JournalHub::JournalHub(Clock& clock, journal::Journal& journal, Layout pinning,
                       std::function<JournalReport&(size_t)> report_to)
    : journal_(journal),
      pinning_(pinning),
      report_to_(std::move(report_to)),
      lanes_(pinning.loops),
      retry_timer_(clock) {
  journal_.set_fetch(std::bind_front(&JournalHub::fetch, this));
}

void JournalHub::receive(size_t loop, std::vector<JournalRequest> requests) {
  Lane& lane = lanes_[loop];
  for (JournalRequest& request : requests) {
    if (const auto* fetched = std::get_if<FetchedEntries>(&request)) {
      on_fetched(lane, *fetched);
      continue;
    }
    if (const auto* release = std::get_if<JournalRelease>(&request)) {
      const Index index = releasable(lane, *release);
      journal_.release(release->group, index);
      if (index == release->index) continue;
    } else {
      if (lane.waiting.empty() && carry_out(loop, request)) continue;
      lane.first_waiting.reset();
    }
    lane.waiting.push_back(std::move(request));
    retry_later();
  }
}

bool JournalHub::carry_out(size_t loop, const JournalRequest& request) {
  if (const auto* release = std::get_if<JournalRelease>(&request)) {
    journal_.release(release->group, release->index);
    return true;
  }
  if (FAULT_POINT(journal_refuses_another_loop)) return false;
  const auto& append = std::get<JournalAppend>(request);
  const bool is_shared = unsynced_ > lanes_[loop].unsynced;
  Result<> queued = journal_.append(append.group, append.persist,
                                    [this, loop, is_shared] { on_synced(loop, is_shared); });
  if (queued) {
    ++lanes_[loop].unsynced;
    ++unsynced_;
    return true;
  }
  SOMETIMES(append_of_another_loop_waits);
  // A full queue drains by itself, and the loop has its own limit.
  if (queued.error().code != ErrorCode::kOverloaded)
    report_state(loop, {.refusal = std::move(queued.error()), .has_room = false});
  return false;
}

void JournalHub::on_synced(size_t loop, bool is_shared) {
  --lanes_[loop].unsynced;
  --unsynced_;
  JournalReport& report = report_to_(loop);
  ++report.synced;
  report.shared += is_shared ? 1 : 0;
  report.batch_began = journal_.statistics().batch_began;
}

Index JournalHub::releasable(Lane& lane, const JournalRelease& release) {
  if (lane.waiting.empty()) return release.index;
  SOMETIMES(release_overtakes_appends_of_another_loop);
  if (!lane.first_waiting) {
    auto& firsts = lane.first_waiting.emplace();
    for (const JournalRequest& request : lane.waiting) {
      const auto* append = std::get_if<JournalAppend>(&request);
      if (append == nullptr || append->persist.entries.empty()) continue;
      const Index index = append->persist.entries.front().index;
      Index& first = firsts.try_emplace(append->group, index).first->second;
      first = std::min(first, index);
    }
  }
  const auto first = lane.first_waiting->find(release.group);
  if (first == lane.first_waiting->end()) return release.index;
  return std::min(release.index, first->second.prev());
}

void JournalHub::report_state(size_t loop, JournalState state) {
  Lane& lane = lanes_[loop];
  const auto refusal = state.refusal.transform([](const Error& error) { return error.code; });
  if (refusal == lane.reported_refusal && state.has_room == lane.has_reported_room) return;
  lane.reported_refusal = refusal;
  lane.has_reported_room = state.has_room;
  report_to_(loop).state = std::move(state);
}

void JournalHub::retry_later() {
  if (!retry_timer_.is_pending()) retry_timer_.start_after(kRetry, [this] { retry(); });
}

void JournalHub::retry() {
  for (size_t loop = 1; loop < lanes_.size(); ++loop) {
    Lane& lane = lanes_[loop];
    while (!lane.waiting.empty() && carry_out(loop, lane.waiting.front())) {
      lane.waiting.pop_front();
      lane.first_waiting.reset();
    }
    if (lane.waiting.empty() && !lane.has_reported_room)
      report_state(loop, {.has_room = journal_.has_room()});
    if (!lane.waiting.empty() || !lane.has_reported_room) retry_later();
  }
}

void JournalHub::fetch(const std::vector<journal::LogRange>& ranges, size_t bytes_max,
                       Callback<void()> done) {
  std::map<size_t, std::vector<journal::LogRange>> by_loop;
  for (const journal::LogRange& range : ranges)
    if (const size_t loop = pinning_.loop_of(range.group); loop != 0)
      by_loop[loop].push_back(range);
  if (by_loop.empty()) return done();
  const uint64_t id = next_fetch_++;
  if (fetches_.size() == kOpenFetchesMax) fetches_.erase(fetches_.begin());
  fetches_[id] = {by_loop.size(), std::move(done)};
  const size_t share = (bytes_max + by_loop.size() - 1) / by_loop.size();
  for (auto& [loop, its] : by_loop) report_to_(loop).fetches.push_back({id, std::move(its), share});
}

void JournalHub::on_fetched(const Lane& lane, const FetchedEntries& fetched) {
  const auto open = fetches_.find(fetched.fetch);
  if (open == fetches_.end()) return;
  if (lane.waiting.empty())
    for (const auto& [group, entry] : fetched.entries) journal_.restate(group, entry);
  if (--open->second.loops == 0) fetches_.extract(open).mapped().done();
}

}  // namespace kahuna::node
