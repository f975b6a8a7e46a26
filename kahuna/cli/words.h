// Words of a line, as people type them in files and at a prompt: parted by blanks, in quotes where
// they hold some.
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
  // A word, in quotes or not; outside of them it ends at a blank or at one of `ends`.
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
