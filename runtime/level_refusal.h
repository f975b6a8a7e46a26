// The refusal of a feature that waits for a higher level of the cluster (docs/guides/upgrades.md).
#pragma once

#include <string>

#include "runtime/error.h"

namespace kahuna {

// `need` says that all members need this version. They may have it, under a hold.
inline Error level_refusal(const std::string& need) {
  return {ErrorCode::kVersion,
          need + "; if they have it, the level is held: run 'kahuna level release'"};
}

}  // namespace kahuna
