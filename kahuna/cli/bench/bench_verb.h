// The command line of `kahuna bench`.
#pragma once

#include "kahuna/cli/bench/bench.h"
#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

class BenchVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override;
  Result<> check() override;
  Result<> check_common(ConnectOptions& connect) override;
  int start(Program& program, const ConnectOptions& connect) override {
    return program.run_in_loop(*this, connect, Program::Loop::kBusy);
  }
  int run(World& world, const ConnectOptions& connect) override {
    return run_bench(world, connect, options_);
  }
  // Complete after check().
  const BenchOptions& options() const { return options_; }

 private:
  Result<> check_keys();

  BenchOptions options_;
  std::string workload_ = "mixed", duration_ = "10", warmup_ = "1", fill_ = "auto";
  std::string distribution_;  // empty: the workload's own
};

inline std::shared_ptr<Verb> bench_verb() {
  return std::make_shared<BenchVerb>();
}

}  // namespace kahuna::cli
