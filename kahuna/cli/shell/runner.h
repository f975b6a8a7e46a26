// Runs the statements of a shell, one after the other.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/shell/session.h"
#include "kahuna/cli/shell/statement.h"
#include "kahuna/client/scripts.h"

namespace kahuna::cli {

class Runner {
 public:
  // At a prompt the user sees the statement, so errors name no input line, and commands without a value
  // report their result.
  enum class Place : uint8_t { kPrompt, kInput };
  // `session` outlives it.
  Runner(Session& session, Place place, std::vector<VerbInfo> verbs)
      : session_(session), place_(place), verbs_(std::move(verbs)) {}

  // Returns the exit status. Errors are already reported.
  int run(const Statement& statement);
  // The last statement was `exit`.
  bool is_over() const { return is_over_; }

 private:
  int run_script(const Statement& statement);
  int run_verb_of(const Statement& statement);
  int run_own(const Statement& statement);
  // Names the statement after an error that does not.
  void report_line(const Statement& statement, int status) const;
  // Advice on a statement with a syntax error, or "".
  std::string advice_for(std::string_view text) const;

  Session& session_;
  const Place place_;
  const std::vector<VerbInfo> verbs_;
  bool is_over_ = false;
};

// A node's error counts lines from the start of the statement. This renumbers them from the start of
// the input, and adds the statement's line if the error names none.
std::string in_input(std::string_view reason, size_t first_line, bool is_syntax_error = false);

}  // namespace kahuna::cli
