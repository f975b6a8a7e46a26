#include "kahuna/gateway/etcd/hub.h"

#include <algorithm>

#include "kahuna/gateway/etcd/context.h"
#include "runtime/probe.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr size_t kRecentBytesMax = 2 << 20, kFetchesMax = 8;
// A connection does not signal when it has room again.
constexpr Duration kFullPause = Duration::millis(20);

std::vector<SharedEvent> shared_events(Reply& reply) {
  std::vector<SharedEvent> events;
  events.reserve(reply.events.size());
  for (keyspace::Event& event : reply.events) events.push_back({std::move(event)});
  return events;
}

std::vector<const SharedEvent*> addresses_of(const std::vector<SharedEvent>& events) {
  std::vector<const SharedEvent*> all;
  all.reserve(events.size());
  for (const SharedEvent& event : events) all.push_back(&event);
  return all;
}

}  // namespace

std::string_view SharedEvent::encoded(bool with_previous) const {
  std::string& encoding = encodings[with_previous && previous];
  if (encoding.empty()) add_event(encoding, *this, with_previous);
  return encoding;
}

size_t SharedEvent::bytes() const {
  return sizeof(SharedEvent) + pair.key.size() + pair.value.size() +
         (previous ? previous->value.size() : 0);
}

// --- watchers ---

void Hub::add(const WatcherPtr& watcher, keyspace::Keys keys, int64_t start,
              const keyspace::Status& status) {
  if (id_ != status.id) {
    reset();
    id_ = status.id;
    skip_to(status.revision);
    context_.defer([this, epoch = epoch_] {
      if (epoch == epoch_) poll();
    });
  }
  compacted_ = std::max(compacted_, status.compacted);
  watcher->keys_ = std::move(keys);
  watcher->next_ = start;
  watcher->place_ =
      (watcher->keys_.end.empty() ? of_keys_ : of_ranges_).emplace(watcher->keys_.key, watcher);
  watcher->is_live_ = start > through_ && start >= compacted_;
  if (!watcher->is_live_) enqueue(watcher, {});
}

void Hub::remove(Watcher& watcher) {
  watcher.is_live_ = false;
  if (const auto place = std::exchange(watcher.place_, {}))
    (watcher.keys_.end.empty() ? of_keys_ : of_ranges_).erase(*place);
}

bool Hub::is_caught_up(const Watcher& watcher) const {
  return watcher.is_live_ && watcher.next_ <= through_ + 1;
}

std::vector<Hub::WatcherPtr> Hub::all() const {
  std::vector<WatcherPtr> watchers;
  for (const auto* index : {&of_keys_, &of_ranges_})
    for (const auto& [key, watcher] : *index) watchers.push_back(watcher);
  return watchers;
}

void Hub::lose(const WatcherPtr& watcher, int64_t compacted) {
  if (!watcher->place_) return;
  remove(*watcher);
  watcher->on_lost(compacted);
}

void Hub::reset() {
  ++epoch_;
  id_ = compacted_ = 0;
  skip_to(0);
  for (const WatcherPtr& watcher : all()) lose(watcher, 0);
}

void Hub::skip_to(int64_t revision) {
  through_ = revision;
  recent_from_ = revision + 1;
  recent_.clear();
  recent_bytes_ = 0;
}

// --- the waiting read ---

void Hub::poll() {
  if (size() == 0) return reset();
  auto done = [this, epoch = epoch_](Result<Reply> reply) {
    if (epoch != epoch_) return;
    const bool is_valid = reply && reply->status.id == id_;
    on_poll(std::move(reply));
    context_.later(is_valid ? Duration() : kRetryPause, [this, epoch] {
      if (epoch == epoch_) poll();
    });
  };
  space_.submit({.what = Request::What::kAwaitEvents,
                 .step = {.wants_previous = true},
                 .revision = through_ + 1},
                done, kPollTimeout);
}

void Hub::on_poll(Result<Reply> reply) {
  if (!reply) return;
  if (reply->status.id != id_) return confirm_keyspace();
  if (!is_served(reply)) {
    // The next revision is compacted, or too large to be read for all keys. Each watcher tries by itself.
    const keyspace::Status& status = reply->status;
    const int64_t skipped =
        reply->refusal == Refusal::kCompacted ? status.compacted - 1 : status.revision;
    for (const WatcherPtr& watcher : all())
      if (watcher->is_live_ && watcher->next_ <= skipped) fall_behind(watcher);
    return skip_to(std::max(skipped, through_));
  }
  if (reply->through <= through_) return;
  std::vector<SharedEvent> events = shared_events(*reply);
  spread(events, reply->through);
  through_ = reply->through;
  remember(std::move(events));
}

// A deposed leader may answer a waiting read from an earlier keyspace of this name.
void Hub::confirm_keyspace() {
  space_.submit({.what = Request::What::kStatus},
                [this, epoch = epoch_](const Result<Reply>& reply) {
                  if (reply && epoch == epoch_ && reply->status.id != id_) reset();
                });
}

