// Finds the append-only files of a Redis.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::cli {

// The names of the base and of the later files, in their order. kInvalid names the line.
Result<std::vector<std::string>> read_manifest(std::string_view text);

// `path` may be a data directory, its append-only directory, a manifest, or the one file of a Redis
// before version 7. Returns the files in their order. Empty: it is none of these.
Result<std::vector<std::string>> append_only_files(const std::string& path);

}  // namespace kahuna::cli
