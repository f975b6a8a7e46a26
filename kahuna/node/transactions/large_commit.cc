#include "kahuna/node/transactions/large_commit.h"

#include <algorithm>

#include "kahuna/node/transactions/read_check.h"
#include "kahuna/node/transactions/unread_keys.h"
#include "kahuna/txn/limits.h"
#include "kahuna/txn/receipts.h"
#include "kahuna/txn/timeline.h"
#include "runtime/check.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr Duration kReservationLasts = Duration::seconds(1);

// A string's heap block is aligned for a table.
const txn::Transaction& transaction_in(const Request& piece) {
  return *flatbuffers::GetRoot<txn::Transaction>(piece.command.body.data());
}

}  // namespace

LargeCommit::LargeCommit(Suspend s, Service& service, TxnMessages& messages, Timestamps& timestamps,
                         const Request& request, OperationId id, size_t bytes_max, Time& progress)
    : s_(s),
      service_(service),
      messages_(messages),
      timestamps_(timestamps),
      map_(*service.view().map()),
      request_(request),
      header_(Body<txn::Transaction>::read_again(request.command.body)),
      id_(id),
      deadline_(Deadline(now(), request.timeout).end_of_wait()),
      progress_(progress),
      sender_(s, messages.cluster(), map_, bytes_max),
      ephemeral_(messages, map_, request, *header_) {
  sender_.after_round = [this] { on_progress(); };
}

bool LargeCommit::has_outcome() const {
  return !writes_.empty() || ephemeral_.writes() || header_->records_outcome();
}

Response LargeCommit::run(const Uploaded* uploaded, Timestamp new_age) {
  SOMETIMES(transaction_in_pieces);
  age_ = header_->age() != 0 ? Timestamp(header_->age()) : new_age;
  Result<bool> valid = uploaded ? prepare_and_check(*uploaded) : false;
  const std::string note = commit_ ? text_of(header_->note()) : "";
  std::optional<TxnOutcome> outcome =
      TxnOutcome{.verdict = commit_ ? partition::Verdict::kCommitted : partition::Verdict::kAborted,
                 .commit = commit_,
                 .is_this_run = true};
  if (!uploaded || has_outcome())
    outcome = messages_.decide(s_, id_, request_.command.key, commit_,
                               std::max(deadline_, now() + Duration::seconds(1)), note,
                               request_.command.operation, txn::receipts_of(*header_));
  if (outcome && outcome->is_this_run) CHECK_EQ(outcome->commit, commit_);  // TXC2
  const bool restarts = (header_->restarts() || (writes_.empty() && size_.is_large())) && valid &&
                        outcome && outcome->verdict == partition::Verdict::kAborted &&
                        refusal_ != txn::kLockedBody;
  if (!restarts) reserve({});
  if (commit_ && header_->session() != 0) unlock();
  if (outcome && (has_record_ || ephemeral_.writes()))
    resolve(outcome->is_this_run ? commit_ : Timestamp());
  if (restarts) reserve(time_of_next_attempt());
  Response response = commit_response(outcome, std::move(valid), note, refusal_);
  response.stamp = service_.view().watermark();
  response.age = age_;
  return response;
}

Result<bool> LargeCommit::prepare_and_check(const Uploaded& uploaded) {
  RETURN_IF_ERROR(ephemeral_.validate(service_.view().level()));
  RETURN_IF_ERROR(index(uploaded));
  std::vector<const txn::Transaction*> parts;
  parts.reserve(uploaded.pieces.size());
  for (const Request& piece : uploaded.pieces) parts.push_back(&transaction_in(piece));
  RETURN_IF_ERROR(expire_unread_keys(s_, messages_, parts, deadline_));
  reserve(kReservationLasts);
  ASSIGN_OR_RETURN(began_, timestamps_.next(s_, deadline_));
  // The ephemeral keys come first, because a piece ends the claims in its partition.
  ephemeral_.send_prepares({id_, age_, began_, deadline_});
  if (auto prepared = ephemeral_.await_prepares(s_, refusal_); !prepared || !*prepared)
    return prepared;
  if (has_outcome())
    if (auto prepared = prepare(); !prepared || !*prepared) return prepared;
  ASSIGN_OR_RETURN(const Timestamp at, timestamps_.next(s_, deadline_));
  if (auto holds = ephemeral_.check(s_, {messages_, map_, id_, age_, at, deadline_});
      !holds || !*holds)
    return holds;
  for (const Request& piece : uploaded.pieces) {
    if (auto holds = check(piece, at); !holds || !*holds) return holds;
    if (MUTANT(only_the_first_piece_is_checked)) break;
  }
  commit_ = at;
  return true;
}

