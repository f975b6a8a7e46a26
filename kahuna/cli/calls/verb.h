// The interface of every verb: it declares its arguments, validates them, and runs. An object reads
// one command line and runs once.
#pragma once

#include <expected>
#include <memory>

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/world.h"
#include "kahuna/cli/output/exit_status.h"

namespace kahuna::cli {

class Verb;
struct ServerOptions;

// The parts of the program that kahuna/main provides. Both calls return the exit status.
class Program {
 public:
  // kBusy serves many connections. kDaemon resets inherited signal settings.
  enum class Loop : uint8_t { kLight, kBusy, kDaemon };
  virtual ~Program() = default;
  // Creates an event loop, and calls verb.run().
  virtual int run_in_loop(Verb& verb, const ConnectOptions& connect, Loop loop) = 0;
  virtual int serve(const ServerOptions& options) = 0;
};

// The methods are called in this order.
class Verb {
 public:
  virtual ~Verb() = default;
  // Names the verb, and binds its arguments to members.
  virtual void declare(Syntax& syntax) = 0;
  // Validates the arguments. kInvalid says what to write.
  virtual Result<> check() { return {}; }
  // The same for the common options, which it may change.
  virtual Result<> check_common(ConnectOptions&) { return {}; }
  // A verb overrides this to choose another event loop, or to work without one and without run().
  // The shell skips it. Returns the exit status, as run() does.
  virtual int start(Program& program, const ConnectOptions& connect) {
    return program.run_in_loop(*this, connect, Program::Loop::kLight);
  }
  virtual int run(World&, const ConnectOptions&) { return kUsage; }
};

using MakeVerb = std::shared_ptr<Verb> (*)();
struct VerbInfo {
  std::string name;
  std::vector<std::string> flags;  // "--json", …
  MakeVerb make = nullptr;
};
VerbInfo describe_verb(MakeVerb make);
std::vector<std::string> names_of(const std::vector<VerbInfo>& verbs);

struct Invocation {
  std::shared_ptr<Verb> verb;
  ConnectOptions connect;
};
// Returns the called verb, validated. Otherwise it has printed the help or an error, and returns the
// exit status. The first word is the program's name. The shell passes its own options as `usual`.
std::expected<Invocation, int> parse(const std::vector<VerbInfo>& verbs,
                                     const std::vector<std::string>& words,
                                     const ConnectOptions* usual = nullptr);

}  // namespace kahuna::cli
