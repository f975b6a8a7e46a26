#include "kahuna/node/transactions/txn_messages.h"

#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/txn/receipts.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

using partition::Verdict;

txn::Id txn_id_of(const OperationId& id) {
  return {id.client, id.sequence, id.birth.value()};
}

TxnRef TxnRef::read(std::string_view body) {
  const auto intent = Body<txn::Intent>::read(body);
  if (!intent || !(*intent)->id()) return {};
  const txn::Id& id = *(*intent)->id();
  return {.id = {id.client(), id.sequence(), Watermark(id.birth())},
          .anchor = text_of((*intent)->anchor()),
          .age = Timestamp((*intent)->age()),
          .key = text_of((*intent)->key())};
}

Request txn_request(partition::CommandKind kind, const OperationId& id, std::string key,
                    std::string body) {
  Request request;
  request.command.kind = kind;
  request.command.operation = id;
  request.command.key = std::move(key);
  request.command.body = std::move(body);
  request.own = true;
  return request;
}

Response commit_response(const std::optional<TxnOutcome>& outcome, Result<bool> valid,
                         const std::string& note, const std::string& refusal) {
  if (!outcome)
    return {.error = {ErrorCode::kUnknown,
                      "it is not known in time whether the transaction was committed"}};
  if (!outcome->is_decided())
    return {.error = {ErrorCode::kTooOld,
                      "the transaction's id is too old for its anchor; whether an earlier attempt "
                      "was committed is not known"}};
  if (outcome->verdict != Verdict::kCommitted) {
    if (valid) return {.answer = Answer::kNotSet, .body = refusal};
    // The abort is recorded, whatever has become of a Prepare.
    if (did_it_happen(valid.error().code) == Happened::kUnknown) {
      valid.error().code = ErrorCode::kTimeout;
      valid.error().text.insert(
          0, "the transaction was aborted, and has changed nothing; in one of its steps, ");
    }
    // This concerns another partition. A retry at another leader would find the abort, and report a
    // conflict, after which a Redis command would wait for as long as the outage lasts.
    if (valid.error().code == ErrorCode::kNotLeader)
      valid.error() = {ErrorCode::kUnavailable, Reason::kNoLeader,
                       "a partition of the transaction has no leader: " + valid.error().text};
    return {.error = std::move(valid.error())};
  }
  return {.answer = Answer::kDone,
          .version = outcome->commit,
          .replayed = !outcome->is_this_run,
          .body = outcome->is_this_run ? note : outcome->note};
}

void let_others_run(Suspend s) {
  s.sleep_until(s.fibers().clock().now() + Duration::millis(1));
}

void let_others_run(Suspend s, size_t keys) {
  constexpr size_t kKeysBetweenPauses = 64;
  if (keys % kKeysBetweenPauses == 0)
    s.sleep_until(s.fibers().clock().now() + Duration::micros(200));
}

Result<> Regrouping::pause(Suspend s) {
  SOMETIMES(transaction_meets_another_map);
  const Time again = s.fibers().clock().now() + backoff_.next();
  if (again >= deadline_)
    return fail(ErrorCode::kTimeout, "a partition is being split or merged; try again in a moment");
  s.sleep_until(again);
  return {};
}

std::optional<TxnOutcome> TxnMessages::show(Suspend s, const TxnRef& txn, Time deadline) {
  const std::string body = make_body([&](auto& builder) {
    const txn::Id id = txn_id_of(txn.id);
    return txn::CreateShow(builder, &id);
  });
  const Response response =
      router_.call(s, txn_request(partition::kTxnShow, txn.id, txn.anchor, body), deadline);
  const auto shown = Body<txn::Shown>::read(response.body);
  if (!response.ok() || !shown) return std::nullopt;
  TxnOutcome outcome{.verdict = Verdict((*shown)->verdict()),
                     .commit = Timestamp((*shown)->commit())};
  if ((*shown)->keys())
    for (const txn::Key* key : *(*shown)->keys()) outcome.keys.push_back(text_of(key->bytes()));
  if (const txn::Extent* extent = (*shown)->extent())
    outcome.extent = {text_of(extent->from()), text_of(extent->to())};
  return outcome;
}

std::string TxnMessages::coordinator_state(Suspend s, const TxnRef& txn, Time deadline) {
  const txn::Id id = txn_id_of(txn.id);
  Request request =
      txn_request(partition::kTxnShow, txn.id, txn.anchor,
                  make_body([&](auto& builder) { return txn::CreateShow(builder, &id); }));
  request.limit = kShowOrphan;
  return router_.call(s, std::move(request), deadline).value;
}

std::optional<TxnOutcome> TxnMessages::decide(Suspend s, const OperationId& id,
                                              const std::string& anchor, Timestamp commit,
                                              Time deadline, std::string_view note,
                                              const OperationId& of,
                                              std::span<const txn::Receipt> receipts) {
  const std::string body = make_body([&](auto& builder) {
    flatbuffers::Offset<flatbuffers::Vector<uint8_t>> its;
    if (!note.empty()) its = present_bytes_in(builder, note);
    const txn::Id operation = txn_id_of(of);
    return txn::CreateDecide(builder, commit.value(), its, of.client != 0 ? &operation : nullptr,
                             txn::put_receipts(builder, receipts));
  });
  Request request = txn_request(partition::kDecide, id, anchor, body);
  request.command.heard = commit;
  const Response response = router_.call(s, std::move(request), deadline);
  if (response.answer == Answer::kDone && response.ok())
    return TxnOutcome{
        .verdict = Verdict::kCommitted,
        .commit = response.version,
        .note = response.body,
        // The stored reply of another write under the same id may have that revision.
        .is_this_run = response.revision == partition::kThisRun && response.version == commit};
  if (response.answer == Answer::kNotSet && response.ok())
    return TxnOutcome{.verdict = Verdict::kAborted};
  // Only the recovery of another node's transaction may take this for an outcome (blocking_intents.h).
  if (response.error.code == ErrorCode::kTooOld) return TxnOutcome{};
  return std::nullopt;
}

bool TxnMessages::resolve(Suspend s, const OperationId& id, const TxnOutcome& outcome,
                          const std::vector<std::string>& keys, Time deadline) {
  std::vector<Request> requests;
  for (const std::string& each : keys) {
    const auto [key, ephemeral] = intent_key(each);
    const std::string body = make_body([&](auto& builder) {
      const std::vector its{txn::CreateKey(builder, present_bytes_in(builder, key))};
      const auto list = builder.CreateVector(its);
      const txn::Id name = txn_id_of(id);
      const std::vector settled{
          txn::CreateResolution(builder, &name, outcome.commit.value(), list)};
      return txn::CreateResolve(builder, builder.CreateVector(settled));
    });
    requests.push_back(txn_request(partition::kResolve, id, std::string(key), body));
    requests.back().ephemeral = ephemeral;
    requests.back().command.heard = outcome.commit;
  }
  bool all = true;
  for (const Response& response : router_.call_all(s, std::move(requests), deadline))
    all = all && response.ok();
  return all;
}

bool TxnMessages::forget(Suspend s, const OperationId& id, const std::string& anchor,
                         Time deadline) {
  const std::string body = make_body([&](auto& builder) {
    const std::vector<txn::Id> names{txn_id_of(id)};
    return txn::CreateForget(builder, builder.CreateVectorOfStructs(names));
  });
  return router_.call(s, txn_request(partition::kTxnForget, id, anchor, body), deadline).ok();
}

}  // namespace kahuna::node
