// The optional first line of a script: "#!lua flags=no-writes,allow-stale".
#pragma once

#include <string_view>

#include "runtime/error.h"

namespace kahuna::gateway::redis::lua {

struct Shebang {
  std::string_view body;  // begins with the end of that line, so that line numbers stay the same
  bool no_writes = false;
};

// kInvalid has the text of Redis' error, without its code.
Result<Shebang> parse_shebang(std::string_view text);

}  // namespace kahuna::gateway::redis::lua
