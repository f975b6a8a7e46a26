// The operations, as far as the rights of one caller reach.
#pragma once

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/gateway/server/admission.h"

namespace kahuna::gateway::compat {

enum class Refusal : uint8_t {
  kEndsTheCall,
  // For streams that many requests share: only missing or wrong credentials end them.
  kAnswersTheOperation
};

// An operation on many keys is refused as a whole. Without an admission the operations are returned as they are.
std::shared_ptr<Operations> guarded(std::shared_ptr<Operations> operations,
                                    std::shared_ptr<http::Admission> admission,
                                    Refusal refusal = Refusal::kEndsTheCall);

}  // namespace kahuna::gateway::compat