void Hub::spread(const std::vector<SharedEvent>& events, int64_t through) {
  const auto key_of = [](const SharedEvent* event) -> std::string_view { return event->pair.key; };
  std::vector<const SharedEvent*> sorted = addresses_of(events);
  std::ranges::sort(sorted, {}, key_of);
  // Each with its first event in `sorted`. Watchers may leave the indexes while they are served.
  std::vector<std::pair<WatcherPtr, size_t>> concerned;
  for (size_t i = 0; i < sorted.size(); ++i) {
    if (i > 0 && key_of(sorted[i]) == key_of(sorted[i - 1])) continue;
    for (auto [at, end] = of_keys_.equal_range(key_of(sorted[i])); at != end; ++at)
      concerned.emplace_back(at->second, i);
  }
  size_t next = 0;
  for (const auto& [key, watcher] : of_ranges_) {
    while (next < sorted.size() && key_of(sorted[next]) < key) ++next;
    if (next == sorted.size()) break;
    if (watcher->keys_.contains(key_of(sorted[next]))) concerned.emplace_back(watcher, next);
  }
  std::vector<const SharedEvent*> its;
  for (const auto& [watcher, first] : concerned) {
    if (watcher->is_live_ && (watcher->is_full() || FAULT_POINT(etcd_watcher_is_slow)))
      fall_behind(watcher);
    if (!watcher->is_live_) continue;
    its.clear();
    for (size_t i = first; i < sorted.size() && watcher->keys_.contains(key_of(sorted[i])); ++i)
      if (sorted[i]->pair.modified >= watcher->next_) its.push_back(sorted[i]);
    std::ranges::sort(its);  // back to the order of `events`
    if (!its.empty()) watcher->take(its, through);
  }
}

void Hub::remember(std::vector<SharedEvent> events) {
  for (SharedEvent& event : events) recent_bytes_ += recent_.emplace_back(std::move(event)).bytes();
  const size_t most = FAULT_POINT(etcd_hub_forgets_recent_events) ? 0 : kRecentBytesMax;
  for (; recent_bytes_ > most; recent_.pop_front()) {
    recent_bytes_ -= recent_.front().bytes();
    recent_from_ = recent_.front().pair.modified + 1;
  }
}

// --- watchers that are behind ---

void Hub::fall_behind(const WatcherPtr& watcher) {
  watcher->is_live_ = false;
  watcher->next_ = std::max(watcher->next_, through_ + 1);
  enqueue(watcher, {});
}

void Hub::enqueue(const WatcherPtr& watcher, Duration pause) {
  context_.later(pause, [this, watcher] {
    if (!watcher->place_) return;
    if (watcher->is_full()) return enqueue(watcher, kFullPause);
    if (watcher->next_ >= std::max(recent_from_, compacted_)) return join(watcher);
    behind_.push_back(watcher);
    start_fetches();
  });
}

void Hub::start_fetches() {
  while (!behind_.empty() && fetches_ < kFetchesMax) {
    const WatcherPtr watcher = std::move(behind_.front());
    behind_.pop_front();
    if (!watcher->place_) continue;
    watcher->is_full() ? enqueue(watcher, kFullPause) : catch_up(watcher);
  }
}

void Hub::join(const WatcherPtr& watcher) {
  const auto revision_of = [](const SharedEvent& event) { return event.pair.modified; };
  std::vector<const SharedEvent*> its;
  for (auto at = std::ranges::lower_bound(recent_, watcher->next_, {}, revision_of);
       at != recent_.end(); ++at)
    if (watcher->keys_.contains(at->pair.key)) its.push_back(&*at);
  watcher->is_live_ = true;
  if (!its.empty()) watcher->take(its, through_);
}

void Hub::fetch(const WatcherPtr& watcher, Request operation, Callback<void(Reply&)> then) {
  ++fetches_;
  auto done = [this, watcher, then = std::move(then)](Result<Reply> reply) mutable {
    context_.later({}, [this] {
      --fetches_;
      start_fetches();
    });
    if (!watcher->place_) return;
    if (!reply) return enqueue(watcher, kRetryPause);
    reply->status.id == id_ ? then(*reply) : lose(watcher, 0);
  };
  space_.submit(std::move(operation), std::move(done), kPollTimeout);
}

void Hub::catch_up(const WatcherPtr& watcher) {
  Request operation{.what = Request::What::kEvents,
                    .step = {.keys = watcher->keys_, .wants_previous = true},
                    .revision = watcher->next_};
  fetch(watcher, std::move(operation), [this, watcher](Reply& reply) {
    // The watcher may have seen changes that a restore has undone.
    if (reply.refusal == Refusal::kCompacted && watcher->next_ < reply.restored)
      return lose(watcher, std::max(reply.status.compacted, reply.restored));
    if (reply.refusal == Refusal::kCompacted)
      return pass_compaction(watcher, reply.status.compacted);
    // A revision that is too large to be joined is as good as compacted: the client must list again.
    if (reply.refusal != Refusal::kNone) return lose(watcher, reply.status.revision + 1);
    watcher->next_ = std::max(watcher->next_, reply.through + 1);
    if (!reply.events.empty()) watcher->take(addresses_of(shared_events(reply)), reply.through);
    enqueue(watcher, {});
  });
}

// A lock may wait for longer than history is kept. Its watcher has missed nothing if the key is older than its start.
void Hub::pass_compaction(const WatcherPtr& watcher, int64_t compacted) {
  if (!watcher->keys_.end.empty()) return lose(watcher, compacted);
  Request operation{
      .step = {.keys = watcher->keys_, .selection = {.revision = compacted, .keys_only = true}}};
  fetch(watcher, std::move(operation), [this, watcher, compacted](Reply& reply) {
    if (reply.refusal == Refusal::kCompacted) return enqueue(watcher, {});
    const bool is_unchanged =
        !reply.step.pairs.empty() && reply.step.pairs[0].modified < watcher->next_;
    if (!is_unchanged) return lose(watcher, compacted);
    watcher->next_ = compacted + 1;
    enqueue(watcher, {});
  });
}

}  // namespace kahuna::gateway::etcd
