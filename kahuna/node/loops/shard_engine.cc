#include "kahuna/node/loops/shard_engine.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

Result<> ShardEngine::write(const engine::WriteBatch&) {
  UNREACHABLE("a shard writes in the background");
}

void ShardEngine::start_write(std::shared_ptr<const engine::WriteBatch> batch,
                              Callback<void(Result<>)> done) {
  CHECK(!write_done_);
  writing_ = batch;
  write_done_ = std::move(done);
  auto result = std::make_shared<Result<>>();
  offload_.run(
      [weak = std::weak_ptr(writer_), batch = std::move(batch), result] {
        if (const auto writer = weak.lock()) *result = writer->write(*batch);
      },
      lifetime_.guard([this, result] { written(std::move(*result)); }));
}

void ShardEngine::written(Result<> result) {
  CHECK(static_cast<bool>(write_done_));
  auto batch = std::exchange(writing_, nullptr);
  if (result) {
    unflushed_bytes_ += batch->size_bytes();
    for (const auto& [group, mark] : batch->marks()) applied_[group] = own_[group] = mark;
  }
  std::exchange(write_done_, nullptr)(std::move(result));
}

void ShardEngine::flush(Callback<void(Result<>)> done) {
  CHECK(!flush_done_);  // Groups flushes once at a time
  flush_done_ = std::move(done);
  home_.ask_flush();
}

void ShardEngine::set_flushed(Marks marks) {
  flushed_ = std::move(marks);
  // The flush may have covered the write in progress. The replicas must not see that before its end.
  for (const auto& [group, mark] : writing_ ? writing_->marks() : Marks()) {
    const auto flushed = flushed_.find(group);
    if (flushed == flushed_.end() || flushed->second != mark) continue;
    SOMETIMES(flush_overtakes_the_end_of_a_write);
    if (const auto before = applied_.find(group); before != applied_.end())
      flushed->second = before->second;
    else
      flushed_.erase(flushed);
  }
  bool all = std::all_of(own_.begin(), own_.end(), [&](const auto& own) {
    auto at = flushed_.find(own.first);
    return at != flushed_.end() && at->second >= own.second;
  });
  if (all) unflushed_bytes_ = 0;
}

void ShardEngine::flush_ended(Result<> result) {
  CHECK(static_cast<bool>(flush_done_));
  std::exchange(flush_done_, nullptr)(std::move(result));
}

}  // namespace kahuna::node
