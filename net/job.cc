#include "net/job.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>

#include "net/errors.h"
#include "net/process.h"
#include "net/process_tree.h"

namespace kahuna::net {
namespace {

constexpr useconds_t kKillRoundMicros = 10'000;

struct JobReport {
  int status = 0;
  int stays = 0;
};

// Sets the name and the command line that ps shows.
void rename_process(const std::string& name) {
  prctl(PR_SET_NAME, name.c_str());
  std::ifstream line("/proc/self/cmdline", std::ios::binary);
  const size_t room = std::string(std::istreambuf_iterator<char>(line), {}).size();
  if (room == 0) return;
  std::memset(program_invocation_name, 0, room);
  name.copy(program_invocation_name, room - 1);
}

// A process may fork while the list is read, so this repeats until no child is left.
void kill_descendants() {
  for (;;) {
    for (const pid_t pid : list_descendants()) kill(pid, SIGKILL);
    pid_t ended = 0;
    while ((ended = waitpid(-1, nullptr, WNOHANG)) > 0) continue;
    if (ended < 0) return;
    usleep(kKillRoundMicros);
  }
}

[[noreturn]] void watch_supervisor(pid_t supervisor, const JobLink& link) {
  sigset_t awaited = link.relayed;
  sigaddset(&awaited, SIGCHLD);
  for (;;) {
    const int number = sigwaitinfo(&awaited, nullptr);
    if (number > 0 && number != SIGCHLD)
      sigqueue(supervisor, group_signal_report(), {.sival_int = number});
    int status = 0;
    if (waitpid(supervisor, &status, WNOHANG | WUNTRACED) != supervisor) continue;
    if (!WIFSTOPPED(status)) {
      if (status != 0) kill_descendants();
      _exit(0);
    }
    // Until it has a program, it stops and continues with the group.
    if (getsid(supervisor) != getsid(0)) kill(supervisor, SIGCONT);
  }
}

[[noreturn]] void run_sentinel(const JobLink& link, Callback<int(const JobLink&)>& task) {
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  rename_process("job-sentinel");
  sigset_t all = {}, of_supervisor = {};
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &of_supervisor);
  const pid_t supervisor = fork();
  if (supervisor < 0) _exit(1);
  if (supervisor > 0) {
    close_inherited_descriptors();
    watch_supervisor(supervisor, link);
  }
  sigprocmask(SIG_SETMASK, &of_supervisor, nullptr);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  rename_process("job-supervisor");
  link.report(task(link), /*stays=*/false);
  _exit(0);
}

// Relays signals until the report comes. Nothing: supervisor and sentinel ended without one.
std::optional<JobReport> await_report(int socket, int signals, int& last_signal) {
  for (;;) {
    std::array<pollfd, 2> inputs{{{signals, POLLIN, 0}, {socket, POLLIN, 0}}};
    poll(inputs.data(), inputs.size(), -1);
    JobReport report;
    const ssize_t got = recv(socket, &report, sizeof report, MSG_DONTWAIT);
    // A supervisor that ends with unread signals causes ECONNRESET ahead of its report.
    const bool has_ended = got >= 0 || (errno != EAGAIN && errno != ECONNRESET);
    for (signalfd_siginfo info = {}; read(signals, &info, sizeof info) > 0;) {
      last_signal = static_cast<int>(info.ssi_signo);
      send(socket, &last_signal, sizeof last_signal, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    if (has_ended) return got > 0 ? std::optional(report) : std::nullopt;
  }
}

}  // namespace

void JobLink::report(int status, bool stays) const {
  const JobReport report{status, stays ? 1 : 0};
  send(socket, &report, sizeof report, MSG_NOSIGNAL);
}

Result<JobOutcome> run_job(Callback<int(const JobLink&)> task) {
  JobLink link;
  sigemptyset(&link.relayed);
  for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM})
    if (!is_ignored(number)) sigaddset(&link.relayed, number);
  std::array<int, 2> sockets = {};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0)
    return fail(error_from_errno(errno, "start a process"));
  link.socket = sockets[1];
  sigset_t blocked = link.relayed;
  sigaddset(&blocked, SIGCHLD);
  sigaddset(&blocked, group_signal_report());
  pthread_sigmask(SIG_BLOCK, &blocked, &link.mask);
  const int signals = signalfd(-1, &link.relayed, SFD_CLOEXEC | SFD_NONBLOCK);
  const pid_t sentinel = signals < 0 ? -1 : fork();
  if (sentinel == 0) {
    close(sockets[0]);
    close(signals);
    run_sentinel(link, task);
  }
  Result<JobOutcome> outcome = fail(error_from_errno(errno, "start a process"));
  close(sockets[1]);
  if (sentinel > 0) {
    int last_signal = 0;
    const std::optional<JobReport> report = await_report(sockets[0], signals, last_signal);
    if (report)
      outcome = JobOutcome{report->status, last_signal};
    else
      outcome = fail(ErrorCode::kClosed, "the process that supervised the program has died");
    if (!report || report->stays == 0) {
      kill(sentinel, SIGCONT);
      while (waitpid(sentinel, nullptr, 0) < 0 && errno == EINTR) continue;
    }
  }
  close(sockets[0]);
  close(signals);
  pthread_sigmask(SIG_SETMASK, &link.mask, nullptr);
  return outcome;
}

}  // namespace kahuna::net
