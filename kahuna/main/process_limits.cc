#include "kahuna/main/process_limits.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <exception>
#include <filesystem>
#include <system_error>

namespace kahuna {

Result<> check_writable(const std::string& directory) {
  std::error_code error;
  // Every start writes the file "lock". Where that is missing, its nearest ancestor decides.
  std::filesystem::path path = std::filesystem::absolute(directory, error) / "lock";
  struct stat found{};
  while (::stat(path.c_str(), &found) != 0) {
    if (!path.has_relative_path()) return {};
    path = path.parent_path();
  }
  const int needed = S_ISDIR(found.st_mode) ? W_OK | X_OK : W_OK;
  if (::faccessat(AT_FDCWD, path.c_str(), needed, AT_EACCESS) == 0 || errno != EACCES) return {};
  return fail(
      ErrorCode::kIo,
      fmt::format(
          "cannot write to the data directory {0}: Permission denied. {1} belongs to user {2} "
          "and group {3}, with mode {4:o}, and this process runs as user {5} and group {6}. Create "
          "the "
          "directory and run 'chown -R {5}:{6}' on it, or set fsGroup in Kubernetes",
          directory, path.string(), found.st_uid, found.st_gid, found.st_mode & 07777U, ::geteuid(),
          ::getegid()));
}

void explain_thread_limit() {
  static const std::terminate_handler kUsual = std::set_terminate([] {
    try {
      if (const std::exception_ptr thrown = std::current_exception())
        std::rethrow_exception(thrown);
    } catch (const std::system_error& error) {
      if (error.code() == std::errc::resource_unavailable_try_again) {
        (void)std::fputs(
            "kahuna: cannot start a thread; raise the limit of processes (--pids-limit, "
            "TasksMax= or ulimit -u) to 256, or lower --loops\n",
            stderr);
        ::_exit(1);
      }
    } catch (...) {  // NOLINT(bugprone-empty-catch): the usual handler reports it
    }
    kUsual();
  });
}

}  // namespace kahuna
