#include "kahuna/node/loops/engine_queue.h"

namespace kahuna::node {

void EngineQueue::flush(Done done) {
  flush_waiters_.push_back(std::move(done));
  if (!flushing_) begin_flush();
}

void EngineQueue::begin_flush() {
  flushing_ = true;
  auto waiters = std::make_shared<std::vector<Done>>(std::exchange(flush_waiters_, {}));
  engine_.flush(lifetime_.guard([this, waiters](Result<> result) {
    flushing_ = false;
    if (!flush_waiters_.empty()) begin_flush();
    if (result) on_flushed_();
    // A waiter may destroy the node.
    auto notify = lifetime_.guard([&result](Done& waiter) { waiter(result); });
    for (Done& waiter : *waiters) notify(waiter);
  }));
}

}  // namespace kahuna::node
