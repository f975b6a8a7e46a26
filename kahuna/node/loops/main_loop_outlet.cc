#include "kahuna/node/loops/main_loop_outlet.h"

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

ToHome& MainLoopOutlet::batch() {
  ToHome& batch = outlet_.batch();
  batch.loop = loop_;
  batch.heard = high_water_.marks();
  return batch;
}

void MainLoopOutlet::send_frame(NodeId peer, ByteView frame) {
  if (!batch().frames.add(peer, as_text(frame), bytes_max_)) SOMETIMES(shard_left_out_messages);
}

Result<> MainLoopOutlet::admit(Token) {
  if (batch().answer_bytes < bytes_max_) return {};
  SOMETIMES(shard_reads_no_more_in_this_turn);
  return fail(ErrorCode::kOverloaded, "more is read at a time than this node answers");
}

void MainLoopOutlet::on_read(Token token, Result<ReadAnswer> answer) {
  ToHome& home = batch();
  if (answer) home.answer_bytes += bytes_of(*answer);
  home.answers.emplace_back(token, std::move(answer));
}

void MainLoopOutlet::ask_write(std::shared_ptr<const engine::WriteBatch> write) {
  ToHome& home = batch();
  CHECK(home.write == nullptr);
  home.write = std::move(write);
}

}  // namespace kahuna::node
