// A verb's declaration, as data. Parsing, validation, --help and completion all derive from it.
#pragma once

#include <deque>
#include <variant>

#include "kahuna/cli/arguments/arguments.h"

namespace kahuna::cli {

// A positional argument, or an option if its name begins with "--".
struct Parameter {
  // An option with a bool is a flag, and takes no value.
  using Target = std::variant<bool*, std::string*, std::vector<std::string>*, uint64_t*,
                              std::optional<std::string>*, std::optional<int64_t>*,
                              std::optional<uint64_t>*, std::optional<uint16_t>*>;
  struct Range {
    uint64_t min = 0, max = UINT64_MAX;
    const char* zero_means = nullptr;  // if set, 0 is valid too
  };

  bool is_option() const { return name.starts_with("--"); }

  std::string name;
  Target target;  // holds the default, and outlives the syntax
  std::string help;
  Takes type = Takes::kText;
  bool is_required = false;
  Range range;                       // of a uint64_t
  std::vector<std::string> choices;  // of a string; empty: any
  std::string section = "Options";   // of --help; empty: hidden
  bool shows_default = true;
  bool has_variable = false;  // see variable_of()
  bool is_given = false;      // by the command line or the configuration file
};

template <class T>
constexpr Takes kTakesOf = std::is_assignable_v<T&, std::string>       ? Takes::kText
                           : std::is_same_v<T, std::optional<int64_t>> ? Takes::kInteger
                                                                       : Takes::kCount;

// Selects the common options of a verb (calls/connect.h).
enum class Scope : uint8_t {
  kKeys,     // those of kCluster, and --ephemeral
  kCluster,  // --endpoints, --timeout, --json and credentials
  kMachine   // none: the verb calls no cluster
};

// By default only a required argument and the rest may be empty. So an empty target means that an
// option or an optional argument was omitted.
struct Syntax {
  void verb(std::string its_name, std::string its_summary, Scope its_scope = Scope::kKeys);
  void argument(std::string_view label, std::string& target, std::string_view help,
                Takes takes = Takes::kBytes);
  void optional(std::string_view label, std::string& target, std::string_view help,
                Takes takes = Takes::kKey);
  // Any number of further arguments.
  void rest(std::string_view label, std::vector<std::string>& target, std::string_view help);
  // The target's type decides the default of `takes`.
  template <class T>
    requires std::constructible_from<Parameter::Target, T*>
  Parameter& option(std::string_view label, T& target, std::string_view help,
                    Takes takes = kTakesOf<T>) {
    parameters.push_back({std::string(label), &target, std::string(help), takes});
    return parameters.back();
  }
  // An option with a fixed set of values, which --help lists.
  void choice(std::string_view label, std::string& target, std::vector<std::string> values,
              std::string_view help);
  // Adds another name for the last option, which --help hides.
  void alias(std::string_view label);

  // Null if there is none.
  const Parameter* find(std::string_view label) const;
  // Validates ranges and choices. kInvalid.
  Result<> check() const;

  std::string name, summary, footer;
  Scope scope = Scope::kKeys;
  bool runs_program = false;  // the rest is a program with its arguments
  std::deque<Parameter> parameters;
};

}  // namespace kahuna::cli
