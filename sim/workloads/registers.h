// Registers: the family that every run has, and that shows whether a cluster works.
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
