// The options that name the Redis of an import.
#pragma once

#include "kahuna/cli/arguments/security.h"
#include "kahuna/cli/arguments/syntax.h"
#include "kahuna/follow/source_link.h"

namespace kahuna::cli {

struct SourceArguments {
  void declare(Syntax& syntax);
  // `url` is redis://[[USER][:PASSWORD]@]HOST[:PORT], or has another scheme of Redis. No error shows
  // the password.
  Result<follow::SourceOptions> read(std::string_view url) const;

  std::string password_file;
  TlsFiles tls;
};

}  // namespace kahuna::cli
