#include "tests/cluster/process.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>

#include "kahuna/cli/server/memory.h"
#include "runtime/check.h"

namespace kahuna::testing {
namespace {

constexpr Duration kToolPatience = Duration::seconds(60);
constexpr const char* kMemoryFolder = "/dev/shm";

pid_t start(const std::string& binary, const std::vector<std::string>& words, int input, int out,
            int err, int name_space = -1, size_t files_max = 0) {
  std::vector<char*> arguments = {const_cast<char*>("kahuna")};
  for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  const pid_t parent = ::getpid();
  const pid_t pid = ::fork();
  CHECK_GE(pid, 0);
  if (pid != 0) return pid;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(125);
  if (name_space >= 0 && ::setns(name_space, CLONE_NEWNET) != 0) ::_exit(126);
  const rlimit files = {files_max, files_max};
  if (files_max > 0 && ::setrlimit(RLIMIT_NOFILE, &files) != 0) ::_exit(124);
  ::dup2(input, STDIN_FILENO);
  ::dup2(out, STDOUT_FILENO);
  ::dup2(err, STDERR_FILENO);
  ::execv(binary.c_str(), arguments.data());
  ::_exit(127);
}

bool may_use_memory() {
  constexpr uint64_t kRoomBytes = uint64_t{4} << 30;  // for all tests that run at once
  if (std::getenv("TMPDIR") || std::getenv("KAHUNA_KEEP")) return false;
  return ::access(kMemoryFolder, W_OK) == 0 && cli::machine_memory_bytes() >= 3 * kRoomBytes &&
         std::filesystem::space(kMemoryFolder).available >= kRoomBytes;
}

}  // namespace

std::string kahuna_binary() {
  if (const char* named = std::getenv("KAHUNA_BINARY")) return named;
  const std::filesystem::path here = std::filesystem::read_symlink("/proc/self/exe");
  return (here.parent_path().parent_path() / "bin" / "kahuna").string();
}

TemporaryDirectory::TemporaryDirectory(Storage storage) {
  const bool in_memory = storage == Storage::kMemory && may_use_memory();
  path_ = (in_memory ? kMemoryFolder : std::filesystem::temp_directory_path()) /
          "kahuna-cluster-XXXXXX";
  CHECK(::mkdtemp(path_.data()) != nullptr);
  // A test that crashes or is interrupted must free the memory too.
  if (in_memory)
    cleaner_ = ::popen(("trap '' HUP INT TERM; read _; rm -rf " + path_).c_str(), "we");
}

TemporaryDirectory::~TemporaryDirectory() {
  if (cleaner_) ::pclose(cleaner_);
  if (std::getenv("KAHUNA_KEEP")) return;  // for looking at what a failure left
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

Process::Process(const std::vector<std::string>& words, const std::string& log, int name_space,
                 size_t files_max, const std::string& binary) {
  const int out = ::open(log.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0666);
  const int in = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  CHECK_GE(out, 0);
  pid_ = start(binary, words, in, out, out, name_space, files_max);
  ::close(out);
  ::close(in);
}

Process::~Process() {
  if (ended_) return;
  ::kill(pid_, SIGKILL);
  wait(Duration::seconds(60));
}

void Process::signal(int number) {
  if (!ended_) ::kill(pid_, number);
}

std::optional<int> Process::wait(Duration patience) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::nanoseconds(patience.nanos());
  while (!ended_) {
    int status = 0;
    if (::waitpid(pid_, &status, WNOHANG) == pid_) {
      ended_ = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
      break;
    }
    if (std::chrono::steady_clock::now() >= end) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return ended_;
}

Ran run_kahuna(const std::vector<std::string>& words, const std::string& input,
               const std::string& binary) {
  const TemporaryDirectory place;
  const std::string in = place.path() + "/in", out = place.path() + "/out",
                    err = place.path() + "/err";
  std::ofstream(in) << input;
  const auto open_for_write = [](const std::string& path) {
    return ::open(path.c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0666);
  };
  const int files[] = {::open(in.c_str(), O_RDONLY | O_CLOEXEC), open_for_write(out),
                       open_for_write(err)};
  const pid_t pid = start(binary, words, files[0], files[1], files[2]);
  for (const int file : files) ::close(file);
  const auto end =
      std::chrono::steady_clock::now() + std::chrono::nanoseconds(kToolPatience.nanos());
  int status = 0;
  while (::waitpid(pid, &status, WNOHANG) == 0) {
    if (std::chrono::steady_clock::now() >= end) ::kill(pid, SIGKILL);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return {WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status), read_file(out),
          read_file(err)};
}

std::string read_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return std::move(text).str();
}

}  // namespace kahuna::testing
