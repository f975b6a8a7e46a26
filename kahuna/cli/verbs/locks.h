#pragma once

#include <memory>

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

std::shared_ptr<Verb> renew_verb();
std::shared_ptr<Verb> unlock_verb();
std::shared_ptr<Verb> locks_verb();

}  // namespace kahuna::cli
