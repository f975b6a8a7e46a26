#include "kahuna/console/files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "kahuna/text/encoding.h"

namespace kahuna::console {
namespace {

std::string reserved;  // the reason why standard input is unavailable

Error file_error(const char* verb, const std::string& name) {
  const ErrorCode code = errno == ENOENT   ? ErrorCode::kNotFound
                         : errno == ENOSPC ? ErrorCode::kNoSpace
                                           : ErrorCode::kIo;
  return {code, std::string("cannot ") + verb + " " + name + ": " + std::strerror(errno)};
}

}  // namespace

Result<int> open_input(const std::string& path) {
  if (path == "-" && !reserved.empty()) return fail(ErrorCode::kInvalid, reserved);
  const int file = path == "-" ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return fail(file_error("read", path));
  return file;
}

Result<> read_up_to(int file, const std::string& name, size_t size, std::string& content) {
  char buffer[65'536];
  while (content.size() < size) {
    const ssize_t got = ::read(file, buffer, std::min(sizeof buffer, size - content.size()));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return fail(file_error("read", name));
    if (got == 0) break;
    content.append(buffer, static_cast<size_t>(got));
  }
  return {};
}

Result<std::string> read_to_end(int file, const std::string& name, size_t bytes_max,
                                std::string content) {
  RETURN_IF_ERROR(read_up_to(file, name, std::max(bytes_max, bytes_max + 1), content));
  if (content.size() <= bytes_max) return content;
  return fail(ErrorCode::kTooLarge,
              name + " has more than " + std::to_string(bytes_max) + " bytes");
}

Result<std::string> read_file(const std::string& path, size_t bytes_max) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return fail(file_error("read", path));
  Result<std::string> content = read_to_end(file, path, bytes_max);
  ::close(file);
  return content;
}

void reserve_standard_input(std::string reason) {
  reserved = std::move(reason);
}

Result<std::string> read_standard_input(size_t bytes_max) {
  if (!reserved.empty()) return fail(ErrorCode::kInvalid, reserved);
  return read_to_end(STDIN_FILENO, "standard input", bytes_max);
}

Result<std::string> read_text_file(const std::string& path, size_t bytes_max) {
  ASSIGN_OR_RETURN(const std::string bytes, read_file(path, bytes_max));
  Result<std::string> text = text::decode_text(bytes);
  if (!text) return fail(text.error().code, path + ": " + text.error().text);
  return text;
}

Result<> write_file(const std::string& path, std::string_view content) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
  if (file < 0) return fail(file_error("write", path));
  while (!content.empty()) {
    const ssize_t written = ::write(file, content.data(), content.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) {
      Error error = file_error("write", path);
      ::close(file);
      return fail(std::move(error));
    }
    content.remove_prefix(static_cast<size_t>(written));
  }
  if (::close(file) != 0) return fail(file_error("write", path));
  return {};
}

}  // namespace kahuna::console
