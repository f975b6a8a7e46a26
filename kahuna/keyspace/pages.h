// Joins the pages of a long read. A leader replies in pages, to serve other requests in between.
//
// All pages of a range are read at the revision of the first. Pages of events are joined up to the end of a revision.
// A request for the keys of a lease that has a limit gets its first page only.
// A deletion whose previous pairs do not fit into its reply runs without them, and a range then reads them from the history.
#pragma once

#include <utility>

#include "kahuna/keyspace/messages.h"

namespace kahuna::keyspace {

// A page ends with the record that passes either number.
inline constexpr size_t kPageRecords = 4096, kPageBytes = 1 << 20;
inline constexpr size_t kJoinedBytesMax = size_t{1} << 30;

class Pages {
 public:
  // A range or deletion with more than `pairs_bytes_max` ends early with Reply::omits_pairs. The
  // caller then reads the pairs at the reply's revision, or before the deletion. 0: no such limit.
  explicit Pages(Request request, size_t pairs_bytes_max = 0);
  // The request for the next page.
  const Request& request() const { return request_; }
  // Takes the reply to request(). Returns the whole reply with the last page.
  std::optional<Reply> add(Reply page);
  // A write has happened, whatever becomes of the next page.
  bool has_written() const { return deletion_.has_value(); }

 private:
  std::optional<Reply> add_to_deletion(Reply page);
  std::optional<Reply> add_to_read(Reply page);
  void join(Reply page);
  void restart();

  Request request_;
  Selection selection_;  // of the whole range
  bool reads_previous_later_ = false;
  std::optional<Reply> deletion_;  // waits for its previous pairs
  std::optional<Reply> whole_;
  size_t bytes_ = 0, pairs_bytes_max_;
};

// Below, at or above 0, as `a` is in that field to `b`.
int compare(Field field, const Pair& a, const Pair& b);
// Sorts and cuts off at the limit. Equal pairs keep their order.
void arrange(const Selection& selection, std::vector<Pair>& pairs);
// Sets `more`, and drops the values that only the order needed.
void conclude(const Selection& selection, StepReply& reply);

}  // namespace kahuna::keyspace
