// Takes the defaults of options from the environment and the configuration file.
#pragma once

#include "kahuna/cli/arguments/syntax.h"

namespace kahuna::cli {

// KAHUNA_LOG_LEVEL for --log-level.
std::string variable_of(const Parameter& option);

// For a verb with --config: stores the file's values in the targets, and then the environment's.
// `words` is the whole command line, which is read afterwards.
Result<> load_defaults(Syntax& syntax, const std::vector<std::string>& words);

// kInvalid if no source gives an option, and the environment has a misspelling of its variable.
Result<> refuse_misspelt_variables(const Syntax& syntax);

}  // namespace kahuna::cli
