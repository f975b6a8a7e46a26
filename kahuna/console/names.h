// Quotes keys, other names and values for listings and messages.
//
// The quoted form is "a\nb\x1b\u200b". The shell and `kahuna txn` read it back. Two different names
// never have the same form, and no form holds a control character.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::console {

enum class Reader : uint8_t {
  kProgram,  // a pipe or file: only control characters need quotes
  kPerson    // a terminal or a message: invisible characters need them too
};

std::string in_quotes(std::string_view name);
// Returns the name itself if that is safe and unambiguous for `reader`, or else its quoted form.
std::string shown(std::string_view name, Reader reader = Reader::kPerson);

// A name, and a value, in one line of standard output. A pipe or file gets the bytes of a value.
std::string listed(std::string_view name);
std::string listed_value(std::string_view value);

}  // namespace kahuna::console
