#pragma once

#include <memory>

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

std::shared_ptr<Verb> txn_verb();

}  // namespace kahuna::cli
