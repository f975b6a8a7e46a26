// Words for people and for programs: tables, figures, guesses.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/cli/output/json.h"
#include "kahuna/console/names.h"
#include "kahuna/text/encoding.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::cli {

// Insertions, deletions, replacements and swaps of neighbours that turn `a` into `b`.
size_t edit_distance(std::string_view a, std::string_view b);
// The candidate with the smallest edit distance to `word`, or "" when none is near.
std::string nearest(std::string_view word, const std::vector<std::string>& candidates);

// Columns padded to their widest cell, two spaces between; a line per row.
std::string table(const std::vector<std::vector<std::string>>& rows);

// "850ns", "12.3us", "4.56ms", "1.2s".
std::string short_duration(Duration duration);
// Whole seconds in the two largest units: "0s", "2m5s", "1h", "7d12h".
std::string long_duration(Duration duration);
// Microseconds with three decimals, for JSON.
std::string micros(Duration duration);

// `text` as one word for a shell, quoted. (No shell passes on zero bytes.)
std::string shell_word(std::string_view text);

// Escapes each line end that no indented line follows, so a key in `text` cannot forge a message.
std::string one_message(std::string_view text);

// Writes "kahuna: …" to stderr; with `json`, error_fields() to stdout as well.
void report_error(const Error& error, bool json);

}  // namespace kahuna::cli
