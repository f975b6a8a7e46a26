// Tracks which versions a leader had applied before a timestamp was issued. Each led partition has one.
//
// A plain write takes no timestamp. It can therefore get a version below a snapshot that was issued before the write
// began, while an earlier write to another partition gets one above. A read-only transaction that shows such a
// version is *uncertain*, and must be confirmed (read_confirmation.h).
//
//   CV1 a bound (H, v) says that every write of this partition with a version up to v was applied before H was
//       issued;
//   CV2 writes share versions, so a later write with a covered version lowers the bounds;
//   CV3 an even version is a commit timestamp. It is certain at every snapshot that shows it;
//   CV4 old bounds are thinned out: their number grows with the logarithm of the term's duration.
#pragma once

#include <optional>
#include <vector>

#include "runtime/ids.h"

namespace kahuna::node {

class CertainVersions {
 public:
  // A timestamp is requested now. `last` is the highest version that the partition has applied.
  void requested(Timestamp last) { requested_ = last; }
  // The answer to that request. Does nothing if there was none since this object was made.
  void issued(Timestamp timestamp);
  // The partition has applied a write with that version.
  void applied(Timestamp version);
  // Whether the writes with that version were applied before `snapshot` was issued.
  bool is_certain(Timestamp version, Timestamp snapshot) const;
  size_t size() const { return bounds_.size(); }

 private:
  struct Bound {
    Timestamp issued, up_to;
  };
  std::vector<Bound> bounds_;  // ascending
  std::optional<Timestamp> requested_;
};

}  // namespace kahuna::node
