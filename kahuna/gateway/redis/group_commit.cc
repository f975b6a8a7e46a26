#include "kahuna/gateway/redis/group_commit.h"

#include <utility>

#include "kahuna/gateway/redis/context.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kAttempts = 3;
// Usually a transaction takes some milliseconds.
constexpr Duration kWaitMax = Duration::millis(300);

}  // namespace

bool GroupCommit::execute(Suspend s, const Entries& entries) {
  Clock& clock = *context_.cluster.host.clock;
  const Time until = clock.now() + kWaitMax;
  const auto own = std::make_shared<Group>(entries);
  waiting_.push_back(own);
  while (!own->is_done) {
    if (!is_busy_) {
      lead(s);
      continue;
    }
    if (!own->is_taken && clock.now() >= until) break;
    own->changed.wait(s, own->is_taken ? Time::max() : until);
  }
  if (own->is_done) return *own->is_done;
  SOMETIMES(redis_pipeline_leaves_the_lane);
  std::erase(waiting_, own);
  return false;
}

void GroupCommit::lead(Suspend s) {
  is_busy_ = true;
  const Groups groups = take();
  const bool is_done = run(s, groups);
  is_busy_ = false;
  for (const std::shared_ptr<Group>& group : groups) {
    group->is_done = is_done;
    group->changed.all();
  }
  if (!waiting_.empty()) waiting_.front()->changed.all();
}

// The first that waits, and others as far as they fit.
GroupCommit::Groups GroupCommit::take() {
  Groups groups;
  size_t count = 0, bytes = 0;
  while (!waiting_.empty()) {
    const Entries& entries = waiting_.front()->entries;
    count += entries.size();
    for (const CountedPtr<Entry>& entry : entries) bytes += entry->size();
    if (!groups.empty() && (count > kGroupMax || bytes > kGroupBytesMax)) break;
    waiting_.front()->is_taken = true;
    groups.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  return groups;
}

bool GroupCommit::run(Suspend s, const Groups& groups) {
  Unit unit;
  for (const std::shared_ptr<Group>& group : groups)
    for (const CountedPtr<Entry>& entry : group->entries) unit.jobs.push_back(entry->job());
  if (groups.size() > 1) SOMETIMES(redis_pipelines_share_a_transaction);
  const Result<Outcome> outcome = redis::execute(s, context_, unit, kAttempts);
  if (!outcome && (outcome.error().code == ErrorCode::kOverloaded || is_own_fault(outcome.error())))
    return false;
  size_t next = 0;
  for (const std::shared_ptr<Group>& group : groups)
    for (const CountedPtr<Entry>& entry : group->entries) {
      entry->reply(outcome ? (*outcome->replies)[next] : reply_of(outcome.error()));
      ++next;
    }
  return true;
}

}  // namespace kahuna::gateway::redis
