// Reads a command line into the targets of a syntax, and prints --help. The only user of CLI11.
#pragma once

#include <expected>
#include <span>

#include "kahuna/cli/arguments/syntax.h"

namespace kahuna::cli {

// Returns the index of the called verb. Otherwise it has printed the help or an error, and returns
// the exit status. The first word is the program's name.
std::expected<size_t, int> read_command_line(std::span<Syntax> verbs,
                                             const std::vector<std::string>& words, bool json);

// Prints an error in a command line, and returns the exit status.
int refuse_command_line(const Error& error, bool json);

}  // namespace kahuna::cli
