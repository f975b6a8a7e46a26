// Works out the reply and the changes of a step, against one revision. It writes nothing, so a refusal leaves no trace,
// and a repeated command finds its first reply again.
#pragma once

#include <map>

#include "kahuna/keyspace/view.h"

namespace kahuna::keyspace {

class Evaluation {
 public:
  // `is_repeat`: leases are not looked at, since they have no history.
  Evaluation(View& view, int64_t revision, bool is_repeat = false)
      : view_(view), revision_(revision), is_repeat_(is_repeat) {}

  // Once. A range outside a transaction yields a page (pages.h).
  void run(const Ask& ask, Reply& reply);
  // In order, each key once. They make up the next revision.
  const std::vector<Pair>& changes() const { return changes_; }

 private:
  using Entries = std::vector<View::Entry>;
  StepReply run(const Step& step);
  bool holds(const Compare& compare);
  void put(const Step& step, StepReply& reply);
  void remove(const Step& step, StepReply& reply);
  void range(const Step& step, StepReply& reply);
  void page(const Ask& ask, Reply& reply);
  // Returns the first key that `bytes_max` leaves no room for, or an empty one.
  std::string select(const Selection& selection, const Entries& entries, size_t bytes_max,
                     StepReply& reply);
  // All of the range. `sees_changes`: with those of earlier steps.
  Entries entries_of(const Keys& keys, int64_t revision, bool sees_changes);
  int64_t revision_of(const Selection& selection);
  std::string value_of(const Mark& mark);
  Pair whole(const View::Entry& entry);
  void change(Pair pair);
  void refuse(Refusal refusal) { refusal_ = is_refused() ? refusal_ : refusal; }
  bool is_refused() const { return refusal_ != Refusal::kNone; }
  bool spend(size_t bytes);

  View& view_;
  const int64_t revision_;
  const bool is_repeat_;
  Refusal refusal_ = Refusal::kNone;
  std::vector<Pair> changes_;
  std::map<std::string, Mark> changed_;  // the first so many of changes_
  size_t keys_read_ = 0, bytes_read_ = 0;
};

}  // namespace kahuna::keyspace
