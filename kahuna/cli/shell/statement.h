// Splits the input lines of `kahuna shell` into statements, and classifies each as a script, a verb or
// a shell command.
//
//   STM1 a line that the script language and a verb of the binary both know is a script, except where
//      only the verb can be meant: it has flags, or its key is no name of the language (get config/a);
//   STM2 a statement ends with its line, unless the line ends in the middle of a block or bracket;
//   STM3 the END of an IF ends its ELSE IFs, too. Further ENDs alone in the next line are passed over, so
//      that scripts in which each IF has its own mean the same.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::cli {

enum class Tongue : uint8_t {
  kNone,    // a blank line, or a comment
  kScript,  // run by a node
  kVerb,    // of the binary
  kShell    // help, exit, quit
};

struct Statement {
  Tongue tongue = Tongue::kNone;
  std::string text;
  size_t line = 1;  // the input line on which it begins
};

class Statements {
 public:
  // `verbs`: of the binary.
  explicit Statements(std::vector<std::string> verbs) : verbs_(std::move(verbs)) {}

  // The statement that ends with this line, if there is one.
  std::optional<Statement> add(std::string_view line);
  // Whether a statement is incomplete.
  bool is_open() const { return !open_.text.empty(); }
  // Discards the incomplete statement.
  void drop() { open_ = {}; }
  // Returns the incomplete statement at the end of the input.
  std::optional<Statement> rest();

  // The language of a statement that begins with this line.
  Tongue tongue_of(std::string_view line) const;

 private:
  bool is_verb(std::string_view word) const;

  const std::vector<std::string> verbs_;
  Statement open_;
  size_t lines_ = 0;
  size_t ends_left_ = 0;  // ENDs that may follow the last statement, by STM3
};

}  // namespace kahuna::cli
