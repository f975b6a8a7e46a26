#include "kahuna/node/transactions/large_commit.h"

#include <algorithm>

#include "kahuna/node/transactions/read_check.h"
#include "kahuna/node/transactions/unread_keys.h"
#include "kahuna/txn/limits.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

constexpr Duration kReservationLasts = Duration::seconds(1);

// A string's heap block is aligned for a table.
const txn::Transaction& transaction_in(const Request& piece) {
  return *flatbuffers::GetRoot<txn::Transaction>(piece.command.body.data());
}

}  // namespace

LargeCommit::LargeCommit(CommitRun& run, const Uploaded* uploaded, Time& progress)
    : run_(run),
      messages_(run.world().messages),
      map_(run.world().map),
      uploaded_(uploaded),
      progress_(progress),
      sender_(run.s, messages_.cluster(), map_, run.world().bytes_max) {
  sender_.after_round = [this] { on_progress(); };
}

Result<> LargeCommit::begin() {
  SOMETIMES(transaction_in_pieces);
  if (!uploaded_) return {};
  RETURN_IF_ERROR(index());
  std::vector<const txn::Transaction*> parts;
  parts.reserve(uploaded_->pieces.size());
  for (const Request& piece : uploaded_->pieces) parts.push_back(&transaction_in(piece));
  return expire_unread_keys(run_.s, messages_, parts, run_.deadline());
}

Result<bool> LargeCommit::prepare() {
  if (!uploaded_) return false;
  reserve(kReservationLasts);
  ASSIGN_OR_RETURN(began_, run_.date_writes());
  // The ephemeral keys come first, because a piece ends the claims in its partition.
  run_.send_ephemeral_prepares();
  if (auto prepared = run_.await_ephemeral_prepares(); !prepared || !*prepared) return prepared;
  return run_.has_outcome() ? prepare_persistent() : true;
}

Result<bool> LargeCommit::check(Timestamp at) {
  for (const Request& piece : uploaded_->pieces) {
    if (auto holds = check_piece(piece, at); !holds || !*holds) return holds;
  }
  return true;
}

void LargeCommit::end(const std::optional<TxnOutcome>& outcome, bool has_failed) {
  const bool restarts = (run_.body().restarts() || (writes_.empty() && size_.is_large())) &&
                        !has_failed && outcome &&
                        outcome->verdict == partition::Verdict::kAborted && !run_.has_met_a_lock();
  if (!restarts) reserve({});
  if (run_.commit() && run_.body().session() != 0) unlock();
  if (outcome && (has_record_ || !run_.ephemeral_keys().empty()))
    resolve(outcome->is_this_run ? run_.commit() : Timestamp());
  if (restarts) reserve(time_of_next_attempt());
}

Result<> LargeCommit::index() {
  for (const Request& piece : uploaded_->pieces) {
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
      let_others_run(run_.s, size_.items);
    }
    for (const txn::Read* read : all(its.reads())) {
      const std::string_view from = view_of(read->from());
      size_.add(from.size());
      if (!read->to())
        add_reserved(partition::key_of(from), from);
      else
        for (const auto& [partition, parts] : by_partition(map_, {checked_read(*read)}))
          reserved_[partition].add(parts.front().from, parts.front().to);
      let_others_run(run_.s, size_.items);
    }
  }
  keys_.reserve(by_position_.size());
  for (const auto& each : by_position_) {
    keys_.push_back(each.second);
    if (keys_.size() % txn::CommitSize::kPieceItemsMax == 0) let_others_run(run_.s);
  }
  for (auto& [partition, keys] : reserved_) {
    let_others_run(run_.s);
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
    requests.push_back(keys.request(partition, run_.age(), lasts));
  messages_.cluster().call_all(run_.s, std::move(requests), run_.now() + kReservationLasts / 3);
  renew_at_ = lasts == Duration() ? Time::max() : run_.now() + kReservationLasts / 3;
}

