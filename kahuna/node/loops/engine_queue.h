// One engine for the replicas of several loops: their flushes go one at a time, and
// each covers what was written before it was asked for. Lives on the home loop,
// whose own replicas use it like the engine itself. With one loop there is none.
#pragma once

#include <memory>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/node/loops/shard_batches.h"
#include "runtime/timer.h"

namespace kahuna::node {

class EngineQueue final : public engine::Engine {
 public:
  // `on_flushed` runs after every flush that ended well, before those who asked for it hear.
  EngineQueue(engine::Engine& engine, Callback<void()> on_flushed)
      : engine_(engine), on_flushed_(std::move(on_flushed)) {}

  Result<> write(const engine::WriteBatch& batch) override { return engine_.write(batch); }
  void start_write(std::shared_ptr<const engine::WriteBatch> batch,
                   Callback<void(Result<>)> done) override {
    engine_.start_write(std::move(batch), std::move(done));
  }
  Result<bool> get(std::string_view row, std::string& value) override {
    return engine_.get(row, value);
  }
  Result<> visit_rows(const Scan& scan, const engine::RowVisitor& visit) override {
    return engine_.visit_rows(scan, visit);
  }
  uint64_t approximate_bytes(std::string_view from, std::string_view to) override {
    return engine_.approximate_bytes(from, to);
  }
  uint64_t stored_bytes() const override { return engine_.stored_bytes(); }
  Usage usage() const override { return engine_.usage(); }
  bool awaits_horizon() const override { return engine_.awaits_horizon(); }
  void keep(engine::Retention retention) override { engine_.keep(retention); }
  engine::Retention kept() const override { return engine_.kept(); }
  std::unique_ptr<engine::View> view(std::vector<engine::RowRange> ranges) override {
    return engine_.view(std::move(ranges));
  }
  const Marks& applied() const override { return engine_.applied(); }
  const Marks& flushed() const override { return engine_.flushed(); }
  size_t unflushed_bytes() const override { return engine_.unflushed_bytes(); }
  // Never refused: while a flush is under way, the next one begins after it.
  void flush(Callback<void(Result<>)> done) override;

 private:
  using Done = Callback<void(Result<>)>;
  void begin_flush();

  engine::Engine& engine_;  // whose completions end with it, so this goes first
  Callback<void()> on_flushed_;
  std::vector<Done> flush_waiters_;  // for the next flush
  bool flushing_ = false;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
