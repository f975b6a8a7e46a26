// Admits work that a frontend runs itself, without one request to the Service that stands for it.
#pragma once

#include <cstdint>

#include "kahuna/node/admission/demand.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class Admission;

class FiberPermit {
 public:
  // `admission` outlives the fiber.
  explicit FiberPermit(Admission& admission) : admission_(admission) {}
  FiberPermit(const FiberPermit&) = delete;
  FiberPermit& operator=(const FiberPermit&) = delete;
  ~FiberPermit();

  // Suspends until the client of the fiber's charge may begin the work. The wait has no timeout,
  // since a frontend bounds the open requests of a connection. Call it once at most.
  void acquire(Suspend s, Demand demand);
  // They count for the limit of the user.
  void set_response_bytes(size_t bytes) { response_bytes_ = bytes; }

 private:
  Admission& admission_;
  uint64_t permit_ = 0;
  size_t response_bytes_ = 0;
};

}  // namespace kahuna::node
