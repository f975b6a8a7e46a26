// An earlier release, with the directories that it wrote (tests/released/NAME/) and its program.
#pragma once

#include <string>
#include <vector>

#include "tests/cluster/process.h"

namespace kahuna::testing {

class Release {
 public:
  explicit Release(std::string name) : name_(std::move(name)) {}

  // Finds the program, as README.md describes. Without a program that runs, it skips or fails the
  // current test and returns false.
  bool require_program();
  // Empty before require_program().
  const std::string& binary() const { return binary_; }
  // Unpacks NAME/`archive`.tar.zst; returns the path of the directory `top` that was in it.
  std::string unpack(const std::string& archive, const std::string& top = "data") const;

 private:
  void find_program();

  std::string name_, binary_;
  TemporaryDirectory data_{Storage::kMemory};
  TemporaryDirectory unpacked_program_;  // /dev/shm may forbid programs
};

// Every release that has a folder with data.
std::vector<std::string> releases();
// Those whose servers cannot add to counters (kahuna/client/counters.h).
std::vector<std::string> releases_without_counters();
// Those whose directories have the keys that `record` writes.
std::vector<std::string> recorded_releases();
// Those whose directories and backup have one thing of each feature instead.
std::vector<std::string> releases_with_features();

}  // namespace kahuna::testing
