// The shell's history file, which concurrent shells share.
//
//   HIS1 each statement takes one line: a line end within it is written \n, and a backslash \\;
//   HIS2 the file keeps the latest kLinesMax lines; it and its directory are private to the user;
//   HIS3 concurrent shells lose no lines, since each locks the file while it writes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::cli {

class History {
 public:
  static constexpr size_t kLinesMax = 1000;

  // "": nothing is kept.
  explicit History(std::string path) : path_(std::move(path)) {}

  // The oldest first. None when there is no such file.
  std::vector<std::string> load() const;
  Result<> add(std::string_view statement);

 private:
  const std::string path_;
};

// $KAHUNA_HISTORY, or kahuna/history in $XDG_STATE_HOME or ~/.local/state. "" when the variable is set
// and empty, or when there is no home.
std::string history_path();

}  // namespace kahuna::cli
