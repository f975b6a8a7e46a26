// Reads a script from a file, and its parameters from NAME=VALUE arguments.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/error.h"

namespace kahuna::cli {

using ScriptParameters = std::vector<std::pair<std::string, std::string>>;

// Reads a file in any encoding that decode_text() accepts; "-" is standard input. Errors name the file.
// kTooLarge: a script has at most 64 KiB.
Result<std::string> read_script(const std::string& file);

// Both k=5 and @k=5 give the parameter @k the value 5. kInvalid: an argument has another form, repeats
// a parameter, or names one that `script` does not use.
Result<ScriptParameters> read_parameters(const std::vector<std::string>& words,
                                         std::string_view script);

}  // namespace kahuna::cli
