#include "kahuna/node/loops/main_loop_outlet.h"

#include "runtime/probe.h"

namespace kahuna::node {

ToHome& MainLoopOutlet::batch() {
  ToHome& batch = outlet_.batch();
  batch.loop = loop_;
  return batch;
}

void MainLoopOutlet::send_frame(NodeId peer, ByteView frame) {
  if (!batch().frames.add(peer, as_text(frame), bytes_max_)) SOMETIMES(shard_left_out_messages);
}

}  // namespace kahuna::node
