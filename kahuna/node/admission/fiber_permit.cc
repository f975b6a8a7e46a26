#include "kahuna/node/admission/fiber_permit.h"

#include <utility>

#include "kahuna/node/admission/admission.h"

namespace kahuna::node {

FiberPermit::~FiberPermit() {
  if (permit_ != 0) admission_.close(permit_, /*is_ok=*/true, response_bytes_);
}

void FiberPermit::acquire(Suspend s, Demand demand) {
  Flow* flow = s.charge() ? Flow::of(s.charge()->client()) : nullptr;
  if (!flow) return;
  permit_ = admission_.open(*flow, demand);
  if (admission_.try_admit(permit_)) return;
  await<bool>(s, [this](auto resume) {
    admission_.enqueue(permit_, [resume = std::move(resume)]() mutable { resume(true); });
  });
}

}  // namespace kahuna::node