Result<> LargeCommit::index(const Uploaded& uploaded) {
  for (const Request& piece : uploaded.pieces) {
    const txn::Transaction& its = transaction_in(piece);
    for (const txn::Write* write : all(its.writes())) {
      const std::string_view name = view_of(write->key());
      const auto [found, is_new] = by_position_.try_emplace(partition::position_of(name));
      PieceKey& key = found->second;
      if (is_new) {
        key = {.position = found->first, .key = name, .first = writes_.size()};
        add_reserved(name, key.position);
      } else if (!write->follows() || key.first + key.count != writes_.size()) {
        return fail(ErrorCode::kInvalid, "a transaction writes each key once");
      }
      ++key.count;
      key.bytes += name.size() + view_of(write->value()).size() + view_of(write->events()).size();
      if (key.bytes > txn::kEntryBytesMax)
        return fail(ErrorCode::kTooLarge, "the writes of one key in a commit exceed 2 MiB");
      size_.add(view_of(write->value()).size());
      writes_.push_back(write);
      let_others_run(s_, size_.items);
    }
    for (const txn::Read* read : all(its.reads())) {
      const std::string_view from = view_of(read->from());
      size_.add(from.size());
      if (!read->to())
        add_reserved(partition::key_of(from), from);
      else
        for (const auto& [partition, parts] : by_partition(map_, {checked_read(*read)}))
          reserved_[partition].add(parts.front().from, parts.front().to);
      let_others_run(s_, size_.items);
    }
  }
  keys_.reserve(by_position_.size());
  for (const auto& each : by_position_) {
    keys_.push_back(each.second);
    if (keys_.size() % txn::CommitSize::kPieceItemsMax == 0) let_others_run(s_);
  }
  for (auto& [partition, keys] : reserved_) {
    let_others_run(s_);
    std::ranges::sort(keys.hashes);
    keys.hashes.erase(std::ranges::unique(keys.hashes).begin(), keys.hashes.end());
  }
  return {};
}

// --- reservations ---

// A collection's root stands for its pages, and the holder of a lock must be able to renew it.
void LargeCommit::add_reserved(std::string_view key, std::string_view position) {
  if (partition::owner_of_page(key).empty() && !key.starts_with(partition::kLockPrefix))
    reserved_[map_.owner_of(position).id].add(position, {});
}

void LargeCommit::reserve(Duration lasts) {
  std::vector<Request> requests;
  for (const auto& [partition, keys] : reserved_)
    requests.push_back(keys.request(partition, age_, lasts));
  messages_.cluster().call_all(s_, std::move(requests), now() + kReservationLasts / 3);
  renew_at_ = lasts == Duration() ? Time::max() : now() + kReservationLasts / 3;
}

void LargeCommit::on_progress() {
  progress_ = now();
  if (now() < renew_at_) return;
  reserve(kReservationLasts);
  if (!has_record_ || is_decided_) return;
  const auto shown = messages_.show(s_, {id_, request_.command.key}, renew_at_);
  is_decided_ = shown && shown->is_decided();
}

// A commit ends its session's locks in the partitions that it writes.
void LargeCommit::unlock() {
  std::vector<Request> requests;
  const partition::Descriptor* owner = nullptr;
  for (const PieceKey& key : keys_) {
    if (owner && owner->contains(key.position)) continue;
    owner = &map_.owner_of(key.position);
    std::string body = make_body([&](auto& builder) {
      return txn::CreateLock(builder, header_->session(), 0, bytes_in(builder, key.position));
    });
    requests.push_back(txn_request(partition::kTxnUnlock, request_.command.operation,
                                   std::string(key.key), std::move(body)));
  }
  messages_.cluster().call_all(s_, std::move(requests), now() + kReservationLasts / 3);
}

// Twice the time from the first attempt's start to this commit, so it grows with each conflict.
Duration LargeCommit::time_of_next_attempt() const {
  const auto millis = txn::millis_of(began_) - txn::millis_of(std::min(age_, began_));
  return txn::kShortLock + Duration::millis(std::min<int64_t>(
                               2 * millis, txn::time_for(size_.items, size_.bytes).millis()));
}

// --- the phases ---

