#include "kahuna/console/output.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "kahuna/console/progress.h"
#include "kahuna/text/encoding.h"

namespace kahuna::console {
namespace {

bool protects_output = false, protects_errors = false;

// Does not return for a closed pipe.
void report_loss(int error) {
  if (error == EPIPE) {
    ::signal(SIGPIPE, SIG_DFL);
    sigset_t pipe;
    ::sigemptyset(&pipe);
    ::sigaddset(&pipe, SIGPIPE);
    ::sigprocmask(SIG_UNBLOCK, &pipe, nullptr);
    ::raise(SIGPIPE);
    ::_exit(128 + SIGPIPE);
  }
  print_error("kahuna: io: cannot write to standard output: {}\n", std::strerror(error));
}

[[noreturn]] void end(int error) {
  report_loss(error);
  ::_exit(kOutputLost);
}

}  // namespace

void open_missing_descriptors() {
  // In the direction that is not used, so that reads and writes go on to fail.
  for (const int number : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(number, F_GETFD) >= 0 || errno != EBADF) continue;
    const int opened = ::open("/dev/null", number == STDIN_FILENO ? O_WRONLY : O_RDONLY);
    if (opened >= 0 && opened != number) ::close(opened);
  }
}

void protect_terminals() {
  protects_output = ::isatty(STDOUT_FILENO) == 1;
  protects_errors = true;
}

bool writes_to_terminal() {
  return protects_output;
}

void write(std::string_view bytes) {
  hide_progress();
  std::string shown;
  if (protects_output) bytes = shown = text::printable(bytes);
  errno = 0;
  if (std::fwrite(bytes.data(), 1, bytes.size(), stdout) != bytes.size()) end(errno);
}

void flush() {
  errno = 0;
  if (std::fflush(stdout) != 0) end(errno);
}

void write_error(std::string_view text) {
  hide_progress();
  std::string shown;
  if (protects_errors) text = shown = text::printable(text);
  std::fwrite(text.data(), 1, text.size(), stderr);
}

int finish(int status) {
  hide_progress();
  errno = 0;
  const bool failed_before = std::ferror(stdout) != 0;
  bool written = std::fflush(stdout) == 0 && !failed_before;
  // Some file systems report a full disk only when the file is closed.
  if (written) {
    const int copy = ::dup(STDOUT_FILENO);
    written = copy < 0 || ::close(copy) == 0;
  }
  if (written) return status;
  report_loss(errno != 0 ? errno : EIO);
  return status == 0 ? kOutputLost : status;
}

}  // namespace kahuna::console
