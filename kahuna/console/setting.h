// A setting as somebody typed it: in a flag, a variable of the environment or a file. All settings
// go through here, so that each means the same wherever it stands. Keys and values of the store are
// no settings: their bytes are the caller's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::console {

// Without white space at its ends: blanks, line ends, no-break spaces, byte-order marks.
std::string_view trimmed(std::string_view text);

enum class Setting : uint8_t { kNumber, kText, kPath };

// The setting, trimmed. kInvalid, with a text that begins with the setting in quotes, for what
// cannot be meant: quotes that no shell took away, control characters; in a text or path, a dash at
// the front, as when the value was left out; in a path, a '~' or '$' that no shell replaced,
// or the form of a URL or of a path on another host.
Result<std::string> clean_setting(std::string_view typed, Setting kind);

}  // namespace kahuna::console
