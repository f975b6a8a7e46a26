#include "kahuna/gateway/v1/transaction_state.h"

#include <optional>
#include <utility>

#include "net/codec/grpc/message.h"
#include "runtime/hash.h"

namespace kahuna::gateway::v1 {
namespace {

// Field numbers. Nodes of two versions may read each other's states, so none changes its meaning.
constexpr grpc::Number kChecksum = 1, kContent = 2;
constexpr grpc::Number kAt = 1, kAge = 2, kFailures = 3, kIsUncertain = 4, kFirstKey = 5,
                       kRanges = 6, kCertain = 7;
constexpr grpc::Number kFrom = 1, kTo = 2;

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

}  // namespace

std::string encode(const TransactionState& state) {
  grpc::Writer writer;
  writer.number(kAt, int64_t(state.reads.at.value()))
      .number(kAge, int64_t(state.age.value()))
      .number(kFailures, state.failures)
      .number(kIsUncertain, state.reads.is_uncertain ? 1 : 0)
      .text(kFirstKey, state.reads.first_key);
  write_ranges(writer, kRanges, state.reads.ranges);
  write_ranges(writer, kCertain, state.reads.certain);
  const std::string content = writer.take();
  return grpc::Writer().number(kChecksum, crc32c(as_bytes(content))).text(kContent, content).take();
}

Result<TransactionState> decode_states(std::span<const std::string_view> states) {
  if (states.empty())
    return fail(ErrorCode::kInvalid,
                "the states are missing; pass those that Transactions/Read returned, or use "
                "Transactions/Run for a transaction without reads");
  TransactionState all;
  for (const std::string_view bytes : states) {
    const grpc::Fields outer(bytes), state(outer.bytes(kContent));
    if (outer.number(kChecksum) != crc32c(as_bytes(outer.bytes(kContent))) ||
        state.number(kAt) <= 0)
      return fail(ErrorCode::kInvalid, "a state is not as Transactions/Read returned it");
    const Timestamp at(state.number(kAt)), age(state.number(kAge));
    if (all.reads.at && (all.reads.at != at || all.age != age))
      return fail(
          ErrorCode::kInvalid,
          "the states are of several transactions; pass a state to each read but the first");
    all.reads.at = at;
    all.age = age;
    all.failures = uint32_t(state.number(kFailures));
    all.reads.is_uncertain |= state.flag(kIsUncertain);
    if (all.reads.first_key.empty()) all.reads.first_key = state.text(kFirstKey);
    read_ranges(state, kRanges, all.reads.ranges);
    read_ranges(state, kCertain, all.reads.certain);
  }
  return all;
}

}  // namespace kahuna::gateway::v1
