// The options of accepted connections, and of the sending of snapshots.
#pragma once

#include "kahuna/node/api/options.h"
#include "kahuna/node/api/security.h"
#include "net/codec/frame.h"

namespace kahuna::node {

struct ConnectionOptions : virtual SharedOptions {
  Security security;
  codec::FrameConnection::ClientLimits client_limits{.input_timeout = Duration::seconds(30),
                                                     .output_timeout = Duration::seconds(60)};
  // Limit of accepted connections. Beyond it long-idle ones are closed; if there are none, clients are refused.
  // The spare places are for nodes, and for connections before their handshake.
  size_t sessions_max = 20'000;
  size_t sessions_spare = 32;
  // Limit of the connections that the other loops dial to the peers, and of those that this node accepts from
  // theirs (assembly/loop_links.h). Beyond it the main loops carry the traffic.
  size_t loop_links_max = 4'096;
  // The first client was refused for lack of room.
  std::function<void()> on_crowded;
};

struct SnapshotOptions : virtual SharedOptions {
  // Limit of a partition's flushed log that is kept for lagging replicas. Beyond it the log is
  // compacted, and those replicas need a snapshot.
  size_t log_keep_bytes = size_t{64} << 20;
  // The entries behind a snapshot stay until it has arrived, while the logs of the loop are below this.
  size_t snapshot_log_bytes = SIZE_MAX;
  size_t flush_bytes = size_t{64} << 20;           // engine flush when so much was applied
  size_t snapshot_part_bytes = size_t{256} << 10;  // rows in one message of a snapshot, about
  size_t snapshot_bytes_per_second =
      size_t{16} << 20;  // sent by one loop, so that others are served; more if needed
};

}  // namespace kahuna::node
