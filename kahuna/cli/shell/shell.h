// `kahuna shell`.
#pragma once

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

// Returns the verbs that the shell offers.
using ListVerbs = std::vector<VerbInfo> (*)();
std::shared_ptr<Verb> make_shell(ListVerbs list);

}  // namespace kahuna::cli
