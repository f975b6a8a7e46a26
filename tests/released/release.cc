#include "tests/released/release.h"

#include <gtest/gtest.h>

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

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value ? value : "";
}

// The script `build` uses the same folder.
fs::path programs_folder() {
  const std::string named = variable("KAHUNA_RELEASED"), cache = variable("XDG_CACHE_HOME");
  if (!named.empty()) return fs::path(KAHUNA_SOURCE_DIR) / named;
  return (cache.empty() ? variable("HOME") + "/.cache" : cache) + "/kahuna/released";
}

}  // namespace

bool Release::require_program() {
  find_program();
  return !binary_.empty();
}

void Release::find_program() {
  std::string program = programs_folder() / name_ / "kahuna";
  if (!fs::exists(program)) {
    const std::string packed = program + ".zst";
    if (!fs::exists(packed)) {
      const std::string advice = "./dev released " + name_ + " builds it";
      if (variable("KAHUNA_RELEASED").empty())
        GTEST_SKIP() << "the released program is missing: " << advice;
      FAIL() << "KAHUNA_RELEASED is set, but " << program << "[.zst] is missing: " << advice;
    }
    program = unpacked_program_.path() + "/kahuna";
    run("zstd -dcq <'" + packed + "' >'" + program + "'");
    fs::permissions(program, fs::perms::owner_all);
  }
  if (run_kahuna({"version"}, "", program).status != 0)
    GTEST_SKIP()
        << "the program in " << programs_folder() / name_
        << " does not start on this system: ./dev released builds one into an empty folder";
  binary_ = program;
}

std::string Release::unpack(const std::string& archive, const std::string& top) const {
  const std::string to = data_.path() + "/" + archive;
  fs::create_directory(to);
  run("tar -I zstd -xSf '" + (kFolder + name_) + "/" + archive + ".tar.zst' -C '" + to + "'");
  return to + "/" + top;
}

std::vector<std::string> releases_with_features() {
  return {"ec29909", "57fcf90", "c04ad0b", "961ec42"};
}

}  // namespace kahuna::testing
