// Sequences: counters that issue each number once. A sequence is a record under a reserved key that
// key requests cannot reach. Values are reserved from it in consecutive blocks, either for a single
// request or by a leader that issues them from memory (node/handlers/blocks.h).
//
//   SQ1 a value is reserved once, unless the sequence cycles, is created again, or is set to
//      continue from another value;
//   SQ2 each reservation changes the record's version, so leaders know if their block is the
//      latest;
//   SQ3 a restored sequence gives no value until somebody sets its next one, since the old cluster
//      may have given out any number of them;
//   SQ4 a transaction reads the record of a gapless sequence, and writes the count of the numbers that it has taken
//       (Keeps::kTaken). So the numbers commit or abort with it, and follow the order of commits.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/format/position.h"
#include "runtime/error.h"

namespace kahuna::partition {

inline constexpr uint8_t kSequenceType = 3;  // of a record (record.h)
inline constexpr size_t kIdempotencyBytesMax = 1024;
inline constexpr uint64_t kIdempotencyMs = 600'000;
inline constexpr uint64_t kSequenceCountMax = uint64_t{1} << 32;

struct SequenceState {
  int64_t increment = 1;
  int64_t min = 1, max = INT64_MAX;
  bool cycle = false, gapless = false;
  int64_t next = 1;
  bool exhausted = false;
  bool is_unconfirmed = false;  // SQ3
};
struct SequenceValues {
  int64_t first = 0, last = 0;
  uint64_t count = 0;
};

// Takes `count` consecutive values; `as_many`: fewer at the bound. nullopt: they do not fit.
std::optional<SequenceValues> take(SequenceState& state, uint64_t count, bool as_many);

inline bool is_sequence_key(std::string_view key) {
  return key.size() > kSequencePrefix.size() && key.starts_with(kSequencePrefix);
}
// SQ4. The record after so many single numbers were taken, or as many as it has.
std::string after_taking(std::string_view record, uint64_t count);
// The count in the value of such a write, which is decimal. 0: the value is malformed.
uint64_t count_taken(std::string_view value);
// The number that the sequence with that key gives next. kInvalid: it gives none.
Result<int64_t> next_number(std::string_view key, std::string_view record);
// The body of the reply to NextRequest::unless_gapless.
inline constexpr std::string_view kGaplessBody = "gapless";

std::optional<SequenceState> read_sequence(std::string_view value);
// `block_next` is for answers, as in schemas/sequences.fbs.
std::string write_sequence(const SequenceState& state, std::optional<int64_t> block_next = {});
std::string write_values(const SequenceValues& values);
std::optional<SequenceValues> read_values(std::string_view body);

// The body of a `sequence-next`.
struct NextRequest {
  uint64_t count = 0;
  std::string_view idempotency;
  bool as_many = false, unless_gapless = false;
};
std::optional<NextRequest> read_next(std::string_view body);
std::string write_next(const NextRequest& next);

}  // namespace kahuna::partition
