// The interface of a verb that calls a cluster: it declares its arguments, validates them, and runs.
// verbs/verbs.cc lists the verbs; parse.cc and completion know them only through this interface. An
// object reads one command line and runs once.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/cli/arguments/arguments.h"
#include "kahuna/cli/calls/world.h"
#include "kahuna/cli/options.h"
#include "runtime/error.h"

namespace kahuna::cli {

class Verb {
 public:
  // A positional argument, or an option with a value. Keys and values may begin with a dash.
  struct Argument {
    std::string name, help;
    std::string* target;
    bool required = true;
    // By default an option takes kText, a required argument kBytes, and an optional argument kKey. So
    // an empty target always means that an option or an optional argument was omitted.
    std::optional<Takes> takes;
  };
  // Any number of further arguments. Without a target the verb takes none.
  struct Rest {
    std::string name, help;
    std::vector<std::string>* target = nullptr;
  };
  struct Flag {
    std::string name, help;  // "--name"
    bool* target;
  };

  virtual ~Verb() = default;
  virtual std::string_view name() const = 0;
  virtual std::string_view help() const = 0;
  virtual std::vector<Argument> arguments() = 0;
  virtual Rest rest() { return {}; }
  virtual std::vector<Flag> flags() { return {}; }
  // Options with a value, each with a default.
  virtual std::vector<Argument> options() { return {}; }
  // False: there is no --ephemeral.
  virtual bool is_about_keys() const { return true; }
  // Validates the arguments. kInvalid says what to write.
  virtual Result<> check() { return {}; }
  // Returns the exit status.
  virtual int run(World& world, const ConnectOptions& connect) = 0;
};

// Creates all verbs, for one command line.
std::vector<std::shared_ptr<Verb>> make_verbs();

inline int run_verb(World& world, const ConnectOptions& connect, const VerbOptions& options) {
  return options.verb->run(world, connect);
}

}  // namespace kahuna::cli
