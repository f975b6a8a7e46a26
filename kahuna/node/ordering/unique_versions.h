// Draws versions so that each names one write of its key (partition/format/versions.h). A leader
// has one for its durable keys, and one for its ephemeral keys.
//
//   UV1 writes of different keys may have one version. A second write of a key gets a higher one;
//   UV2 every version lies in the room of a known timestamp, and so below all future timestamps;
//   UV3 at the end of the room all writes get its shared version, until a new timestamp is known.
//
// Keys share the slots of last_writes.h, so a write may draw a higher version without need.
#pragma once

#include <bitset>

#include "kahuna/node/ordering/last_writes.h"

namespace kahuna::node {

class UniqueVersions {
 public:
  using Keys = std::bitset<LastWrites::kSlots>;
  // The keys that the command may write at its own version. No client compares reserved ones.
  static Keys keys_of(const partition::Command& command);

  // The version of a write of these keys. `last` is the highest version of the earlier writes, and
  // `known` the highest timestamp or version that the write must not precede.
  Timestamp next(const Keys& keys, Timestamp last, Timestamp known) const;
  // The write has got that version.
  void add(const Keys& keys, Timestamp last, Timestamp version);

 private:
  Timestamp version_;
  Keys written_;  // at version_
};

}  // namespace kahuna::node
