// Child processes and temporary directories of the cluster tests.
#pragma once

#include <sys/types.h>

#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "runtime/time.h"

namespace kahuna::testing {

// The kahuna binary: $KAHUNA_BINARY, or ../bin/kahuna beside this test.
std::string kahuna_binary();

// A new node writes 68 MB of zeros, and tests that share a disk would wait
// for each other's writes.
enum class Storage : uint8_t {
  kDisk,    // $TMPDIR, or /tmp
  kMemory,  // /dev/shm; as kDisk where memory is short, or $TMPDIR or $KAHUNA_KEEP is set
};

// A directory that is removed with its contents at the end.
class TemporaryDirectory {
 public:
  explicit TemporaryDirectory(Storage storage = Storage::kDisk);
  ~TemporaryDirectory();
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
  std::FILE* cleaner_ = nullptr;  // the input of a shell that removes the directory when it closes
};

// A child of this process: killed (SIGKILL) by the destructor, and by the death of this process.
class Process {
 public:
  // Runs the binary; both its outputs are appended to `log`. Words exclude the program's name.
  // `name_space`: a descriptor of the network namespace it runs in; -1: this one. `files_max`: open
  // files that it may have; 0: as many as this process.
  Process(const std::vector<std::string>& words, const std::string& log, int name_space = -1,
          size_t files_max = 0, const std::string& binary = kahuna_binary());
  ~Process();
  Process(const Process&) = delete;

  void signal(int number);
  // Its exit status, or 128 + the signal that killed it; nothing when it still runs after
  // `patience`.
  std::optional<int> wait(Duration patience);
  bool running() { return !wait(Duration()).has_value(); }
  pid_t pid() const { return pid_; }

 private:
  pid_t pid_ = 0;
  std::optional<int> ended_;
};

struct Ran {
  int status = 0;
  std::string out, err;
};
// Runs the binary to its end (at most a minute).
Ran run_kahuna(const std::vector<std::string>& words, const std::string& input = "",
               const std::string& binary = kahuna_binary());

std::string read_file(const std::string& path);

}  // namespace kahuna::testing
