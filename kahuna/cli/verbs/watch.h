#pragma once

#include <memory>

#include "kahuna/cli/verb.h"

namespace kahuna::cli {

std::shared_ptr<Verb> watch_verb();

}  // namespace kahuna::cli
