#include "tests/cluster/terminal.h"

#include <poll.h>
#include <pty.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>

#include "runtime/check.h"
#include "tests/cluster/process.h"

namespace kahuna::testing {
namespace {

constexpr int kTerminalTimeoutMs = 60'000;

}  // namespace

Terminal::Terminal(const std::vector<std::string>& args,
                   const std::vector<std::string>& environment) {
  const std::string binary = kahuna_binary();
  std::vector<char*> arguments = {const_cast<char*>("kahuna")};
  for (const std::string& word : args) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  const winsize size{.ws_row = 24, .ws_col = 200};
  pid_ = ::forkpty(&terminal_, nullptr, nullptr, &size);
  CHECK_GE(pid_, 0);
  if (pid_ != 0) return;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (const std::string& variable : environment) ::putenv(const_cast<char*>(variable.c_str()));
  ::execv(binary.c_str(), arguments.data());
  ::_exit(127);
}

Terminal::~Terminal() {
  if (pid_ != 0) {
    ::kill(pid_, SIGKILL);
    wait();
  }
  ::close(terminal_);
}

void Terminal::type(std::string_view keys) {
  CHECK_EQ(::write(terminal_, keys.data(), keys.size()), static_cast<ssize_t>(keys.size()));
}

bool Terminal::read() {
  pollfd output{.fd = terminal_, .events = POLLIN, .revents = 0};
  if (::poll(&output, 1, kTerminalTimeoutMs) <= 0) return false;
  char bytes[4096];
  const ssize_t got = ::read(terminal_, bytes, sizeof bytes);
  if (got <= 0) return false;
  shown_.append(bytes, static_cast<size_t>(got));
  return true;
}

std::optional<std::string> Terminal::await(std::string_view text) {
  size_t at = 0;
  while ((at = shown_.find(text)) == std::string::npos)
    if (!read()) return std::nullopt;
  std::string before = shown_.substr(0, at + text.size());
  shown_.erase(0, before.size());
  return before;
}

std::string Terminal::answer(std::string_view line, std::string_view prompt) {
  type(std::string(line) + "\r");
  if (!await("\r\n")) return "(no echo)";
  std::string shown = await(prompt).value_or("(no prompt)");
  if (shown.ends_with(prompt)) shown.resize(shown.size() - prompt.size());
  return shown;
}

int Terminal::wait() {
  while (read()) continue;
  int status = 0;
  ::waitpid(pid_, &status, 0);
  pid_ = 0;
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace kahuna::testing
