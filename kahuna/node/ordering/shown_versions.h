// Marks the keys whose newest version a client has read. Writes share versions, so without a mark
// a condition on that version would pass after a later write. A leader has one for its durable
// keys, and one for its ephemeral keys. Only a cluster below kUniqueVersionsLevel uses the marks:
// its members cannot thin out the history that unique_versions.h leaves.
//
//   SHV1 while a key has a mark, each of its writes draws a version above all earlier ones;
//   SHV2 a read shows a version only after the writes from before the mark are applied;
//   SHV3 a mark ends once those writes are applied and the partition has drawn a higher version;
//   SHV4 a mark ends with the term, since the next leader writes above a new timestamp.
//
// Keys share the slots of last_writes.h, so a write may draw a new version without need.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/node/api/reading.h"

namespace kahuna::node {

// The keys that the answer shows at `last`, the partition's newest version. No later write draws an
// older version, and a snapshot protects its versions itself.
std::vector<std::string> keys_shown(const ReadRequest& request, const ReadAnswer& answer,
                                    Timestamp last);
// The keys of a plan's gets, and of its conditions on a version.
std::vector<std::string> keys_shown(const partition::Command& command);

class ShownVersions {
 public:
  // `last_write` is the entry of the key's last proposed write. Returns the entry of SHV2.
  Index mark(std::string_view key, Timestamp version, Index last_write = {});
  // Marks all keys until `last`, the end of the log, is applied, so that a scan waits only once.
  // Returns the entry of SHV2.
  Index mark_all(Index last);

  // SHV1, SHV3. `last` is the highest version that an earlier command draws.
  bool needs_new_version(const partition::Command& command, Timestamp last, Index applied = {});
  // The same for a write whose keys are not known.
  bool has_marks(Timestamp last, Index applied = {});

 private:
  struct Mark {
    Timestamp version;
    Index since;  // the last write that may share its version with an earlier one

    bool lasts(Timestamp last, Index applied) const { return version >= last || since > applied; }
  };
  bool is_marked(std::string_view key, Timestamp last, Index applied);

  std::unordered_map<size_t, Mark> marks_;  // by slot
  Mark newest_;                             // the maxima of all marks
  std::optional<Index> all_since_;
};

}  // namespace kahuna::node
