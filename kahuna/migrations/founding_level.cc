#include "kahuna/migrations/founding_level.h"

namespace kahuna::migrations {

bool gathers_leaders(SemanticLevel founded) {
  constexpr SemanticLevel kGatheringLevel{12};
  return founded >= kGatheringLevel;
}

bool records_restores(SemanticLevel founded) {
  constexpr SemanticLevel kRestoreRecordedLevel{8};
  return founded >= kRestoreRecordedLevel;
}

}  // namespace kahuna::migrations
