// The binary on a terminal of its own, driven by keys.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::testing {

class Terminal {
 public:
  // `environment`: "NAME=value", beside that of this process.
  Terminal(const std::vector<std::string>& args, const std::vector<std::string>& environment);
  // Kills the program if it still runs.
  ~Terminal();
  Terminal(const Terminal&) = delete;

  void type(std::string_view keys);
  // Output since the last call, up to the end of `text`. Nothing: that did not come within a minute, or
  // the program ended before.
  std::optional<std::string> await(std::string_view text);
  // Types a line and waits for the prompt; returns the output between.
  std::string answer(std::string_view line, std::string_view prompt);
  // Waits for the program to end: its exit status, or 128 + the signal that killed it.
  int wait();

 private:
  bool read();  // false: it has ended

  pid_t pid_ = 0;
  int terminal_ = -1;
  std::string shown_;
};

}  // namespace kahuna::testing
