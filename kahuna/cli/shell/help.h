// The texts of `help` in the shell.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/cli/calls/verb.h"

namespace kahuna::cli {

// Words that begin a statement of the script language.
std::vector<std::string> statement_words();

// Whether a key follows this word.
bool takes_key(std::string_view statement);

// The help for a statement or function of the language; "" if there is none.
std::string help_of(std::string_view word);

// A summary of all statements and verbs.
std::string shell_help(const std::vector<VerbInfo>& verbs);

}  // namespace kahuna::cli
