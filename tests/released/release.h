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

// 0.5.0. Only its servers and clients work beside new ones. releases.py lists all releases.
inline constexpr const char* kLastRelease = "961ec42";
// Those whose `stopped`, `crashed` and `backup` have one thing of each feature.
std::vector<std::string> releases_with_features();

}  // namespace kahuna::testing
