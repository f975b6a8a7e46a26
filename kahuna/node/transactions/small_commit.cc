#include "kahuna/node/transactions/small_commit.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/node/transactions/unread_keys.h"
#include "runtime/probe.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

// As if the network had kept a copy until after the resolution.
void send_again_later(Fibers& fibers, Router& router, Request request) {
  fibers.spawn("late prepare", [&router, request = std::move(request)](Suspend s) mutable {
    constexpr Duration kDelay = Duration::millis(200);
    s.sleep_until(router.now() + kDelay);
    (void)router.call(s, std::move(request), router.now() + kDelay);
  });
}

}  // namespace

SmallCommit::SmallCommit(CommitRun& run, IntentResolver& resolver)
    : run_(run), resolver_(resolver), writes_(all(run.body().writes())) {
  record_.keys.reserve(writes_.size());
  for (const txn::Write* write : writes_)
    if (const std::string_view key = view_of(write->key());
        record_.keys.empty() || record_.keys.back() != key)
      record_.keys.push_back(key);
}

Result<> SmallCommit::begin() {
  const txn::Transaction* whole = &run_.body();
  RETURN_IF_ERROR(expire_unread_keys(run_.s, run_.world().messages, {&whole, 1}, run_.deadline()));
  if (run_.needs_dates()) RETURN_IF_ERROR(run_.date_writes());
  return {};
}

// Both kinds go at once, because the first Prepare in a partition ends all locks of its session.
Result<bool> SmallCommit::prepare() {
  if (!run_.has_outcome()) return true;
  run_.send_ephemeral_prepares();
  Result<bool> persistent = prepare_persistent();
  // Also after a conflict, so that no intent arrives after its resolution.
  Result<bool> ephemeral = run_.await_ephemeral_prepares();
  return persistent && *persistent ? ephemeral : persistent;
}

Result<bool> SmallCommit::prepare_persistent() {
  const CommitWorld& world = run_.world();
  size_t bytes = 0;
  for (const txn::Write* write : writes_)
    bytes += (2 * view_of(write->key()).size()) + view_of(write->value()).size();
  if (bytes > world.bytes_max)
    return fail(ErrorCode::kTooLarge, "a transaction over several partitions writes at most " +
                                          std::to_string(world.bytes_max) + " bytes");
  struct Part {
    std::vector<const txn::Write*> writes;
    bool has_record = false;
  };
  Part left{writes_, /*has_record=*/true};
  for (Regrouping regrouping(run_.deadline());;) {
    const NodeView& view = world.service.view();
    std::map<PartitionId, Part> parts;
    if (left.has_record) parts[view.partition_of(run_.anchor())].has_record = true;
    for (const Part unsent = std::exchange(left, {}); const txn::Write* write : unsent.writes)
      parts[view.partition_of(view_of(write->key()))].writes.push_back(write);
    std::vector<Request> requests;
    requests.reserve(parts.size());
    for (const auto& [partition, part] : parts) {
      requests.push_back(run_.prepare_request(part.writes, part.has_record ? &record_ : nullptr,
                                              /*is_piece=*/false));
      requests.back().regroups = true;
      if (FAULT_POINT(prepare_arrives_again))
        send_again_later(run_.s.fibers(), world.messages.cluster(), requests.back());
    }
    auto next = parts.begin();
    for (Response& response :
         world.messages.cluster().call_all(run_.s, std::move(requests), run_.deadline())) {
      const Part& part = (next++)->second;
      if (response.error.code != ErrorCode::kWrongPartition) {
        if (!response.ok()) return fail(std::move(response.error));
        if (!run_.accept_prepare(response)) return false;
      } else {  // TXC4
        left.writes.insert(left.writes.end(), part.writes.begin(), part.writes.end());
        left.has_record |= part.has_record;
      }
    }
    if (left.writes.empty() && !left.has_record) return true;
    RETURN_IF_ERROR(regrouping.pause(run_.s));
  }
}

Result<bool> SmallCommit::check(Timestamp at) {
  const std::vector<const txn::Read*> named = all(run_.body().reads());
  if (named.empty()) return true;
  std::map<std::string, const txn::Write*, std::less<>> written;
  for (const txn::Write* write : writes_)
    written.emplace(partition::position_of(view_of(write->key())), write);
  std::vector<CheckedRead> reads;
  for (const txn::Read* read : named)
    if (const auto write = written.find(view_of(read->from()));
        write == written.end() || !CommitRun::guards(*write->second, *read))
      reads.push_back(checked_read(*read));
  return run_.check_reads(std::move(reads), at);
}

void SmallCommit::end(const std::optional<TxnOutcome>& outcome, bool /*has_failed*/) {
  if (!outcome || !run_.has_outcome()) return;
  std::vector<std::string_view>& keys = record_.keys;
  keys.insert(keys.end(), run_.ephemeral_keys().begin(), run_.ephemeral_keys().end());
  // Another run of the same operation may have committed instead.
  resolver_.resolve(run_.id(), run_.anchor(), outcome->is_this_run ? run_.commit() : Timestamp(),
                    keys);
}

}  // namespace kahuna::node
