// An operator who changes a setting while the other actors of a round go on. No such change may
// alter a reply, though a quota may refuse a write.
#pragma once

#include "sim/records/actor.h"

namespace kahuna::sim::records {

// Changes one of these for the round's names: a quota, the retention, a hold, the bounds of
// partitions, or the rate limit of kLimitedUser.
void change_a_setting(Actor& actor, Transcript& transcript);

// In a run with users, some clients log in under this name once Transcript::has_user is set.
// It is the password, too.
inline constexpr const char* kLimitedUser = "limited";

}  // namespace kahuna::sim::records
