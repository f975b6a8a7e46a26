#include "net/process_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>

namespace kahuna::net {
namespace {

// The entries of a directory whose names are numbers.
std::vector<int> numbered_entries(const char* directory) {
  std::vector<int> numbers;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    int number = 0;
    if (std::from_chars(name.data(), name.data() + name.size(), number).ec == std::errc())
      numbers.push_back(number);
  }
  return numbers;
}

// 0 when the process is gone.
pid_t parent_of_process(pid_t pid) {
  // "PID (NAME) STATE PARENT …", where NAME may hold any character.
  std::string line;
  std::getline(std::ifstream("/proc/" + std::to_string(pid) + "/stat"), line, '\0');
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  char state = 0;
  pid_t parent = 0;
  fields >> state >> parent;
  return parent;
}

}  // namespace

std::vector<pid_t> list_descendants() {
  std::error_code error;
  if (std::filesystem::read_symlink("/proc/self", error) != std::to_string(getpid())) return {};
  std::map<pid_t, std::vector<pid_t>> children;
  for (const pid_t pid : numbered_entries("/proc")) children[parent_of_process(pid)].push_back(pid);
  std::vector<pid_t> found = std::move(children[getpid()]);
  for (size_t at = 0; at < found.size(); ++at)
    if (const auto its = children.extract(found[at]))
      found.insert(found.end(), its.mapped().begin(), its.mapped().end());
  return found;
}

int shell_status(int wait_status) {
  return WIFSIGNALED(wait_status) ? 128 + WTERMSIG(wait_status) : WEXITSTATUS(wait_status);
}

void close_inherited_descriptors() {
  for (const int number : numbered_entries("/proc/self/fd"))
    if (number > STDERR_FILENO && fcntl(number, F_GETFD) == 0) close(number);
  const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  dup2(null, STDIN_FILENO);
  dup2(null, STDOUT_FILENO);
  struct stat errors = {};
  if (fstat(STDERR_FILENO, &errors) != 0 || S_ISFIFO(errors.st_mode) || S_ISSOCK(errors.st_mode))
    dup2(null, STDERR_FILENO);
  close(null);
}

}  // namespace kahuna::net
