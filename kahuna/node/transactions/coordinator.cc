#include "kahuna/node/transactions/coordinator.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/node/transactions/blocking_intents.h"
#include "kahuna/node/transactions/large_commit.h"
#include "kahuna/node/transactions/read_confirmation.h"
#include "kahuna/node/transactions/small_commit.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using partition::Verdict;

constexpr partition::CommandKind kRead = partition::kind_of(partition::RequestKind::Read);
constexpr size_t kEarlierReadsMax = 4096;

Request read_at(const std::string& key, Timestamp at, Timestamp age) {
  Request request = txn_request(kRead, {}, key,
                                make_body([](auto& builder) { return keys::CreateRead(builder); }));
  request.at = at;
  request.age = age;
  return request;
}

}  // namespace

void Coordinator::serve(Call&& call, auto respond) {
  call.responder = {};  // the transaction may outlast its client
  fibers_.spawn("transaction", [respond, its = std::make_shared<Call>(std::move(call))](Suspend s) {
    its->done(respond(s, its->request));
  });
}

void Coordinator::commit(Call&& call) {
  serve(std::move(call), [this](Suspend s, Request& request) -> Response {
    SOMETIMES(transaction_of_several_partitions);
    const auto body = Body<txn::Transaction>::read(request.command.body);
    if (!body) return {.error = {ErrorCode::kInvalid, "the transaction is malformed"}};
    CommitRun run(s, world_, request, **body, ids_.next(service_.view().watermark()));
    SmallCommit keys(run, resolver_);
    return run.run(keys);
  });
}

void Coordinator::commit(Call&& call, std::shared_ptr<const Uploaded> uploaded) {
  serve(std::move(call), [this, uploaded = std::move(uploaded)](Suspend s, Request& request) {
    const OperationId id = ids_.next(service_.view().watermark());
    Time& progress = progress_[id.sequence] = host_.clock->now();
    const auto body = Body<txn::Transaction>::read_again(request.command.body);
    CommitRun run(s, world_, request, *body, id);
    LargeCommit keys(run, uploaded.get(), progress);
    Response response = run.run(keys);
    response.age = run.age();
    progress_.erase(id.sequence);
    return response;
  });
}

bool Coordinator::is_progressing(const OperationId& run) const {
  const auto found = progress_.find(run.sequence);
  return run.client == client_ && found != progress_.end() &&
         host_.clock->now() - found->second < BlockingIntents::kAbortAfter;
}

void Coordinator::read(Call&& call) {
  serve(std::move(call), std::bind_front(&Coordinator::serve_txn_read, this));
}

void Coordinator::confirm(Call&& call) {
  serve(std::move(call), [this](Suspend s, Request& request) {
    const Time deadline = request.deadline.end();
    return serve_confirm(s, new_check(request.age, deadline), timestamps_, request);
  });
}

// Replies as a single partition would (partition/commands), from a snapshot.
Response Coordinator::serve_txn_read(Suspend s, const Request& request) {
  SOMETIMES(local_transaction_is_spread);
  const auto body = Body<txn::LocalRead>::read(request.command.body);  // Service has read it
  std::vector<CheckedRead> earlier;
  for (const txn::Read* read : all((*body)->earlier())) earlier.push_back(checked_read(*read));
  const auto is_of_meta = [](const CheckedRead& read) {
    return read.from < partition::user_positions();
  };
  if (earlier.size() > kEarlierReadsMax || std::ranges::any_of(earlier, is_of_meta))
    return {.error = {ErrorCode::kInvalid, "the transaction is malformed"}};
  const Time deadline = request.deadline.end();
  Response response{.answer = Answer::kNotFound};
  // The read takes the timestamp, since it may have to follow the expiry of its key.
  if (!(*body)->checks_only())
    response =
        messages_.cluster().call(s, read_at(request.command.key, kFresh, request.age), deadline);
  if (!response.ok()) return response;
  const auto now = response.at ? Result<Timestamp>(response.at) : timestamps_.next(s, deadline);
  if (!now) return {.error = now.error()};
  const auto holds =
      check_reads(s, {messages_, map_, {}, request.age, *now, deadline}, std::move(earlier));
  if (!holds) return {.error = holds.error()};
  if (!*holds) response = {.answer = Answer::kNotFound};
  const auto details = Body<keys::Details>::read(response.body);
  const uint64_t ttl_ms = details ? (*details)->ttl_ms() : 0;
  const bool flushable = details && (*details)->type() == partition::kFlushableType;
  response.body = make_body([&](auto& builder) {
    return txn::CreateChecked(builder, *holds, ttl_ms, 0, flushable,
                              details ? (*details)->identity() : 0, 0, 0,
                              details ? (*details)->lease() : 0);
  });
  return response;
}

ReadCheck Coordinator::new_check(Timestamp age, Time deadline) {
  return {messages_, map_, ids_.next({}), age, {}, deadline};
}

// --- recovery ---

void Coordinator::recover(std::string_view left) {
  TxnRef txn = TxnRef::read(left);
  if (!recovering_.insert(partition::name_of(txn.id)).second) return;
  SOMETIMES(transaction_is_tidied);
  auto shared = std::make_shared<TxnRef>(std::move(txn));
  fibers_.spawn("tidy", [this, shared](Suspend s) {
    resolve_abandoned(s, *shared);
    recovering_.erase(partition::name_of(shared->id));
  });
}

void Coordinator::resolve_abandoned(Suspend s, const TxnRef& txn) {
  const Time until = host_.clock->now() + kRecoveryTimeout;
  if (messages_.coordinator_state(s, txn, until) == kProgressing) return;
  const auto shown = messages_.show(s, txn, until);
  if (!shown) return;
  TxnOutcome outcome = *shown;
  if (!outcome.is_decided()) {
    SOMETIMES(abandoned_transaction_is_undecided);
    const auto decided = messages_.decide(s, txn.id, txn.anchor, Timestamp(), until);
    if (!decided) return;
    outcome = *decided;
    if (outcome.commit) SOMETIMES(transaction_commits_between_query_and_abort);
    // As in BlockingIntents.
    if (!outcome.is_decided()) outcome.verdict = Verdict::kAborted;
  }
  const bool is_record = txn.key.empty();
  partition::PositionRange range = is_record ? shown->extent : partition::PositionRange();
  std::vector<std::string> keys = is_record ? shown->keys : std::vector<std::string>();
  if (!is_record && !intent_key(txn.key).ephemeral)
    range.start = range.end = partition::position_of(txn.key);
  else if (!is_record)
    keys.push_back(txn.key);
  bool is_resolved = messages_.resolve(s, txn.id, outcome, keys, until);
  if (!range.start.empty())
    is_resolved &= PieceSender(s, messages_.cluster(), map_, world_.bytes_max)
                       .resolve(txn.id, outcome.commit, range, kRecoveryTimeout)
                       .has_value();
  if (is_record && is_resolved)
    (void)messages_.forget(s, txn.id, txn.anchor, host_.clock->now() + kRecoveryTimeout);
}

}  // namespace kahuna::node
