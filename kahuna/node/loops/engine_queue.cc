#include "kahuna/node/loops/engine_queue.h"

#include "runtime/probe.h"

namespace kahuna::node {

void EngineQueue::start_write(std::shared_ptr<const engine::WriteBatch> batch, Done done) {
  writes_.push_back({std::move(batch), std::move(done)});
  if (writes_.size() > 1) SOMETIMES(engine_write_waits_for_another_loops);
  next_write();
}

void EngineQueue::next_write() {
  if (writing_ || writes_.empty()) return;
  writing_ = true;
  auto batch = std::move(writes_.front().batch);
  engine_.start_write(std::move(batch), lifetime_.guard([this](Result<> result) {
    writing_ = false;
    Done done = std::move(writes_.front().done);
    writes_.pop_front();
    auto next = lifetime_.guard([this] { next_write(); });
    done(std::move(result));  // may destroy the node
    next();
  }));
}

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
