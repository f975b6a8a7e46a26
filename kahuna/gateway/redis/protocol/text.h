// Parses and prints the numbers, keywords and patterns in arguments, as Redis does.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::gateway::redis {

// 64 bits in decimal, without '+', blanks and leading zeros.
std::optional<int64_t> read_integer(std::string_view text);
// A number as INCRBYFLOAT takes it. It may be infinite. None: it is no number.
std::optional<long double> read_float(std::string_view text);
// With 17 digits behind the point at most, and no trailing zeros.
std::string float_text(long double number);

// Whether the argument is that one, in whatever case; `lower` is in lower case.
bool is_keyword(std::string_view arg, std::string_view lower);
std::string lower_case(std::string_view text);
// For texts of errors: on one line, 128 bytes at most.
std::string printable(std::string_view text);
// Takes an escape such as \n or \x41 off the front of a text that begins with one.
char take_escape(std::string_view& text);
// The text with which all names begin that fit the pattern.
std::string_view literal_prefix(std::string_view pattern);
// Whether a text fits a pattern of Redis: * ? [a-z] [^a] and \ before a character that means itself.
bool fits(std::string_view pattern, std::string_view text);
// The time can grow with the product of both lengths. This form reports its work in small parts,
// and ends with the first error of `spend`.
using Spend = std::function<Result<>(Duration work)>;
Result<bool> fits(std::string_view pattern, std::string_view text, const Spend& spend);

}  // namespace kahuna::gateway::redis
