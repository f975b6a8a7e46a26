#include "kahuna/gateway/v1/transaction_state.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kahuna/txn/limits.h"
#include "net/codec/grpc/message.h"
#include "runtime/hash.h"

namespace kahuna::gateway::v1 {
namespace {

// Field numbers. Nodes of two versions may read each other's states, so none changes its meaning.
constexpr grpc::Number kChecksum = 1, kContent = 2;
constexpr grpc::Number kAt = 1, kAge = 2, kFailures = 3, kIsUncertain = 4, kFirstKey = 5,
                       kRanges = 6, kCertain = 7, kClaims = 8, kHasClaimed = 9, kConflicts = 10,
                       kRestarts = 11, kConflictKey = 12, kMayHoldLocks = 13, kIsReserved = 14,
                       kIsReadOnly = 15, kLocksTaken = 16, kLocks = 17, kEarlier = 18;
constexpr grpc::Number kFrom = 1, kTo = 2, kIsExclusive = 3, kIsHeld = 4;

using Ranges = decltype(txn::ReadSet::ranges);

void write_ranges(grpc::Writer& writer, grpc::Number number, const Ranges& ranges) {
  for (const auto& [from, to] : ranges)
    writer.message(number, grpc::Writer().text(kFrom, from).text(kTo, to).take());
}

void read_ranges(const grpc::Fields& fields, grpc::Number number, Ranges& ranges) {
  for (const std::string_view bytes : fields.all(number)) {
    const grpc::Fields range(bytes);
    ranges.emplace(range.text(kFrom), range.text(kTo));
  }
}

// The number of ranges that are new to the map. The fields of a state have the same form.
size_t read_earlier(const grpc::Fields& fields, std::map<Timestamp, Ranges>& earlier) {
  if (!fields.has_message(kRanges)) return 0;
  Ranges& ranges = earlier[Timestamp(fields.number(kAt))];
  const size_t known = ranges.size();
  read_ranges(fields, kRanges, ranges);
  return ranges.size() - known;
}

size_t ranges_in(const TransactionState& state) {
  const txn::ReadSet& reads = state.reads;
  return reads.ranges.size() + reads.certain.size() + reads.claims.size() + state.locks.size();
}

void write_claims(grpc::Writer& writer, grpc::Number number, const txn::ClaimSet& claims) {
  for (const auto& [range, claim] : claims) {
    grpc::Writer item;
    item.text(kFrom, range.first).text(kTo, range.second);
    item.number(kIsExclusive, claim.exclusive ? 1 : 0).number(kIsHeld, claim.held ? 1 : 0);
    writer.message(number, item.take());
  }
}

void read_claims(const grpc::Fields& fields, grpc::Number number, txn::ClaimSet& claims) {
  for (const std::string_view bytes : fields.all(number)) {
    const grpc::Fields item(bytes);
    txn::ClaimState& claim = claims[{item.text(kFrom), item.text(kTo)}];
    claim.exclusive |= item.flag(kIsExclusive);
    claim.held |= item.flag(kIsHeld);
  }
}

std::unexpected<Error> damaged() {
  return fail(ErrorCode::kInvalid, "a state is not as Transactions/Read returned it");
}

}  // namespace

std::string encode(const TransactionState& state) {
  grpc::Writer writer;
  writer.number(kAt, int64_t(state.reads.at.value()))
      .number(kAge, int64_t(state.age.value()))
      .number(kFailures, state.failures)
      .number(kIsUncertain, state.reads.is_uncertain ? 1 : 0)
      .text(kFirstKey, state.reads.first_key)
      .number(kHasClaimed, state.reads.has_claimed ? 1 : 0)
      .number(kConflicts, state.conflicts)
      .number(kRestarts, state.restarts ? 1 : 0)
      .number(kMayHoldLocks, state.may_hold_locks ? 1 : 0)
      .number(kIsReserved, state.is_reserved ? 1 : 0)
      .text(kConflictKey, state.conflict);
  if (state.is_read_only) writer.number(kIsReadOnly, 1);
  if (state.has_explicit_locks())
    writer.number(kLocksTaken, static_cast<int64_t>(state.locks_taken));
  write_claims(writer, kLocks, state.locks);
  for (const auto& [at, ranges] : state.earlier) {
    grpc::Writer reads;
    write_ranges(reads.number(kAt, static_cast<int64_t>(at.value())), kRanges, ranges);
    writer.message(kEarlier, reads.take());
  }
  write_claims(writer, kClaims, state.reads.claims);
  write_ranges(writer, kRanges, state.reads.ranges);
  write_ranges(writer, kCertain, state.reads.certain);
  const std::string content = writer.take();
  return grpc::Writer().number(kChecksum, crc32c(as_bytes(content))).text(kContent, content).take();
}

Result<TransactionState> decode_states(std::span<const std::string_view> states,
                                       const std::function<Result<>(size_t ranges)>& admit) {
  if (states.empty())
    return fail(ErrorCode::kInvalid,
                "the states are missing; pass those that Transactions/Read returned, or use "
                "Transactions/Run for a transaction without reads");
  TransactionState all;
  bool is_first = true, has_several_times = false, has_several_ages = false;
  for (const std::string_view bytes : states) {
    const grpc::Fields outer(bytes), state(outer.bytes(kContent));
    // After a lock the next read takes the snapshot.
    const bool may_lack_time = state.number(kLocksTaken) > 0 && !state.has_message(kRanges);
    if (outer.number(kChecksum) != crc32c(as_bytes(outer.bytes(kContent))) ||
        state.number(kAt) < (may_lack_time ? 0 : 1))
      return damaged();
    const Timestamp at(state.number(kAt)), age(state.number(kAge));
    if (std::exchange(is_first, false)) {
      all.reads.at = at;
      all.age = age;
    }
    has_several_times |= all.reads.at != at;
    has_several_ages |= all.age != age;
    all.failures = uint32_t(state.number(kFailures));
    all.reads.is_uncertain |= state.flag(kIsUncertain);
    if (all.reads.first_key.empty()) all.reads.first_key = state.text(kFirstKey);
    if (state.count() > 3 * txn::kKeysMax)
      return fail(ErrorCode::kTooLarge, "the transaction reads more than " +
                                            std::to_string(txn::kKeysMax) +
                                            " keys; do it in parts");
    const size_t known = ranges_in(all);
    size_t added = 0;
    if (at == all.reads.at)
      read_ranges(state, kRanges, all.reads.ranges);
    else
      added += read_earlier(state, all.earlier);
    for (const std::string_view each : state.all(kEarlier)) {
      const grpc::Fields reads(each);
      if (reads.number(kAt) <= 0 || reads.count() > 3 * txn::kKeysMax) return damaged();
      added += read_earlier(reads, all.earlier);
    }
    read_ranges(state, kCertain, all.reads.certain);
    read_claims(state, kClaims, all.reads.claims);
    read_claims(state, kLocks, all.locks);
    if (admit) RETURN_IF_ERROR(admit(added + ranges_in(all) - known));
    all.is_read_only |= state.flag(kIsReadOnly);
    all.locks_taken = std::max(
        all.locks_taken,
        static_cast<size_t>(std::clamp<int64_t>(state.number(kLocksTaken), 0, txn::kClaimsMax)));
    all.reads.has_claimed |= state.flag(kHasClaimed);
    all.conflicts = uint32_t(state.number(kConflicts));
    all.is_reserved |= state.flag(kIsReserved);
    all.restarts |= state.flag(kRestarts);
    all.may_hold_locks |= state.flag(kMayHoldLocks);
    if (all.conflict.empty()) all.conflict = state.text(kConflictKey);
  }
  if (has_several_ages || (has_several_times && !all.has_explicit_locks()))
    return fail(ErrorCode::kInvalid,
                "the states are of several transactions; pass a state to each read but the "
                "first, and drop the states from before a read with the field queue");
  return all;
}

}  // namespace kahuna::gateway::v1
