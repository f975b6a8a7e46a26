// Computes the reply and the changes of a step, against one revision. It writes nothing, so a
// refusal leaves no trace, and a repeated command finds its first reply again.
#pragma once

#include <concepts>
#include <map>

#include "kahuna/keyspace/view.h"
#include "runtime/old_levels.h"

namespace kahuna::keyspace {

// The limits of one step; a transaction counts as one. Its partition serves no other request while
// it runs, and each replica holds all its changes in memory.
struct StepLimits {
  size_t keys_read, changes;
  size_t changed_key_bytes;  // of a step with more than kChangesMax changes
};
inline constexpr StepLimits kFormerStepLimits{65'536, kChangesMax, SIZE_MAX};
inline constexpr StepLimits kStepLimits{size_t{1} << 22, size_t{1} << 18, size_t{1} << 26};
// Each step of a transaction may leave one shared place unfilled. The changes of more steps are
// sorted by key, and fill their places.
static_assert(kChangesMax + kStepLimits.changes / kSharersMax + kTxnStepsMax < 1 << 16);

class Evaluation {
 public:
  // `is_repeat`: leases are not looked at, since they have no history.
  Evaluation(View& view, int64_t revision, SemanticLevel level = kCurrentSemanticLevel,
             bool is_repeat = false)
      : view_(view),
        revision_(revision),
        limits_(level >= kLargeStepLevel ? kStepLimits : kFormerStepLimits),
        is_repeat_(is_repeat) {}

  // Call it once. A range outside a transaction yields a page (pages.h).
  void run(const Request& request, Reply& reply);
  // In order, each key once. They make up the next revision.
  const std::vector<Pair>& changes() const { return changes_; }

 private:
  using Entries = std::vector<View::Entry>;
  StepReply run(const Step& step);
  bool holds(const Compare& compare);
  void put(const Step& step, StepReply& reply);
  void remove(const Step& step, StepReply& reply);
  void range(const Step& step, StepReply& reply);
  void page(const Request& request, Reply& reply);
  // Adds to the pairs of lower keys that `reply` has, and keeps those within the limit.
  // Returns the first key that `bytes_max` leaves no room for, or an empty one.
  std::string select(const Selection& selection, const Entries& entries, size_t bytes_max,
                     StepReply& reply);
  // Passes the whole range to `take` in ascending batches, none of them empty, until a refusal.
  // `sees_changes`: with those of earlier steps.
  void scan(const Keys& keys, int64_t revision, bool sees_changes,
            const std::invocable<Entries&> auto& take);
  void merge_changes(const Keys& keys, Entries& entries);
  int64_t revision_of(const Selection& selection);
  std::string value_of(const View::Entry& entry);
  Pair whole(const View::Entry& entry);
  void change(Pair pair);
  void refuse(Refusal refusal) { refusal_ = is_refused() ? refusal_ : refusal; }
  bool is_refused() const { return refusal_ != Refusal::kNone; }
  bool spend(size_t bytes);

  View& view_;
  const int64_t revision_;
  const StepLimits limits_;
  const bool is_repeat_;
  Refusal refusal_ = Refusal::kNone;
  std::vector<Pair> changes_;
  std::map<std::string, size_t> changed_;  // indexes of the first so many of changes_
  size_t inner_steps_ = 0, keys_read_ = 0, bytes_read_ = 0, changed_key_bytes_ = 0;
};

}  // namespace kahuna::keyspace
