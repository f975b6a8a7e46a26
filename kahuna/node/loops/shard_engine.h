// The node's engine as the replicas of a loop other than its home use it: they read it directly,
// and write it on their loop's Offload (E6). The home loop carries out flushes (engine_queue.h).
#pragma once

#include <memory>

#include "kahuna/engine/engine.h"
#include "kahuna/node/loops/main_loop.h"
#include "kahuna/node/loops/shard_batches.h"
#include "runtime/timer.h"

namespace kahuna::node {

class ShardEngine final : public engine::Engine {
 public:
  // `applied`: the engine's marks before any replica runs.
  ShardEngine(engine::Engine& shared, std::shared_ptr<engine::Writer> writer, Marks applied,
              Offload& offload, MainLoop& home)
      : shared_(shared),
        writer_(std::move(writer)),
        offload_(offload),
        home_(home),
        applied_(std::move(applied)) {}

  Result<> write(const engine::WriteBatch& batch) override;  // CHECKs: only start_write() here
  void start_write(std::shared_ptr<const engine::WriteBatch> batch,
                   Callback<void(Result<>)> done) override;
  Result<bool> get(std::string_view row, std::string& value) override {
    return shared_.get(row, value);
  }
  Result<> visit_rows(const Scan& scan, const engine::RowVisitor& visit) override {
    return shared_.visit_rows(scan, visit);
  }
  uint64_t approximate_bytes(std::string_view from, std::string_view to) override {
    return shared_.approximate_bytes(from, to);
  }
  void keep(engine::Retention retention) override { shared_.keep(retention); }
  engine::Retention kept() const override { return shared_.kept(); }
  std::unique_ptr<engine::View> view(std::vector<engine::RowRange> ranges) override {
    return shared_.view(std::move(ranges));
  }
  // Of this loop's groups; of others, as of the start.
  const Marks& applied() const override { return applied_; }
  const Marks& flushed() const override { return flushed_; }
  // Written from here.
  size_t unflushed_bytes() const override { return unflushed_bytes_; }
  void flush(Callback<void(Result<>)> done) override;

  // From the home loop.
  void set_flushed(Marks marks);
  // Another loop has written the first mark of a partition of this loop.
  void set_applied(PartitionId id, raft::LogPosition mark) { applied_[id] = mark; }
  void flush_ended(Result<> result);

 private:
  void written(Result<> result);

  engine::Engine& shared_;
  const std::shared_ptr<engine::Writer> writer_;
  Offload& offload_;
  MainLoop& home_;
  Marks applied_, flushed_;
  Marks own_;  // written from here
  size_t unflushed_bytes_ = 0;
  std::shared_ptr<const engine::WriteBatch> writing_;
  Callback<void(Result<>)> write_done_, flush_done_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
