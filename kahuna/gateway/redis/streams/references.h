// What the removal of an entry does to the consumer groups: KEEPREF, DELREF or ACKED.
#pragma once

#include "kahuna/gateway/redis/streams/access.h"

namespace kahuna::gateway::redis::streams {

enum class Removal : uint8_t {
  kKeepsPending,
  kDropsPending,
  kOnlyAcknowledged  // an entry stays until every group has received and acknowledged it
};
std::optional<Removal> removal_named(std::string_view arg);

class References {
 public:
  // The stream outlives it, and its groups stay meanwhile.
  static Result<References> open(Stream& stream, Removal removal);

  // Precedes the removal of an entry, which need not exist. False: the entry must stay.
  Result<bool> release(StreamId id);
  // No later entry can be released.
  StreamId last_releasable() const;
  bool has_changed() const { return has_changed_; }

 private:
  References(Stream& stream, Removal removal) : groups_(stream), removal_(removal) {}

  StreamGroups groups_;
  Removal removal_;
  std::vector<Group> all_;  // empty for kKeepsPending
  bool has_changed_ = false;
};

}  // namespace kahuna::gateway::redis::streams
