// `kahuna members can-stop` and `can-remove`, and the checks that precede `members remove`.
#pragma once

#include <string>

#include "kahuna/cli/calls/calls.h"

namespace kahuna::cli {

struct MemberQuestion {
  std::string name;
  bool is_removal = false;
  Duration wait;  // for a positive answer
};

// Prints the answer, and returns the exit status.
int answer_question(World& world, const ConnectOptions& connect, const MemberQuestion& question);

// Returns a warning, or an empty text. kInvalid: the removal needs --force.
Result<std::string> check_removal(World& world, client::Client& client,
                                  const ConnectOptions& connect, const std::string& name,
                                  bool is_forced);

}  // namespace kahuna::cli
