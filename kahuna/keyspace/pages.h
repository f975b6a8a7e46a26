// A leader answers a long read in pages, so that it serves others in between. This class joins them.
//
// All pages of a range are read at the revision of the first. Pages of events are joined up to the end of a revision.
// A request for the keys of a lease that has a limit gets its first page only. Older leaders ignore that limit.
#pragma once

#include <utility>

#include "kahuna/keyspace/messages.h"

namespace kahuna::keyspace {

// A page ends with the record that passes either number.
inline constexpr size_t kPageRecords = 4096, kPageBytes = 1 << 20;
inline constexpr size_t kJoinedBytesMax = size_t{1} << 30;

class Pages {
 public:
  explicit Pages(Ask ask);
  // The request for the next page.
  const Ask& ask() const { return ask_; }
  // Takes the reply to ask(). Returns the whole reply with the last page.
  std::optional<Reply> add(Reply page);

 private:
  void join(Reply page);
  void begin_anew();

  Ask ask_;
  const Selection selection_;  // as the client has asked
  std::optional<Reply> whole_;
  size_t bytes_ = 0;
};

// Below, at or above 0, as `a` is in that field to `b`.
int compare(Field field, const Pair& a, const Pair& b);
// Sorts and cuts off at the limit. Equal pairs keep their order.
void arrange(const Selection& selection, std::vector<Pair>& pairs);
// Sets `more`, and drops the values that only the order needed.
void conclude(const Selection& selection, StepReply& reply);

}  // namespace kahuna::keyspace
