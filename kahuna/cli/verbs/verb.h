// A verb that asks a cluster, in a file of its own: its words, their check, the request, the answer.
// verbs.cc in this folder lists them; parse.cc and completion know nothing else of them. An object
// reads one command line and runs once.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/cli/arguments.h"
#include "kahuna/cli/options.h"
#include "kahuna/cli/world.h"
#include "runtime/error.h"

namespace kahuna::cli {

class Verb {
 public:
  // A word after the verb. Keys and values may begin with a dash.
  struct Word {
    std::string name, help;
    std::string* target;
    bool required = true;
    // Without it, an option takes kText, a required word kBytes, and an optional word kKey. So an
    // empty target always means that an option or an optional word was left out.
    std::optional<Takes> takes;
  };
  // Words behind those, as many as are given. Without a target the verb takes none.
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
  virtual std::vector<Word> words() = 0;
  virtual Rest rest() { return {}; }
  virtual std::vector<Flag> flags() { return {}; }
  // Options with a value, each with a default.
  virtual std::vector<Word> options() { return {}; }
  // False: there is no --ephemeral.
  virtual bool is_about_keys() const { return true; }
  // What is wrong with the words; kInvalid says what to write.
  virtual Result<> check() { return {}; }
  // The exit status.
  virtual int run(World& world, const ConnectOptions& connect) = 0;
};

// New ones, for one command line.
std::vector<std::shared_ptr<Verb>> make_verbs();

inline int run_verb(World& world, const ConnectOptions& connect, const VerbOptions& options) {
  return options.verb->run(world, connect);
}

}  // namespace kahuna::cli
