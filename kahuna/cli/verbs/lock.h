#pragma once

#include <memory>

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

std::shared_ptr<Verb> lock_verb();
std::shared_ptr<Verb> elect_verb();

}  // namespace kahuna::cli
