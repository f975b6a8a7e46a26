#include "kahuna/node/transactions/ephemeral_commit.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/txn/limits.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

EphemeralCommit::EphemeralCommit(TxnMessages& messages, const partition::Map& map,
                                 const Request& request, const txn::Transaction& transaction)
    : messages_(messages),
      map_(map),
      request_(request),
      transaction_(transaction),
      unprepared_(all(transaction.ephemeral_writes())) {
  if (!validate()) return;
  for (const txn::Write* write : unprepared_)
    names_.push_back(ephemeral_name(view_of(write->key())));
}

Result<> EphemeralCommit::validate() const {
  if (!transaction_.ephemeral_reads() && !transaction_.ephemeral_writes()) return {};
  const auto reads = all(transaction_.ephemeral_reads());
  const auto writes = all(transaction_.ephemeral_writes());
  // The items of a body may share their bytes.
  size_t bytes = 0;
  for (const txn::Read* read : reads)
    bytes += view_of(read->from()).size() + view_of(read->to()).size();
  for (const txn::Write* write : writes)
    bytes += view_of(write->key()).size() + view_of(write->value()).size();
  if (std::max(reads.size(), writes.size()) > txn::kEntryKeysMax || bytes > txn::kEntryBytesMax)
    return fail(txn::too_many_ephemeral_keys());
  for (const txn::Read* read : reads) RETURN_IF_ERROR(node::validate(checked_read(*read)));
  for (const txn::Write* write : writes)
    RETURN_IF_ERROR(partition::validate_key(view_of(write->key())));
  return {};
}

Request EphemeralCommit::prepare_request(const Writes& writes) const {
  const partition::Command& commit = request_.command;
  std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Write>> list;
    for (const txn::Write* write : writes) {
      const auto key = bytes_in(builder, view_of(write->key()));
      const auto value = bytes_in(builder, view_of(write->value()));
      // With this time the store refuses a Prepare that arrives after its resolution.
      list.push_back(txn::CreateWrite(builder, key, value, write->deletes(), write->ttl_ms(),
                                      run_.began.value(), write->revision(), write->keeps(),
                                      /*flushable=*/false, write->identity()));
    }
    const auto anchor = bytes_in(builder, commit.key);
    return txn::CreatePrepare(builder, run_.age.value(), anchor, builder.CreateVector(list), 0,
                              transaction_.session(), commit.operation.client,
                              transaction_.restarts());
  });
  Request request =
      txn_request(partition::kPrepare, run_.id, text_of(writes.front()->key()), std::move(body));
  request.command.heard = std::max(commit.heard, run_.began);
  if (request_.age == kNoWait) request.age = kNoWait;
  request.ephemeral = request.regroups = true;
  return request;
}

void EphemeralCommit::send_prepares(const Run& run) {
  if (!writes()) return;
  SOMETIMES(ephemeral_writes_are_prepared);
  CHECK_GT(run.began, Timestamp());
  run_ = run;
  send_round();
}

void EphemeralCommit::send_round() {
  CHECK(!round_);
  round_ = std::make_shared<Round>();
  for (const txn::Write* write : std::exchange(unprepared_, {})) {
    const std::string position = partition::position_of(view_of(write->key()));
    round_->parts[map_.owner_of(partition::space_start(position)).id].writes.push_back(write);
  }
  round_->pending.add(round_->parts.size());
  for (auto& [partition, part] : round_->parts)
    messages_.cluster().send(prepare_request(part.writes), run_.deadline,
                             [round = round_, &its = part.response](Response&& response) {
                               its = std::move(response);
                               round->pending.done();
                             });
}

Result<bool> EphemeralCommit::await_prepares(Suspend s, std::string& refusal) {
  for (Regrouping regrouping(run_.deadline); round_; send_round()) {
    round_->pending.wait(s);
    const std::shared_ptr<Round> round = std::exchange(round_, nullptr);
    for (auto& [partition, part] : round->parts) {
      Response& response = part.response;
      if (response.ok() &&
          response.body.starts_with(static_cast<char>(partition::Verdict::kPrepared)))
        continue;
      unprepared_.insert(unprepared_.end(), part.writes.begin(), part.writes.end());
      if (response.error.code == ErrorCode::kWrongPartition) continue;
      if (!response.ok()) return fail(std::move(response.error));
      // Only a batch tells a lock from a conflict.
      if (transaction_.restarts() || !response.is_locked()) refusal = std::move(response.body);
      return false;
    }
    if (unprepared_.empty()) break;
    RETURN_IF_ERROR(regrouping.pause(s));
  }
  return true;
}

Result<bool> EphemeralCommit::check(Suspend s, ReadCheck check) const {
  CHECK(is_prepared());  // EPC1
  if (!transaction_.ephemeral_reads()) return true;
  std::map<std::string, const txn::Write*, std::less<>> written;
  for (const txn::Write* write : all(transaction_.ephemeral_writes()))
    written[partition::position_of(view_of(write->key()))] = write;
  std::vector<CheckedRead> reads;
  for (const txn::Read* read : all(transaction_.ephemeral_reads())) {
    // An intent has guarded its key since its Prepare validated the same.
    const auto write = written.find(view_of(read->from()));
    if (!read->to() && write != written.end() && write->second->revision() == read->revision() &&
        write->second->identity() == read->identity())
      continue;
    reads.push_back(checked_read(*read));
    reads.back().at = std::min(reads.back().at, check.at);  // EPC3
  }
  check.at = kLatest;
  check.ephemeral = true;
  return check_reads(s, check, std::move(reads));
}

}  // namespace kahuna::node
