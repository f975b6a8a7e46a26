#include "kahuna/node/clock/strict_snapshots.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/clock/snapshot_barrier.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

struct StrictSnapshots::Attempt {
  struct Part {
    PartitionId partition;
    std::string end;  // as the map has it
    Revision tenure;  // as the raise has reported it
  };
  uint64_t name = 0;
  size_t serves = 0;  // the first waiters
  Time began;
  Duration step_timeout;
  std::vector<Part> parts;
  size_t unanswered = 0;
  Timestamp at = kLatest;
  bool holds = true;

  // SS1.
  void check(Part& part, bool lowers, const Response& response) {
    const auto body = Body<txn::Barrier>::read(response.body);
    if (!lowers) part.tenure = response.revision;
    holds = holds && response.ok() && body && view_of((*body)->end()) == part.end &&
            response.revision == part.tenure;
  }
};

void StrictSnapshots::serve(Duration timeout, Respond done) {
  if (waiters_.size() == kWaitersMax)
    return done({.error = {ErrorCode::kOverloaded, "too many requests wait for a snapshot"}});
  waiters_.push_back({std::move(done), clock_.now() + timeout});
  if (!is_busy_) begin();
}

Duration StrictSnapshots::time_left() const {
  return std::max(std::ranges::max_element(waiters_, {}, &Waiter::until)->until - clock_.now(),
                  Duration::millis(1));
}

void StrictSnapshots::respond(size_t count, const Response& response) {
  const auto last = waiters_.begin() + static_cast<ptrdiff_t>(count);
  std::vector<Waiter> served(std::move_iterator(waiters_.begin()), std::move_iterator(last));
  waiters_.erase(waiters_.begin(), last);
  for (Waiter& waiter : served) waiter.done(Response(response));
}

void StrictSnapshots::begin() {
  is_busy_ = true;
  const auto timely = std::ranges::stable_partition(waiters_, [this](const Waiter& waiter) {
    return waiter.until <= clock_.now() || service_.view().is_closed();
  });
  respond(waiters_.size() - timely.size(),
          {.error = {ErrorCode::kUnavailable,
                     "no snapshot could be taken in time, since leaders or partitions have "
                     "changed, or a node is slow; try again"}});
  is_busy_ = !waiters_.empty();
  if (!is_busy_) return;
  const auto attempt = std::make_shared<Attempt>();
  attempt->name = random_.next();
  attempt->serves = waiters_.size();
  attempt->began = clock_.now();
  attempt->step_timeout = std::min(time_left() / 2, SnapshotBarrier::kLasts / 3);
  for (const partition::Descriptor& each : *service_.view().map())
    if (each.id != kMetaPartition) attempt->parts.push_back({each.id, each.end});
  send_barriers(attempt, /*lowers=*/false, &StrictSnapshots::take_timestamp);
}

void StrictSnapshots::send_barriers(const Shared& attempt, bool lowers, Step then) {
  const txn::Id id{attempt->name, 0, 0};
  const std::string body =
      make_body([&](auto& builder) { return txn::CreateBarrier(builder, &id, 0, lowers); });
  attempt->unanswered = attempt->parts.size();
  for (Attempt::Part& part : attempt->parts)
    service_.ask({.command = {.kind = partition::kTxnBarrier, .body = body},
                  .limit = kOfSnapshot,
                  .partition = part.partition,
                  .at = attempt->at,
                  .timeout = attempt->step_timeout,
                  .own = true},
                 lifetime_.guard([this, attempt, &part, lowers, then](const Response& response) {
                   attempt->check(part, lowers, response);
                   if (--attempt->unanswered == 0) (this->*then)(attempt);
                 }));
}

void StrictSnapshots::take_timestamp(const Shared& attempt) {
  if (!attempt->holds) return send_barriers(attempt, /*lowers=*/true, &StrictSnapshots::end);
  service_.ask(
      {.command = {.kind = kTimestampRequest}, .timeout = attempt->step_timeout, .own = true},
      lifetime_.guard([this, attempt](const Response& issued) {
        attempt->holds = issued.ok();
        if (issued.ok()) attempt->at = issued.version;
        const Duration delay = Duration::millis(FAULT_POINT(barriers_are_lowered_late) ? 150 : 0);
        pause_.start_after(delay, [this, attempt] {
          send_barriers(attempt, /*lowers=*/true, &StrictSnapshots::end);
        });
      }));
}

void StrictSnapshots::end(const Shared& attempt) {
  const Duration pause = std::clamp(clock_.now() - attempt->began, kPauseMin, kPauseMax);
  if (!attempt->holds) return pause_.start_after(pause, [this] { await_partitions(); });
  SOMETIMES(strict_snapshot_is_taken);
  respond(attempt->serves, {.answer = Answer::kDone, .version = attempt->at});
  pause_.start_after(pause, [this] { begin(); });
}

void StrictSnapshots::await_partitions() {
  SOMETIMES(strict_snapshot_begins_again);
  service_.ask({.command = {.kind = kTimestampRequest},
                .limit = txn::kClosedTimestamp,
                .timeout = time_left()},
               lifetime_.guard([this, waited = waiters_.size()](const Response& closed) {
                 if (!closed.ok()) respond(waited, {.error = closed.error});
                 begin();
               }));
}

}  // namespace kahuna::node