Request LargeCommit::prepare_request(PieceSender::Keys keys) const {
  const partition::Command& command = request_.command;
  std::string body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::Write>> list;
    for (const PieceKey& key : keys)
      for (const txn::Write* write : std::span(writes_).subspan(key.first, key.count)) {
        const auto name = bytes_in(builder, key.key);
        const auto events = bytes_in(builder, view_of(write->events()));
        // A blind write gets a time too, against a Prepare that arrives after its resolution.
        const bool is_blind = write->at() == 0 || write->at() == kLatest.value();
        list.push_back(txn::CreateWrite(
            builder, name, bytes_in(builder, view_of(write->value())), write->deletes(),
            write->ttl_ms(), is_blind ? began_.value() : write->at(), write->revision(),
            write->keeps(), write->flushable(), write->identity(), write->follows(), events,
            write->lease(), write->place(), write->attached()));
      }
    flatbuffers::Offset<txn::Extent> extent;
    if (keys.empty()) {
      std::vector operations{txn_id_of(command.operation)};
      for (const txn::StoredReceipt* receipt : all(header_->receipts()))
        operations.push_back(*receipt->id());
      const auto from = bytes_in(builder, keys_.empty() ? "" : keys_.front().position);
      const auto to =
          bytes_in(builder, keys_.empty() ? "" : std::string(keys_.back().position) + '\0');
      extent = txn::CreateExtent(builder, from, to, builder.CreateVectorOfStructs(operations));
    }
    std::vector<flatbuffers::Offset<txn::Key>> names;
    if (keys.empty())
      for (const std::string& name : ephemeral_.names())
        names.push_back(txn::CreateKey(builder, bytes_in(builder, name)));
    const auto all_keys = names.empty() ? 0 : builder.CreateVector(names);
    const auto anchor = bytes_in(builder, command.key);
    return txn::CreatePrepare(builder, age_.value(), anchor, builder.CreateVector(list), all_keys,
                              header_->session(), command.operation.client, header_->restarts(),
                              /*is_piece=*/true, extent);
  });
  Request request =
      txn_request(partition::kPrepare, id_,
                  keys.empty() ? command.key : std::string(keys.front().key), std::move(body));
  request.command.heard = std::max(command.heard, began_);
  if (request_.age == kNoWait) request.age = kNoWait;
  return request;
}

Result<bool> LargeCommit::prepare() {
  const auto accept = [this](Response& response) {
    if (response.body.starts_with(static_cast<char>(partition::Verdict::kPrepared)))
      return !is_decided_;
    // Only a batch tells a lock from a conflict.
    if (header_->restarts() || !response.is_locked()) refusal_ = std::move(response.body);
    return false;
  };
  has_record_ = true;
  Response recorded = messages_.cluster().call(s_, prepare_request({}), deadline_);
  if (!recorded.ok()) return fail(std::move(recorded.error));
  if (!accept(recorded)) return false;
  const auto make = [this](PieceSender::Keys piece) {
    SOMETIMES(piece_is_prepared);
    prepared_ = std::max<size_t>(prepared_, piece.data() + piece.size() - keys_.data());
    return prepare_request(piece);
  };
  return sender_.send(keys_, deadline_, make, accept);
}

Result<bool> LargeCommit::check(const Request& piece, Timestamp at) {
  // An intent has guarded its key since its Prepare validated the same.
  const auto is_guarded = [this](const txn::Read& read) {
    const auto key = by_position_.find(view_of(read.from()));
    if (read.to() || key == by_position_.end()) return false;
    const txn::Write& write = *writes_[key->second.first];
    return write.at() == read.at() && write.revision() == read.revision() &&
           write.identity() == read.identity();
  };
  const std::vector<const txn::Read*> named = all(transaction_in(piece).reads());
  if (named.empty()) return true;
  std::vector<CheckedRead> reads;
  for (const txn::Read* read : named)
    if (!is_guarded(*read)) reads.push_back(checked_read(*read));
  if (reads.empty()) let_others_run(s_);
  std::string changed;
  Result<bool> holds =
      check_reads(s_, {messages_, map_, id_, age_, at, deadline_, &changed}, std::move(reads));
  if (!changed.empty()) refusal_ = partition::conflict_body(changed);
  on_progress();
  return holds;
}

// The anchor's leader recovers the rest after a failure.
void LargeCommit::resolve(Timestamp commit) {
  SOMETIMES(large_transaction_is_decided);
  const Time until = now() + (deadline_ - now()) / 2;
  const bool is_resolved =
      messages_.resolve(s_, id_, {.commit = commit}, ephemeral_.names(), until);
  if (sender_.resolve(id_, commit, std::span(keys_).first(prepared_), until) && is_resolved)
    (void)messages_.forget(s_, id_, request_.command.key, until);
}

}  // namespace kahuna::node
