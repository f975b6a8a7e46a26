// `kahuna user` and `kahuna role`.
#pragma once

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

std::shared_ptr<Verb> user_verb();
std::shared_ptr<Verb> role_verb();

}  // namespace kahuna::cli
