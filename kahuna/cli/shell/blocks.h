// Detects whether a script's text ends inside a block or bracket.
#pragma once

#include <cstddef>
#include <string_view>

namespace kahuna::cli {

struct Blocks {
  bool is_open = false;  // in a block or bracket
  // For a text that is not open: the ENDs that it would lack if each ELSE IF needed its own.
  size_t ends_left = 0;
};

Blocks blocks_of(std::string_view script);

}  // namespace kahuna::cli
