// The reads that meet a due key (../expiry/README.md).
//
// A read must not show a key after its deadline. It must not hide it either, because the log time of
// the next leader may be earlier. So the expiry is committed first.
#include <algorithm>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/loops/shard.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/txn/due_keys.h"
#include "runtime/check.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// The rest of a longer list goes in the next round.
std::string expiry_of_keys(std::vector<partition::Mortal> keys) {
  constexpr size_t kExpiryBytesMax = size_t{1} << 20;
  std::vector<std::string> positions;
  size_t bytes = 0;
  for (partition::Mortal& each : keys) {
    if (positions.size() == partition::SweepStep::kKeysMax || bytes > kExpiryBytesMax) break;
    bytes += positions.emplace_back(std::move(each.position)).size();
  }
  return partition::expiry_of(positions);
}

}  // namespace

LogTime Shard::key_time_of(const ReadRequest& request) const {
  return groups_->state(request.partition)->key_time(request.query.now);
}

bool Shard::may_show_due_keys(const ReadRequest& request, const ReadAnswer& answer) {
  const partition::Query& query = request.query;
  if (request.partition == kMetaPartition || answer.blocked_read) return false;
  if (answer.record) return partition::is_due(answer.record->fields, key_time_of(request));
  if (!answer.page.items.empty()) return true;
  // The search of these kinds reads the engine again.
  const bool is_searched = query.kind == partition::kListPart ||
                           (query.at == kLatest && (query.kind == partition::kTxnCheck ||
                                                    partition::begins_a_count(query)));
  return is_searched && groups_->maintenance().may_show_due_keys(request.partition, query.at);
}

bool Shard::expires_first(Token token, ReadRequest& request, const ReadAnswer& answer,
                          DueKeys due) {
  CHECK_EQ(request.query.at, kLatest);
  const bool is_first = !request.began;
  if (is_first) request.began = key_time_of(request);
  if (partition::begins_a_count(request.query))
    return is_first && expires_before_count(token, request);
  // Keys that keep falling due must not starve the read.
  std::erase_if(due, [&](const auto& each) { return each.deadline >= request.began; });
  if (due.empty()) return false;
  const auto from = partition::start_of_sweep(request.query, answer, due);
  std::string body = expiry_of_keys(std::move(due));
  // An expiry skips a key with an intent, and a listing does not wait for later intents.
  if (const uint64_t hash = hash64(as_bytes(body));
      std::exchange(request.last_expired, hash) == hash)
    return false;
  if (from) request.sweep_from = std::make_shared<std::string>(*from);
  return expire_and_repeat(token, request, std::move(body));
}

bool Shard::expires_before_count(Token token, ReadRequest& request) {
  auto due = groups_->maintenance().all_due_keys(request.partition, request.began);
  if (!due || due->size() > partition::SweepStep::kKeysMax) {
    request.sweep_from = std::make_shared<std::string>();
    due.emplace();
  }
  const partition::PositionRange bucket = partition::positions_of_space(request.query.key);
  std::erase_if(*due, [&](const auto& each) {
    return each.position < bucket.start || each.position >= bucket.end;
  });
  // Even an empty entry follows the expiries that are under way.
  return expire_and_repeat(token, request, expiry_of_keys(*std::move(due)));
}

bool Shard::continues_sweep(Token token, ReadRequest& request) {
  partition::StateMachine& state = *groups_->state(request.partition);
  Result<partition::SweepStep> step;
  const auto read = [&] {
    step = partition::sweep(state, request.query, *request.sweep_from, request.began);
  };
  if (!read_cached(token, request, read)) return true;
  request.sweep_from.reset();
  // The read itself reports an error.
  if (!step || (step->due.empty() && !step->next)) return false;
  if (step->next) request.sweep_from = std::make_shared<std::string>(*std::move(step->next));
  // An empty entry lets other requests run between two steps.
  return expire_and_repeat(token, request, expiry_of_keys(std::move(step->due)));
}

bool Shard::expire_and_repeat(Token token, const ReadRequest& request, std::string body) {
  const auto done = [this, token](const Result<partition::Reply>& reply) {
    if (reply) return read_again(token);
    on_read(token, fail(ErrorCode::kNotLeader, "leadership was lost before the key had expired"));
  };
  auto accepted =
      propose(request.partition, {.kind = partition::kExpire, .body = std::move(body)}, done);
  if (accepted) {
    SOMETIMES(read_expires_its_key);
    return true;
  }
  // A leader without room for the entry still serves reads.
  if (request.is_local || accepted.error().code == ErrorCode::kNoSpace) return false;
  finish_read(token, fail(std::move(accepted.error())));
  return true;
}

void Shard::mark_due_keys(const ReadRequest& request, ReadAnswer& answer, const DueKeys& due) {
  CHECK_NE(request.query.at, kLatest);
  Maintenance& maintenance = groups_->maintenance();
  DueKeys free;
  for (const partition::Mortal& each : due) {
    const Timestamp mark = maintenance.due_mark(request.partition, each.deadline);
    if (!txn::was_due_before(mark, request.query.at)) continue;
    answer.due_mark = txn::earlier_mark(answer.due_mark, mark);
    // The reader may be the holder, and its read does not tell.
    if (maintenance.is_scheduled(request.partition, each.deadline) &&
        !is_held(request.partition, each.position))
      free.push_back(each);
  }
  if (!answer.due_mark) return;
  SOMETIMES(snapshot_shows_a_due_key);
  // A transaction that accepts the answer then validates the read, which the expiry fails.
  answer.uncertain = true;
  if (free.empty() || request.query.kind == partition::kListPart) return;
  (void)propose(request.partition,
                {.kind = partition::kExpire, .body = expiry_of_keys(std::move(free))},
                [](const Result<partition::Reply>&) {});
}

}  // namespace kahuna::node
