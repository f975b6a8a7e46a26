// The settings of `kahuna server`. Each is a flag, a KAHUNA_* variable and a key of the --config file.
#pragma once

#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/server/server_settings.h"

namespace kahuna::cli {

class ServerVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override;
  Result<> check() override;
  int start(Program& program, const ConnectOptions&) override { return program.serve(options_); }
  // Complete after check().
  const ServerOptions& options() const { return options_; }

 private:
  // A setting in the unit that its name states. check() converts it to its member's type.
  struct Number {
    uint64_t count;
    std::function<void(uint64_t)> store;
  };
  // `target` counts bytes if the name says MiB.
  template <std::integral T>
  Parameter& number(Syntax& syntax, std::string_view name, T& target, Parameter::Range range,
                    std::string_view help);
  void number(Syntax& syntax, std::string_view name, Duration& target, Parameter::Range range,
              std::string_view help);

  void declare_listeners(Syntax& syntax);
  void declare_cluster(Syntax& syntax);
  void declare_timing(Syntax& syntax);
  void declare_storage(Syntax& syntax);
  void declare_security(Syntax& syntax);

  ServerOptions options_;
  RawServer raw_;
  std::string config_;
  std::deque<Number> numbers_;
};

inline std::shared_ptr<Verb> server_verb() {
  return std::make_shared<ServerVerb>();
}

}  // namespace kahuna::cli
