// Splits a line of a file or prompt into words, as a shell does: blanks separate them, and quotes
// protect blanks.
//
//   put "two words" 'as "it" is: \n' one\ word "\t\x41\u00e9"
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::cli {

std::string_view without_blanks(std::string_view text);

// Reads one line from the left. Errors are kInvalid.
class WordReader {
 public:
  explicit WordReader(std::string_view line) : rest_(without_blanks(line)) {}

  bool at_end() const { return rest_.empty(); }
  void skip_blanks();
  bool take(std::string_view text);
  // Reads a word. Outside quotes it ends at a blank or at one of `ends`.
  Result<std::string> word(std::string_view ends = {});

 private:
  Result<> literal(char quote, std::string& word);
  Result<> quoted(std::string& word);
  Result<> escape(std::string& word);
  Result<> code_point(size_t digits, std::string& word);
  Result<uint32_t> hexadecimal(size_t digits);

  std::string_view rest_;
};

}  // namespace kahuna::cli
