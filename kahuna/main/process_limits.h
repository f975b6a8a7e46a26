// Explains the limits of a container or an account that keep the program from starting.
#pragma once

#include <string>

#include "runtime/error.h"

namespace kahuna {

// Fails, with the owner and the remedy, if this process may not write to the directory or create it.
Result<> check_writable(const std::string& directory);

// From now on a thread that cannot be started ends the process with a message and the status 1.
// RocksDB starts threads at any time, and catches nothing.
void explain_thread_limit();

}  // namespace kahuna
