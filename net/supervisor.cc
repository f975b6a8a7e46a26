#include "net/supervisor.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <tuple>
#include <utility>

#include "net/errors.h"
#include "net/process.h"
#include "net/process_tree.h"
#include "runtime/check.h"

namespace kahuna::net {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

// A signal to the front waits this long for the sentinel's report that the whole group got it.
constexpr milliseconds kRelayDelay{50};
constexpr milliseconds kGroupReportLasts{250};
constexpr milliseconds kKillRound{20};
constexpr int kNotFoundStatus = 127, kNotRunStatus = 126;  // as shells have it
constexpr Duration kGraceWithoutFront = Duration::seconds(1);

std::vector<char*> pointers_to(std::vector<std::string>& arguments) {
  std::vector<char*> pointers;
  for (std::string& word : arguments) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

void add_inherited(std::vector<std::string>& environment) {
  const std::vector<std::string> own = environment;
  for (char** each = environ; *each; ++each) {
    const std::string_view variable(*each);
    const std::string_view name = variable.substr(0, variable.find('=') + 1);
    if (name.empty() ||
        std::ranges::none_of(own, [&](const std::string& its) { return its.starts_with(name); }))
      environment.emplace_back(variable);
  }
}

// Runs between fork and exec, so it allocates nothing. It waits for a byte on `socket`.
[[noreturn]] void become_program(int socket, const sigset_t& mask, char* const* arguments,
                                 char* const* variables) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  char go = 0;
  if (read(socket, &go, 1) != 1) _exit(1);
  restore_descriptor_limit();
  restore_write_signals();
  sigprocmask(SIG_SETMASK, &mask, nullptr);
  execvpe(arguments[0], arguments, variables);
  const int error = errno;
  const auto part = [](const char* text) { return iovec{const_cast<char*>(text), strlen(text)}; };
  const std::array message{part("kahuna: cannot run '"), part(arguments[0]), part("': "),
                           part(strerrordesc_np(error)), part("\n")};
  std::ignore = writev(STDERR_FILENO, message.data(), message.size());
  _exit(error == ENOENT ? kNotFoundStatus : kNotRunStatus);
}

}  // namespace

Supervisor::Supervisor(Loop& loop, const JobLink& link, Events events)
    : loop_(loop), link_(link), events_(std::move(events)) {
  sigset_t awaited = link.relayed;
  sigaddset(&awaited, SIGCHLD);
  sigaddset(&awaited, group_signal_report());
  signals_ = signalfd(-1, &awaited, SFD_CLOEXEC | SFD_NONBLOCK);
  wake_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  CHECK_GE(std::min(signals_, wake_), 0);
  thread_ = std::thread([this] { serve(); });
}

Supervisor::~Supervisor() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  eventfd_write(wake_, 1);
  thread_.join();
  close(signals_);
  close(wake_);
}

Result<> Supervisor::start(std::vector<std::string> command, std::vector<std::string> environment) {
  add_inherited(environment);
  const std::vector<char*> arguments = pointers_to(command), variables = pointers_to(environment);
  std::array<int, 2> sockets = {};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0)
    return fail(error_from_errno(errno, "start a process"));
  const std::scoped_lock lock(mutex_);
  const pid_t pid = fork();
  if (pid == 0) {
    close(sockets[0]);
    become_program(sockets[1], link_.mask, arguments.data(), variables.data());
  }
  Result<> started;
  if (pid < 0) started = fail(error_from_errno(errno, "start a process"));
  // A new group would not do. The kernel stops no orphaned group on Ctrl-Z, since no shell would
  // resume it, and a parent in another group of the session keeps a group from being orphaned.
  setsid();
  read_inputs();  // the program has missed signals that the group got before the fork
  if (started && !was_interrupted_) {
    program_ = pid;
    is_running_ = true;
    send(sockets[0], "", 1, MSG_NOSIGNAL);
  }
  for (const int socket : sockets) close(socket);
  return started;
}

void Supervisor::terminate(Duration grace) {
  const std::scoped_lock lock(mutex_);
  begin_termination(grace);
  eventfd_write(wake_, 1);
}

