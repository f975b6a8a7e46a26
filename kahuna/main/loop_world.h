// A verb's world on the production loop.
#pragma once

#include <memory>

#include "kahuna/cli/calls/world.h"
#include "net/loop.h"
#include "net/process.h"
#include "runtime/check.h"

namespace kahuna {

class LoopWorld final : public cli::World {
 public:
  // CHECKs nothing: the loop was created by the caller.
  explicit LoopWorld(std::unique_ptr<net::Loop> loop) : loop_(std::move(loop)) {}

  Host& host() override { return loop_->host(); }
  void run() override { loop_->run(); }
  void stop() override { loop_->stop(); }
  void on_signal(Callback<void(int)> task) override;
  Result<int> run_job(Callback<int(World&, cli::Job&)> task) override;
  // After run(): see net::TerminationSignals::wait().
  int wait_for_signal(Duration wait) { return signals_ ? signals_->wait(wait) : 0; }
  net::Loop& loop() { return *loop_; }

 private:
  std::unique_ptr<net::Loop> loop_;
  Callback<void(int)> on_signal_;
  std::unique_ptr<net::TerminationSignals> signals_;
};

}  // namespace kahuna
