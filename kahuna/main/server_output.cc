#include "kahuna/main/server_output.h"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <exception>

#include "kahuna/cli/output/log.h"
#include "runtime/check.h"

namespace kahuna {
namespace {

std::atomic<ServerOutput*> current_output = nullptr;
std::terminate_handler earlier_terminate = nullptr;

// Opens the file each time, so that tools can rotate it by renaming it.
Result<> append_to(const std::string& path, std::string_view text) {
  const int file =
      ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
  const bool written = file >= 0 && ::write(file, text.data(), text.size()) == std::ssize(text);
  const int reason = errno;
  if (file >= 0) ::close(file);
  if (written) return {};
  return fail(ErrorCode::kIo, "cannot write the audit log " + path + ": " + std::strerror(reason));
}

std::string dropped_notice(uint64_t lines) {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  return cli::log_line(WallTime::from_nanos(now.count()), cli::Level::kWarn, "log-lines-dropped",
                       {{"lines", std::to_string(lines)},
                        {"text", "lines are missing here; check this log's reader or disk"}}) +
         "\n";
}

}  // namespace

ServerOutput::ServerOutput()
    : errors_(std::make_shared<net::LineWriter>(net::LineWriter::Options{
          .write = [](std::string_view line) { return net::write_blocking(STDERR_FILENO, line); },
          .notice = dropped_notice})) {
  current_output = this;
  set_check_writer([](const std::string& message) {
    current_output.load()->log(message);
    current_output.load()->flush();
  });
  earlier_terminate = std::set_terminate([] {
    if (current_output.load()->flush()) earlier_terminate();  // which prints the exception
    std::abort();
  });
}

ServerOutput::~ServerOutput() {
  std::set_terminate(earlier_terminate);
  set_check_writer(nullptr);
}

Result<> ServerOutput::open_audit_log(const std::string& path) {
  RETURN_IF_ERROR(append_to(path, ""));
  const auto write = [path, errors = std::weak_ptr(errors_)](std::string_view line) {
    if (append_to(path, line)) return true;
    const auto fallback = errors.lock();
    if (fallback) fallback->add(std::string(line));
    return fallback != nullptr;
  };
  audit_.emplace(net::LineWriter::Options{.write = write, .notice = dropped_notice});
  return {};
}

bool ServerOutput::flush() {
  if (audit_) audit_->flush();
  return errors_->flush();
}

}  // namespace kahuna
