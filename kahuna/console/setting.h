// Cleans and validates a setting from a flag, an environment variable or a file. All settings pass
// through here, so each means the same in every source. Keys and values of the store are not settings,
// and keep their bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kahuna/text/typed.h"
#include "runtime/error.h"

namespace kahuna::console {

using text::trimmed;

enum class Setting : uint8_t { kNumber, kText, kPath };

// Returns the setting, trimmed. kInvalid, with a text that begins with the quoted setting, for likely
// mistakes: leftover quotes or control characters; a leading dash in a text or path, as when the value
// was omitted; and in a path, an unexpanded '~' or '$', or the form of a URL or remote path.
Result<std::string> clean_setting(std::string_view typed, Setting kind);

}  // namespace kahuna::console
