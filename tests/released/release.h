// An earlier release, as tests/released/NAME/ holds it: its program, and directories that it wrote.
#pragma once

#include <string>
#include <vector>

#include "tests/cluster/process.h"

namespace kahuna::testing {

class Release {
 public:
  // Unpacks the program.
  explicit Release(const std::string& name);

  const std::string& binary() const { return binary_; }
  // Unpacks NAME/`archive`.tar.zst; returns the path of the directory `top` that was in it.
  std::string unpack(const std::string& archive, const std::string& top = "data") const;

 private:
  std::string folder_;
  TemporaryDirectory place_;
  std::string binary_ = place_.path() + "/kahuna";
};

// Every release that has a folder.
std::vector<std::string> releases();
// Those whose servers cannot add to counters (kahuna/client/counters.h).
std::vector<std::string> releases_without_counters();
// Those whose directories have the keys that `record` writes.
std::vector<std::string> recorded_releases();

// Its directories and its backup have one thing of each feature instead.
inline constexpr const char* kReleaseWithFeatures = "ec29909";

}  // namespace kahuna::testing
