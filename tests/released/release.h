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

  // The program needs x86-64 and the libraries of Debian 12.
  bool runs_here() const;
  const std::string& binary() const { return binary_; }
  // Unpacks NAME/`archive`.tar.zst; returns the path of the directory `top` that was in it.
  std::string unpack(const std::string& archive, const std::string& top = "data") const;

 private:
  std::string folder_;
  TemporaryDirectory place_;
  std::string binary_ = place_.path() + "/kahuna";
};

// Why a test that runs the program of a release is skipped.
inline constexpr const char* kReleaseCannotRun =
    "the released program needs x86-64 and the libraries of Debian 12";

// Every release that has a folder.
std::vector<std::string> releases();
// Those whose servers cannot add to counters (kahuna/client/counters.h).
std::vector<std::string> releases_without_counters();
// Those whose directories have the keys that `record` writes.
std::vector<std::string> recorded_releases();

// Its directories and its backup have one thing of each feature instead.
inline constexpr const char* kReleaseWithFeatures = "ec29909";

}  // namespace kahuna::testing
