#include "kahuna/node/clock/timestamps.h"

#include <algorithm>
#include <utility>

#include "runtime/await_until.h"
#include "runtime/probe.h"

namespace kahuna::node {

void Timestamps::request(Done done, Time until) {
  enqueue({std::move(done), until});
}

void Timestamps::request_after_election(Done done) {
  enqueue({std::move(done), Time::max(), true});
}

void Timestamps::enqueue(Waiter waiter) {
  waiting_.push_back(std::move(waiter));
  if (!timer_.is_pending() && in_flight_.size() < kInFlightMax) attempt();
}

Result<Timestamp> Timestamps::next(Suspend s, Time deadline) {
  const auto issued = await_until<Timestamp>(
      s, *host_.clock, deadline, [&](Done done) { request(std::move(done), deadline); });
  if (!issued) return fail(ErrorCode::kTimeout, "the cluster's clock did not answer in time");
  return *issued;
}

void Timestamps::on_proposed() {
  if (host_.clock->now() < fresh_until_) return;
  fresh_until_ = host_.clock->now() + kTimestampFreshness;
  request([](Timestamp) {}, Time::max());
  freshness_->written_at = host_.clock->now();
  if (!freshness_->is_kept.exchange(true)) keep_fresh();
}

void Timestamps::keep_fresh() {
  refresh_timer_.start_after(kTimestampFreshness, [this] {
    const Duration pause = host_.clock->now() - freshness_->written_at.load();
    if (pause >= keep_fresh_ || service_.view().is_closed()) {
      freshness_->is_kept = false;
      return;
    }
    keep_fresh();
    if (!std::exchange(is_refreshing_, true))
      request([this](Timestamp) { is_refreshing_ = false; }, Time::max());
  });
}

// A write does not pass those that wait.
bool Timestamps::is_fresh() const {
  if (barrier_.delays_writes()) return false;
  return writes_.empty() && host_.clock->now() < freshness_->stale_at.load();
}

void Timestamps::freshen(Callback<void()> done) {
  if (barrier_.delays_writes())
    return barrier_.wait([this, done = std::move(done)]() mutable {
      let_writes_go();  // they came first
      done();
    });
  writes_.push_back(std::move(done));
  if (writes_timer_.is_pending()) return;
  writes_timer_.start_after(freshness_->is_kept ? kWriteWaits : kFirstWriteWaits, [this] {
    freshness_->stale_at = host_.clock->now() + kUnanswered;
    if (!undated_since_) undated_since_ = service_.view().marks().version;
    let_writes_go();
  });
  request([this](Timestamp) { let_writes_go(); }, Time::max());
}

void Timestamps::let_writes_go() {
  writes_timer_.cancel();
  std::vector<Callback<void()>> writes;
  writes.swap(writes_);
  for (auto& write : writes) write();
}

void Timestamps::look_again() {
  if (!timer_.is_pending()) return;
  timer_.cancel();
  attempt();
}

void Timestamps::attempt() {
  std::erase_if(waiting_,
                [now = host_.clock->now()](const Waiter& waiter) { return waiter.until < now; });
  if (waiting_.empty()) return;
  const uint64_t question = ++last_request_;
  in_flight_[question].swap(waiting_);
  Request request;
  request.command.kind = kTimestampRequest;
  if (std::ranges::any_of(in_flight_[question], &Waiter::after_election))
    request.limit = kAfterElection;
  // The way to meta's leader may take longer than the first timeout, such as through a relay.
  constexpr uint64_t kDoublingsMax = 3;
  request.timeout = kTimeout * (int64_t{1} << std::min<uint64_t>(failures_ / 2, kDoublingsMax));
  auto done = [this, question](Response&& response) { on_answer(question, response); };
  // After a failure another node may have better connections.
  std::vector<NodeId> peers = failures_ % 2 == 1 ? peers_() : std::vector<NodeId>();
  std::erase_if(peers, [this](NodeId peer) { return service_.is_silent(peer); });
  if (peers.empty()) return service_.ask(std::move(request), std::move(done));
  SOMETIMES(timestamp_asked_by_way_of_another_node);
  service_.send_via(peers[random_.below(peers.size())], std::move(request), std::move(done));
}

void Timestamps::on_answer(uint64_t question, const Response& response) {
  std::vector<Waiter> waiters = std::move(in_flight_.extract(question).mapped());
  if (!response.ok() || response.version.value() == 0) {
    waiting_.insert(waiting_.begin(), std::make_move_iterator(waiters.begin()),
                    std::make_move_iterator(waiters.end()));
    ++failures_;
    if (!timer_.is_pending()) timer_.start_after(backoff_.next(), [this] { attempt(); });
    return;
  }
  failures_ = 0;
  backoff_.reset();
  service_.hear(HighWaterMarks{.version = response.version});
  if (response.at) service_.observe_span({.after = response.at, .until = response.version});
  freshness_->stale_at = host_.clock->now() + kStale;
  // An older oracle reports no hold, and its 0 keeps everything readable.
  if (const auto& retention = service_.options().limits.retention)
    retention->advance(response.version, response.age, host_.clock->now());
  if (!waiting_.empty() && !timer_.is_pending()) attempt();
  if (const Timestamp since = std::exchange(undated_since_, {}); since > kTimelineBegins) {
    SOMETIMES(undated_writes_are_reported);
    service_.ask({.command = {.kind = kTimestampRequest,
                              .value = std::to_string(since.value()),
                              .body = std::string(kUndatedWrites)}},
                 [](Response&&) {});
  }
  for (Waiter& waiter : waiters) waiter.done(response.version);
}

}  // namespace kahuna::node
