#include "kahuna/node/transactions/read_confirmation.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/node/ordering/read_barriers.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

// RCF3: 4, 16, 64 and then 256 ms.
uint32_t linger_ms(uint32_t attempt) {
  return attempt <= 1 ? 0 : 1u << (2 * std::min(attempt - 1, 4u));
}

template <class MakeBarrier>
Request barrier_request(const ReadCheck& check, PartitionId partition, MakeBarrier make) {
  const txn::Id id{check.id.client, check.id.sequence, 0};
  Request request = txn_request(partition::kTxnBarrier, check.id, {},
                                make_body([&](auto& builder) { return make(builder, &id); }));
  request.partition = partition;
  request.at = check.at;
  request.regroups = true;
  return request;
}

// RCF2. Returns 0 if a barrier was lost.
Timestamp certain_timestamp(Suspend s, ReadCheck check, Timestamps& timestamps,
                            const std::vector<CheckedRead>& reads, uint32_t attempt) {
  const auto step_deadline = [&] {
    return std::min(check.deadline, s.fibers().clock().now() + ReadBarriers::kLasts);
  };
  const auto parts = by_partition(check.map, reads);
  std::vector<Request> raises;
  raises.reserve(parts.size());
  for (const auto& part : parts)
    raises.push_back(barrier_request(check, part.first, [&](auto& builder, const txn::Id* id) {
      std::vector<flatbuffers::Offset<txn::Read>> list;
      for (const CheckedRead& read : part.second) list.push_back(put_checked_read(builder, read));
      return txn::CreateBarrier(builder, id, builder.CreateVector(list));
    }));
  const std::vector<Response> raised =
      check.messages.cluster().call_all(s, std::move(raises), step_deadline());
  Result<Timestamp> issued = fail(ErrorCode::kUnavailable, "a barrier was not raised");
  if (std::ranges::all_of(raised, &Response::ok)) issued = timestamps.next(s, step_deadline());
  if (issued) check.at = *issued;

  std::vector<Request> lowers;
  auto answer = raised.begin();
  for (const auto& part : parts) {
    const auto barrier = Body<txn::Barrier>::read((answer++)->body);
    lowers.push_back(barrier_request(check, part.first, [&](auto& builder, const txn::Id* id) {
      return txn::CreateBarrier(builder, id, 0, /*lowers=*/true,
                                barrier ? (*barrier)->applied() : 0, linger_ms(attempt));
    }));
  }
  const std::vector<Response> lowered =
      check.messages.cluster().call_all(s, std::move(lowers), step_deadline());
  return issued && std::ranges::all_of(lowered, &Response::ok) ? *issued : Timestamp();
}

Result<std::vector<CheckedRead>> reads_to_confirm(const txn::Confirm& confirm) {
  const Timestamp at(confirm.at());
  std::vector<CheckedRead> reads;
  for (const txn::Key* key : all(confirm.keys())) {
    RETURN_IF_ERROR(partition::validate_key(view_of(key->bytes())));
    reads.push_back({.from = partition::position_of(view_of(key->bytes())), .at = at});
  }
  for (const txn::Read* read : all(confirm.reads())) {
    reads.push_back({.from = text_of(read->from()), .to = text_of(read->to()), .at = at});
    RETURN_IF_ERROR(validate(reads.back()));
  }
  return reads;
}

}  // namespace

Result<Confirmation> confirm_reads(Suspend s, ReadCheck check, Timestamps& timestamps,
                                   const std::vector<CheckedRead>& reads, uint32_t attempt) {
  ASSIGN_OR_RETURN(check.at, timestamps.next(s, check.deadline));
  const Result<bool> holds = check_reads(s, check, reads);
  // Barriers read no rows, so they also serve a range that is too large for a check.
  if (!holds && holds.error().code != ErrorCode::kTooLarge) return fail(holds.error());
  if (holds && *holds) return Confirmation{.holds = true};
  SOMETIMES(uncertain_reader_begins_again);
  if (attempt == 0) return Confirmation();
  return Confirmation{.next = certain_timestamp(s, check, timestamps, reads, attempt)};
}

Response serve_confirm(Suspend s, const ReadCheck& check, Timestamps& timestamps,
                       const Request& request) {
  const auto body = Body<txn::Confirm>::read(request.command.body);
  if (!body) return {.error = {ErrorCode::kInvalid, "the transaction is malformed"}};
  const auto reads = reads_to_confirm(**body);
  if (!reads) return {.error = reads.error()};
  const auto confirmed = confirm_reads(s, check, timestamps, *reads, (*body)->attempt());
  if (!confirmed) return {.error = confirmed.error()};
  return {.answer = confirmed->holds ? Answer::kDone : Answer::kNotSet, .version = confirmed->next};
}

}  // namespace kahuna::node
