#include "kahuna/node/transactions/commit_run.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/ordering/prepare_times.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/txn/receipts.h"
#include "runtime/check.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

// A transaction in one bucket knows revisions, and no times.
bool is_blind(const txn::Write& write) {
  return write.at() == 0 || write.at() == kLatest.value();
}

flatbuffers::Offset<txn::Write> put_dated_write(flatbuffers::FlatBufferBuilder& builder,
                                                const txn::Write& write, Timestamp at) {
  const auto key = bytes_in(builder, view_of(write.key()));
  const auto value = bytes_in(builder, view_of(write.value()));
  const auto events = bytes_in(builder, view_of(write.events()));
  return txn::CreateWrite(builder, key, value, write.deletes(), write.ttl_ms(), at.value(),
                          write.revision(), write.keeps(), write.flushable(), write.identity(),
                          write.follows(), events, write.lease(), write.place(), write.attached(),
                          write.drains(), write.import_epoch());
}

flatbuffers::Offset<txn::Extent> put_extent(flatbuffers::FlatBufferBuilder& builder,
                                            const partition::PositionRange& range,
                                            const std::vector<std::string_view>& samples,
                                            const OperationId& operation,
                                            const txn::Transaction& body) {
  std::vector operations{txn_id_of(operation)};
  for (const txn::StoredReceipt* receipt : all(body.receipts()))
    operations.push_back(*receipt->id());
  const auto from = bytes_in(builder, range.start), to = bytes_in(builder, range.end);
  std::vector<flatbuffers::Offset<txn::Key>> keys;
  keys.reserve(samples.size());
  for (const std::string_view key : samples)
    keys.push_back(txn::CreateKey(builder, bytes_in(builder, key)));
  const auto sampled = builder.CreateVector(keys);
  return txn::CreateExtent(builder, from, to, builder.CreateVectorOfStructs(operations), sampled);
}

}  // namespace

CommitRun::CommitRun(Suspend fiber, const CommitWorld& world, const Request& request,
                     const txn::Transaction& body, OperationId id)
    : s(fiber),
      world_(world),
      request_(request),
      body_(body),
      id_(id),
      deadline_(request.deadline.end_of_wait()),
      age_(body.age() != 0 ? Timestamp(body.age()) : world.locks.new_age()),
      ephemeral_(world.messages, world.map, request, body) {}

Response CommitRun::run(CommitKeys& keys) {
  Result<> begun = ephemeral_.validate();
  if (begun) begun = keys.begin();
  if (!begun) {
    keys.end(std::nullopt, /*has_failed=*/true);
    return {.error = std::move(begun.error())};
  }
  has_outcome_ = keys.needs_decision() || ephemeral_.writes() || body_.records_outcome();
  Result<bool> valid = prepare_and_check(keys);
  const std::string note = commit_ ? text_of(body_.note()) : "";
  const std::optional<TxnOutcome> outcome = decide(note);
  if (outcome && outcome->is_this_run) CHECK_EQ(outcome->commit, commit_);  // TXC2
  keys.end(outcome, /*has_failed=*/!valid);
  Response response = commit_response(outcome, std::move(valid), note, refusal_);
  response.stamp = world_.service.view().watermark();
  return response;
}

Result<bool> CommitRun::prepare_and_check(CommitKeys& keys) {
  if (auto prepared = keys.prepare(); !prepared || !*prepared) return prepared;
  CHECK(ephemeral_.is_prepared());  // TXC1
  if (has_outcome_) SOMETIMES(transaction_is_prepared);
  ASSIGN_OR_RETURN(const Timestamp at, commit_time());
  // The ephemeral ones first, since every write until their check is a conflict.
  std::string changed;
  Result<bool> holds =
      ephemeral_.check(s, {world_.messages, world_.map, id_, age_, at, deadline_, &changed});
  if (!changed.empty()) {
    world_.locks.on_conflict(changed);
    refusal_ = partition::conflict_body(changed);
  }
  if (holds && *holds) holds = keys.check(at);
  if (!holds || !*holds) return holds;
  if (has_outcome_) SOMETIMES(reads_hold_at_the_commit_time);
  commit_ = at;
  return true;
}

