// The command line to options. The only user of CLI11.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "kahuna/cli/options.h"

namespace kahuna::cli {

// Precedence of the server's settings: flag, then KAHUNA_* environment, then the --config file.
// On help or an error it has printed what there is to say; the error is the exit status.
// `usual`: takes the place of the defaults, as in a shell with flags of its own.
std::expected<Invocation, int> parse(int argc, char** argv, const ConnectOptions* usual = nullptr);
// The same for words that may hold zero bytes. The first is the program's name.
std::expected<Invocation, int> parse(const std::vector<std::string>& words,
                                     const ConnectOptions* usual);

struct VerbInfo {
  std::string name, help;
  std::vector<std::string> flags;  // "--json", …
};
// All verbs, in the order of the help.
std::vector<VerbInfo> list_verbs();
std::vector<std::string> names_of(const std::vector<VerbInfo>& verbs);

}  // namespace kahuna::cli
