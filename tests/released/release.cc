#include "tests/released/release.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "runtime/check.h"

namespace kahuna::testing {
namespace {

namespace fs = std::filesystem;

constexpr const char* kFolder = KAHUNA_SOURCE_DIR "/tests/released/";

// The shell says it when zstd or tar is missing.
void run(const std::string& command) {
  CHECK_EQ(std::system(command.c_str()), 0);
}

}  // namespace

Release::Release(const std::string& name) : folder_(kFolder + name) {
  run("zstd -dq '" + folder_ + "/kahuna.zst' -o '" + binary_ + "'");
  fs::permissions(binary_, fs::perms::owner_all);
}

bool Release::runs_here() const {
  return std::system(("'" + binary_ + "' version >/dev/null 2>&1").c_str()) == 0;
}

std::string Release::unpack(const std::string& archive, const std::string& top) const {
  const std::string to = place_.path() + "/" + archive;
  fs::create_directory(to);
  run("tar -I zstd -xSf '" + folder_ + "/" + archive + ".tar.zst' -C '" + to + "'");
  return to + "/" + top;
}

std::vector<std::string> releases() {
  std::vector<std::string> names;
  for (const auto& entry : fs::directory_iterator(kFolder))
    if (entry.is_directory()) names.push_back(entry.path().filename().string());
  std::sort(names.begin(), names.end());
  return names;
}

std::vector<std::string> releases_without_counters() {
  return {"7ba4d46"};
}

std::vector<std::string> recorded_releases() {
  std::vector<std::string> names = releases();
  std::erase(names, kReleaseWithFeatures);
  return names;
}

}  // namespace kahuna::testing
