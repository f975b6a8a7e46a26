// Between the product's values and schemas/wire.fbs. Decoders accept nothing the verifier rejects;
// what they hand out is valid for the duration of the call only.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <string>
#include <vector>

#include "kahuna/access/credentials.h"
#include "kahuna/node/api/high_water.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/transport/packed_messages.h"
#include "kahuna/node/transport/snapshot.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/types.h"
#include "runtime/error.h"
#include "runtime/host.h"
#include "runtime/reused_buffer.h"
#include "schemas/tables.h"
#include "schemas/wire_generated.h"

namespace kahuna::node {

inline constexpr uint32_t kProtocolVersion = 1;
// What people are told of a peer that does not speak it.
inline constexpr const char* kStrangeAnswer = "its answer is malformed; is a kahuna server there?";

struct HelloMember {
  NodeId node;
  std::string name;
  std::string address;
};

struct Hello {
  wire::Role role = wire::Role::Client;
  ClusterId cluster;
  NodeId node;
  Boots boots;                                  // never empty from a node
  SemanticLevel level = kCurrentSemanticLevel;  // the highest that its program knows
  Watermark watermark;
  WallTime wall;  // of nodes; 0: not told
  std::string name;
  std::string address;
  std::string refused;
  ErrorCode refused_code = ErrorCode::kOk;
  bool founded = false;
  Revision roster_revision;
  bool hears_members = false;
  uint32_t loop = 0;  // above 0: a connection of that loop alone (assembly/loop_links.h)
  std::vector<HelloMember> members;
  access::Credentials credentials;  // of a client; only decoded
  std::string progress;             // of a node: encoded BootCounters
  bool holds_level = false;         // Options::holds_level
};

std::string encode_hello(const Hello& hello);
Result<Hello> decode_hello(ByteView bytes);
WallTime decode_wall(uint64_t wall_us);

// As in runtime/reused_buffer.h. A builder does not show its capacity, so its last message counts.
inline void clear_builder(flatbuffers::FlatBufferBuilder& builder) {
  is_too_large_to_keep(builder.GetSize()) ? builder.Reset() : builder.Clear();
}

// Collects one turn's messages to one peer.
class PeerBatchBuilder {
 public:
  void add(const raft::Message& message);
  void add(const SnapshotPart& part);
  void add(const SnapshotReply& reply);
  void set_founding(std::string encoded, bool accepted);
  void set_roster(std::string encoded);
  void set_roster_revision(Revision revision);
  void set_leaving();
  void set_wall(WallTime wall);
  void add_gone(const partition::Descriptor& partition, uint64_t next_generation);
  void set_moved(std::vector<RosterMember> members);
  bool empty() const;
  size_t bytes() const { return builder_.GetSize() + packed_.bytes().size(); }
  // The encoded batch; valid until clear(), which must come before the next add().
  ByteView finish(NodeId from, NodeId to, HighWaterMarks heard);
  void clear();

  uint8_t disk_rank = 0;        // of the sender's DiskHealth
  bool is_unready = false;      // beside set_wall()
  std::string progress;         // encoded BootCounters, for the next batch alone

 private:
  PackedWriter packed_;
  flatbuffers::FlatBufferBuilder builder_{1024};
  std::vector<flatbuffers::Offset<wire::SnapshotPart>> parts_;
  std::vector<flatbuffers::Offset<wire::SnapshotReply>> part_replies_;
  std::string founding_;
  bool founding_accepted_ = false;
  std::string roster_;
  Revision roster_revision_;
  bool leaving_ = false;
  uint64_t wall_us_ = 0;
  std::vector<std::pair<partition::Descriptor, uint64_t>> gone_;
  std::vector<RosterMember> moved_;
};

// Null when the bytes do not verify.
const wire::PeerBatch* decode_peer_batch(ByteView bytes);
const wire::Request* decode_request(ByteView bytes);
const wire::Response* decode_response(ByteView bytes);

raft::Message to_message(const wire::RaftMessage& stored, NodeId from, NodeId to);
raft::Message to_message(const wire::Heartbeat& stored, bool reply, NodeId from, NodeId to);
SnapshotPart to_part(const wire::SnapshotPart& stored, NodeId from, NodeId to);
SnapshotReply to_reply(const wire::SnapshotReply& stored, NodeId from, NodeId to);

}  // namespace kahuna::node
