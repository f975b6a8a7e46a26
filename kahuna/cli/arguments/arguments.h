// The rules for the arguments of every verb. command_line.cc applies them to each option that a verb
// declares, so an option is strict unless its declaration names a wider type.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::cli {

// The type of an argument. Types above kKey lose the white space at their ends (console/setting.h).
enum class Takes : uint8_t {
  kText,          // not empty
  kTextOrNone,    // an empty text turns the setting off
  kInteger,       // decimal, 64 bits
  kCount,         // the same, 0 or more
  kMillis,        // a count of milliseconds, or a duration with a unit
  kSeconds,       // a count of seconds, or a duration with a unit
  kPath,          // on this machine
  kPathOrStream,  // ... or "-"
  kImportSource,  // ... or the URL of a server
  kBackupPlace,   // ... or s3://BUCKET/PREFIX
  kKey,           // exact bytes, not empty
  kBytes          // exact bytes
};

// The name that --help shows for the type.
std::string_view name_of(Takes takes);

// Of a Redis, or of a Kahuna for .NET.
bool is_import_url(std::string_view text);

// Returns the argument in its canonical form. kInvalid gives the reason, without the option's name.
Result<std::string> clean_argument(std::string_view typed, Takes takes);

struct Grammar {
  // Returns whether "--name" takes a value; nullopt if the verb has no such option.
  std::function<std::optional<bool>(const std::string& name)> takes_value;
  size_t required_words = 0;
  bool runs_program = false;  // a program and its arguments follow the required arguments
};
struct Arguments {
  std::vector<std::string> options;  // each value follows its option as a separate element
  std::vector<std::string> words;    // the positional arguments; only -h is a short option
};
// Separates a verb's options from its positional arguments. kInvalid for an option without its value, a
// flag whose value is not a boolean, an option with a wrong dash that would pass as data, and an option
// that could belong to the verb or to its program.
Result<Arguments> sort_arguments(const Grammar& grammar, const std::vector<std::string>& typed);

}  // namespace kahuna::cli