void Supervisor::detach(int status) {
  const std::scoped_lock lock(mutex_);
  is_detached_ = true;
  close_inherited_descriptors();
  link_.report(status, /*stays=*/true);
}

void Supervisor::serve() {
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    read_inputs();
    reap();
    const Moment next = send_due_signals();
    const auto left = std::chrono::ceil<milliseconds>(next - steady_clock::now()).count();
    std::array<pollfd, 3> inputs{
        {{signals_, POLLIN, 0}, {wake_, POLLIN, 0}, {has_front_ ? link_.socket : -1, POLLIN, 0}}};
    lock.unlock();
    poll(inputs.data(), inputs.size(), static_cast<int>(std::clamp<int64_t>(left, 0, INT_MAX)));
    eventfd_t wakes = 0;
    eventfd_read(wake_, &wakes);
    lock.lock();
  }
}

void Supervisor::read_inputs() {
  for (signalfd_siginfo info = {}; read(signals_, &info, sizeof info) > 0;) {
    const auto number = static_cast<int>(info.ssi_signo);
    if (number == group_signal_report())
      sent_to_group_[info.ssi_int] = steady_clock::now();
    else if (number != SIGCHLD)
      on_signal(number);
  }
  while (has_front_) {
    int number = 0;
    const ssize_t got = recv(link_.socket, &number, sizeof number, MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) return;
    got > 0 ? on_signal(number) : on_front_gone();
  }
}

void Supervisor::on_signal(int number) {
  if (is_running_) return void(due_.try_emplace(number, steady_clock::now() + kRelayDelay));
  was_interrupted_ = true;
  post(events_.interrupted, number);
}

void Supervisor::on_front_gone() {
  has_front_ = false;
  if (is_detached_) return;
  is_running_ ? begin_termination(kGraceWithoutFront) : on_signal(SIGKILL);
}

void Supervisor::begin_termination(Duration grace) {
  const Moment kill_at = steady_clock::now() + std::chrono::nanoseconds(grace.nanos());
  if (is_running_ && !kill_at_ && grace > Duration()) signal_all(SIGTERM);
  kill_at_ = std::min(kill_at, kill_at_.value_or(kill_at));
}

void Supervisor::reap() {
  if (!is_running_) return;
  bool has_exited = false;
  int status = 0;
  pid_t pid = 0;
  while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
    if (pid != program_) continue;
    program_ = 0;
    status_ = shell_status(status);
    has_exited = true;
  }
  is_running_ = pid == 0;
  if (!is_running_)
    post(events_.ended, status_);
  else if (has_exited && !kill_at_)
    post(events_.exited, status_);
}

Supervisor::Moment Supervisor::send_due_signals() {
  Moment next = Moment::max();
  if (!is_running_) return next;
  const Moment now = steady_clock::now();
  for (auto at = due_.begin(); at != due_.end();) {
    const auto [number, when] = *at;
    if (when > now) {
      next = std::min(next, when);
      ++at;
      continue;
    }
    at = due_.erase(at);
    const auto reported = sent_to_group_.extract(number);
    if (reported && when - reported.mapped() < kGroupReportLasts) continue;
    if (number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM)
      signal_all(number);
    else if (program_ != 0)
      kill(program_, number);
  }
  if (!kill_at_) return next;
  if (*kill_at_ > now) return std::min(next, *kill_at_);
  signal_all(SIGKILL);
  return now + kKillRound;  // a process may have forked meanwhile
}

void Supervisor::signal_all(int number) const {
  std::vector<pid_t> all = list_descendants();
  if (all.empty() && program_ != 0) all.push_back(program_);
  for (const pid_t pid : all) kill(pid, number);
  if (number == SIGKILL) return;
  for (const pid_t pid : all) kill(pid, SIGCONT);  // a stopped process handles no signal
}

void Supervisor::post(Callback<void(int)>& event, int value) {
  loop_.post_remote([&event, value] { event(value); });
}

}  // namespace kahuna::net
