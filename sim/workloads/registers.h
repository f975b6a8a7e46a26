// The generator of operations on registers: plain keys with conditional writes. Every run has it, and
// uses it to find out whether the cluster serves.
#pragma once

#include <memory>

#include "sim/workloads/family.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

class RegistersGenerator final : public Generator {
 public:
  explicit RegistersGenerator(Issuer& issuer);
  ~RegistersGenerator() override;
  void issue(uint64_t arrival) override;
  void read(std::string_view key, Issuer::Done done) override;
  void write(std::string_view key, ValueId value, Issuer::Done done);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kahuna::sim