void LargeCommit::on_progress() {
  progress_ = run_.now();
  if (run_.now() < renew_at_) return;
  reserve(kReservationLasts);
  if (!has_record_ || is_decided_) return;
  const auto shown = messages_.show(run_.s, {run_.id(), run_.anchor()}, renew_at_);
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
      return txn::CreateLock(builder, run_.body().session(), 0, bytes_in(builder, key.position));
    });
    requests.push_back(txn_request(partition::kTxnUnlock, run_.request().command.operation,
                                   std::string(key.key), std::move(body)));
  }
  messages_.cluster().call_all(run_.s, std::move(requests), run_.now() + kReservationLasts / 3);
}

// Twice the time from the first attempt's start to this commit, so it grows with each conflict.
Duration LargeCommit::time_of_next_attempt() const {
  const auto millis = txn::millis_of(began_) - txn::millis_of(std::min(run_.age(), began_));
  return kShortLock + Duration::millis(std::min<int64_t>(
                          2 * millis, txn::time_for(size_.items, size_.bytes).millis()));
}

// --- the phases ---

// The extent also spans partitions that the transaction does not write.
std::vector<std::string_view> LargeCommit::sample_keys() const {
  std::vector<std::string_view> samples;
  size_t room = run_.world().bytes_max / 2;
  for (auto next = keys_.begin(); next != keys_.end();) {
    const partition::Descriptor& owner = map_.owner_of(next->position);
    next = std::ranges::partition_point(
        next, keys_.end(), [&](const PieceKey& key) { return owner.contains(key.position); });
    const std::string_view key = std::prev(next)->key;
    constexpr size_t kTableBytes = 24;
    if (key.size() + kTableBytes > room) break;
    room -= key.size() + kTableBytes;
    samples.push_back(key);
  }
  return samples;
}

Result<bool> LargeCommit::prepare_persistent() {
  const auto accept = [this](Response& response) {
    return run_.accept_prepare(response) && !is_decided_;
  };
  CommitRun::Record record{.extent = partition::PositionRange(), .samples = sample_keys()};
  if (!keys_.empty())
    record.extent = {std::string(keys_.front().position),
                     std::string(keys_.back().position) + '\0'};
  has_record_ = true;
  Response recorded = messages_.cluster().call(
      run_.s, run_.prepare_request({}, &record, /*is_piece=*/true), run_.deadline());
  if (!recorded.ok()) return fail(std::move(recorded.error));
  if (!accept(recorded)) return false;
  const auto make = [this](PieceSender::Keys piece) {
    SOMETIMES(piece_is_prepared);
    prepared_ = std::max<size_t>(prepared_, piece.data() + piece.size() - keys_.data());
    std::vector<const txn::Write*> writes;
    for (const PieceKey& key : piece)
      for (const txn::Write* write : std::span(writes_).subspan(key.first, key.count))
        writes.push_back(write);
    return run_.prepare_request(writes, nullptr, /*is_piece=*/true);
  };
  return sender_.send(keys_, run_.deadline(), make, accept);
}

Result<bool> LargeCommit::check_piece(const Request& piece, Timestamp at) {
  const std::vector<const txn::Read*> named = all(transaction_in(piece).reads());
  if (named.empty()) return true;
  std::vector<CheckedRead> reads;
  for (const txn::Read* read : named)
    if (const auto key = by_position_.find(view_of(read->from()));
        key == by_position_.end() || !CommitRun::guards(*writes_[key->second.first], *read))
      reads.push_back(checked_read(*read));
  if (reads.empty()) let_others_run(run_.s);
  Result<bool> holds = run_.check_reads(std::move(reads), at);
  on_progress();
  return holds;
}

// The anchor's leader recovers the rest after a failure.
void LargeCommit::resolve(Timestamp commit) {
  SOMETIMES(large_transaction_is_decided);
  const Time until = run_.now() + (run_.deadline() - run_.now()) / 2;
  const bool is_resolved =
      messages_.resolve(run_.s, run_.id(), {.commit = commit}, run_.ephemeral_keys(), until);
  if (sender_.resolve(run_.id(), commit, std::span(keys_).first(prepared_), until) && is_resolved)
    (void)messages_.forget(run_.s, run_.id(), run_.anchor(), until);
}

}  // namespace kahuna::node
