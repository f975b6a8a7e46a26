// What the home loop and another loop of a node tell each other, a turn's worth at a time. Values
// only: whoever takes a batch owns everything in it.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/node/loops/journal_messages.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/node/replica/groups.h"
#include "runtime/callback.h"

namespace kahuna::node {

class Shard;
using Marks = std::map<PartitionId, raft::LogPosition>;

// An encoded PeerBatch from or to that node.
struct PeerFrame {
  NodeId peer;
  std::string bytes;
};

// Frames for another loop, of a turn or of as long as that loop takes none. One of each peer is
// always taken, so that none is left out for ever because others come before it.
class PeerFrames {
 public:
  // False: it is left out, for there would be more than `bytes_max` of them.
  bool add(NodeId peer, std::string_view bytes, size_t bytes_max) {
    const bool fits = bytes_ + bytes.size() <= bytes_max;
    const auto is_its = [peer](const PeerFrame& frame) { return frame.peer == peer; };
    if (!fits && std::any_of(frames_.begin(), frames_.end(), is_its)) return false;
    bytes_ += bytes.size();
    frames_.push_back({peer, std::string(bytes)});
    return true;
  }
  auto begin() const { return frames_.begin(); }
  auto end() const { return frames_.end(); }

 private:
  std::vector<PeerFrame> frames_;
  size_t bytes_ = 0;
};

struct ToShard {
  std::vector<Callback<void(Shard&)>> calls;  // carried out first, in order
  std::vector<LeaderChanged> leaders;         // of the partitions of other loops
  PeerFrames frames;  // verified; with messages for this loop's groups among others
  std::vector<NodeId> disconnected;
  std::vector<PartitionId> wanted;      // their leaders are about to be asked for something
  JournalReport journal;
  std::optional<Marks> flushed;         // the engine's marks, after a flush
  std::optional<Result<>> flush_ended;  // the flush that this loop asked for
};

struct ToHome {
  size_t loop = 0;
  PeerFrames frames;
  std::vector<ReplicaEvent> events;  // published first, in order
  std::vector<PartitionId> wanted;   // as in ToShard
  std::vector<JournalRequest> journal;
  bool wants_flush = false;  // one at a time
  std::vector<Callback<void()>> calls;
};

}  // namespace kahuna::node
