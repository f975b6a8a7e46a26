// The version of the program. The build generates the definition (cmake/version.cmake).
#pragma once

#include <string_view>

namespace kahuna::cli {

// For example "kahuna 0.1.0 (commit 1a2b3c4d)".
std::string_view version_line();
// For example "RocksDB 9.10.0 (bundled, optimised)".
std::string_view library_line();
// version_line() without the program's name.
inline std::string_view version_text() {
  return version_line().substr(version_line().find(' ') + 1);
}

}  // namespace kahuna::cli
