// The parts of validation that the commands and the queries of transactions share.
#pragma once

#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {

inline constexpr size_t kRangesMax = 16,
                        kRowsMax = 4096;  // that every replica reads to validate one
inline constexpr int64_t kAnyRevision = -2;

inline OperationId operation_in(const txn::Id& id) {
  return {id.client(), id.sequence(), Watermark(id.birth())};
}

inline std::unexpected<Error> malformed() {
  return fail(ErrorCode::kInvalid, "the transaction is malformed");
}
inline bool is_position(std::string_view position) {
  return position.size() > 2 && position.ends_with(std::string_view("\0\1", 2));
}

inline PositionRange range_of(const txn::Read& read) {
  return {std::string(view_of(read.from())), std::string(view_of(read.to()))};
}

inline bool has_read(const Descriptor& partition, const txn::Read& read) {
  if (is_prefix_range(view_of(read.from())))
    return !read.start() || partition.covers({text_of(read.start()), text_of(read.end())});
  return read.to() ? partition.covers(range_of(read)) : partition.contains(view_of(read.from()));
}

// Whether the record has the revision and the identity that a txn::Read or txn::Write names.
inline bool is_same_record(const StateMachine::Seen& record, const auto& read,
                           SemanticLevel level) {
  if (read.revision() > kAnyRevision &&
      read.revision() != (record.alive ? record.revision.value() : -1))
    return false;
  if (read.identity() == 0 || level < kIdentityLevel) return true;
  return read.identity() == record.identity;
}

}  // namespace kahuna::partition
