// One-shot transactions: conditions, the steps to run if all hold, and the steps to run otherwise.
// A partition evaluates one in a single entry, or a coordinator does after it has read the keys.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kahuna/partition/indexes/head_cache.h"
#include "runtime/error.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {

// The numbers of schemas/txn.fbs.
struct Condition {
  enum class Of : uint8_t {
    kValue = 0,     // never holds when there is no such key
    kVersion = 1,   // 0: there is no such key
    kCreated = 2,   // likewise
    kWrites = 3,    // since its creation, inclusive; 0: likewise
    kRevision = 4,  // -1: likewise
    kLease = 5
  };
  enum class Relation : uint8_t { kEqual = 0, kNotEqual = 1, kLess = 2, kGreater = 3 };
};
struct Step {
  enum class What : uint8_t { kGet = 0, kPut = 1, kDelete = 2 };
};

bool holds(const txn::Condition& condition, const Head& found);
// For a condition on the value of a key that exists.
bool holds_for_value(const txn::Condition& condition, std::string_view found);
// kInvalid: the condition names an unusable version (format/versions.h).
Result<> check_usable(const txn::Condition& condition, const Head& found);

// A get has all that it found. Other steps report only whether they changed something.
struct StepResult {
  bool done = false;
  std::string value;
  Revision revision;
  Timestamp version;
  Origin created;
  uint64_t ttl_ms = 0, lease = 0;
};
// `is_own`: the transaction has written the key, so the result has no revision or version.
StepResult result_of(const Head& found, uint64_t ttl_ms, bool is_own);
// txn::Results
std::string results_of(bool held, const std::vector<StepResult>& results);
// False for puts alone, whose client knows their results.
bool has_results(const flatbuffers::Vector<flatbuffers::Offset<txn::Step>>* steps);
// The note (format/notes.h) for the retries of a plan. Its summary has only `held`.
std::string note_of_plan(bool held, std::string_view results, bool keeps_results);

}  // namespace kahuna::partition
