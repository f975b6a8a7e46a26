// Prints the outcome of a script as text or JSON.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/client/scripts.h"

namespace kahuna::cli {

// "get", "not-set", …
std::string_view name_of(client::ScriptOutcome::Kind kind);

// The exit status.
int status_of(const client::ScriptOutcome& outcome);

// The reason for a failure, as a message; empty on success.
std::string reason_of(const client::ScriptOutcome& outcome);

// To stderr, unless it is empty.
void print_warning(const std::string& warning);

// Prints to stdout. kPlain: only the values, one a line. kInteractive: also the result of a command
// without a value, and the keys of a list. kJson: all fields.
enum class Form : uint8_t { kPlain, kInteractive, kJson };
void print_outcome(const client::ScriptOutcome& outcome, Form form);

}  // namespace kahuna::cli