Result<Timestamp> CommitRun::commit_time() {
  Timestamp at = leaders_time_;
  if (at && !lacks_a_time_) {
    SOMETIMES(leaders_have_fetched_the_commit_time);
    CHECK(!ephemeral_.writes());  // TXC1
    world_.service.hear(HighWaterMarks{.version = at});
  } else {
    ASSIGN_OR_RETURN(at, world_.timestamps.next(s, deadline_));
  }
  // I1 of partition/indexes/transactions.h: a resolution would discard a higher intent.
  if (at > newest_intent_) return at;
  return fail(ErrorCode::kUnavailable, "the cluster's clock is behind a partition; try again");
}

std::optional<TxnOutcome> CommitRun::decide(const std::string& note) {
  if (!has_outcome_)
    return TxnOutcome{
        .verdict = commit_ ? partition::Verdict::kCommitted : partition::Verdict::kAborted,
        .commit = commit_,
        .is_this_run = true};
  return world_.messages.decide(s, id_, anchor(), commit_,
                                std::max(deadline_, now() + Duration::seconds(1)), note,
                                request_.command.operation, txn::receipts_of(body_));
}

Result<Timestamp> CommitRun::date_writes() {
  ASSIGN_OR_RETURN(began_, world_.timestamps.next(s, deadline_));
  return began_;
}

Request CommitRun::prepare_request(Writes writes, const Record* record, bool is_piece) const {
  const partition::Command& command = request_.command;
  const bool takes_time = !began_;
  std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Write>> list;
    list.reserve(writes.size());
    for (const txn::Write* write : writes) {
      CHECK(!is_blind(*write) || takes_time || began_);
      const Timestamp if_blind = takes_time ? kLatest : began_;
      list.push_back(
          put_dated_write(builder, *write, is_blind(*write) ? if_blind : Timestamp(write->at())));
    }
    flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<txn::Key>>> all_keys;
    flatbuffers::Offset<txn::Extent> extent;
    if (record) {
      std::vector<flatbuffers::Offset<txn::Key>> names;
      const auto add = [&](std::string_view key) {
        names.push_back(txn::CreateKey(builder, bytes_in(builder, key)));
      };
      std::ranges::for_each(record->keys, add);
      std::ranges::for_each(ephemeral_.names(), add);
      if (!record->extent || !names.empty()) all_keys = builder.CreateVector(names);
      if (record->extent)
        extent = put_extent(builder, *record->extent, record->samples, command.operation, body_);
    }
    const auto its_anchor = bytes_in(builder, anchor());
    return txn::CreatePrepare(builder, age_.value(), its_anchor, builder.CreateVector(list),
                              all_keys, body_.session(), client_of(body_, command.operation),
                              body_.restarts(), is_piece, extent, takes_time);
  });
  Request request =
      txn_request(partition::kPrepare, id_, record ? anchor() : text_of(writes.front()->key()),
                  std::move(body));
  request.command.heard = std::max(command.heard, began_);
  if (request_.age == kNoWait) request.age = kNoWait;
  return request;
}

bool CommitRun::accept_prepare(Response& response) {
  // The anchor will repeat a known outcome.
  if (!response.body.starts_with(static_cast<char>(partition::Verdict::kPrepared))) {
    // Only a batch tells a lock from a conflict.
    if (body_.restarts() || !response.is_locked()) refusal_ = std::move(response.body);
    return false;
  }
  const Timestamp time = PrepareTimes::time_in(response.body);
  lacks_a_time_ |= !time;
  leaders_time_ = std::max(leaders_time_, time);
  newest_intent_ = std::max(newest_intent_, response.version);
  return true;
}

// A script that was planned in one turn names revisions in its reads alone.
bool CommitRun::guards(const txn::Write& write, const txn::Read& read) {
  const uint64_t at = is_blind(write) ? kLatest.value() : write.at();
  return !read.to() && at <= read.at() && write.revision() == read.revision() &&
         write.identity() == read.identity();
}

Result<bool> CommitRun::check_reads(std::vector<CheckedRead> reads, Timestamp at) {
  std::string changed;
  Result<bool> holds = node::check_reads(
      s, {world_.messages, world_.map, id_, age_, at, deadline_, &changed}, std::move(reads));
  if (changed.empty()) return holds;
  world_.locks.on_conflict(changed);
  refusal_ = partition::conflict_body(changed);
  return holds;
}

}  // namespace kahuna::node
