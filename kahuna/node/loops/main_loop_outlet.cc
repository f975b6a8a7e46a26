#include "kahuna/node/loops/main_loop_outlet.h"

#include "runtime/check.h"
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

void MainLoopOutlet::ask_write(std::shared_ptr<const engine::WriteBatch> write) {
  ToHome& outgoing = batch();
  CHECK(outgoing.write == nullptr);
  outgoing.write = std::move(write);
}

}  // namespace kahuna::node
