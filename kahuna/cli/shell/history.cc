#include "kahuna/cli/shell/history.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "kahuna/console/files.h"

namespace kahuna::cli {
namespace {

constexpr size_t kBytesMax = size_t{64} << 20;

std::string to_line(std::string_view statement) {
  std::string line;
  for (const char c : statement) {
    if (c == '\\')
      line += "\\\\";
    else if (c == '\n')
      line += "\\n";
    else
      line += c;
  }
  return line + "\n";
}

std::string from_line(std::string_view line) {
  std::string statement;
  for (size_t i = 0; i < line.size(); ++i) {
    const bool escapes = line[i] == '\\' && i + 1 < line.size();
    if (escapes) ++i;
    statement += escapes && line[i] == 'n' ? '\n' : line[i];
  }
  return statement;
}

// Where the last `count` lines of the text begin.
size_t begin_of_last(std::string_view text, size_t count) {
  for (size_t at = text.size(); at > 0; --at)
    if (at < text.size() && text[at - 1] == '\n' && --count == 0) return at;
  return 0;
}

// Creates the directories of a path. New ones are private to this user.
void make_directories(const std::string& path) {
  for (size_t at = path.find('/', 1); at != std::string::npos; at = path.find('/', at + 1))
    ::mkdir(path.substr(0, at).c_str(), 0700);
}

Result<> write_all(int file, std::string_view text, off_t at) {
  while (!text.empty()) {
    const ssize_t written = ::pwrite(file, text.data(), text.size(), at);
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return fail(ErrorCode::kIo, std::strerror(errno));
    text.remove_prefix(static_cast<size_t>(written));
    at += written;
  }
  return {};
}

Result<> add_to(int file, const std::string& path, const std::string& line) {
  struct stat about = {};
  if (::fstat(file, &about) != 0 || !S_ISREG(about.st_mode))
    return fail(ErrorCode::kInvalid, "it is no file");
  ::fchmod(file, 0600);
  while (::flock(file, LOCK_EX) != 0 && errno == EINTR) continue;
  ASSIGN_OR_RETURN(std::string text, console::read_file(path, kBytesMax));
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  text += line;
  const size_t begin = begin_of_last(text, History::kLinesMax);
  if (begin == 0) {
    const size_t old = text.size() - line.size();
    return write_all(file, line, static_cast<off_t>(old));
  }
  RETURN_IF_ERROR(write_all(file, std::string_view(text).substr(begin), 0));
  if (::ftruncate(file, static_cast<off_t>(text.size() - begin)) != 0)
    return fail(ErrorCode::kIo, std::strerror(errno));
  return {};
}

}  // namespace

std::vector<std::string> History::load() const {
  std::vector<std::string> statements;
  std::error_code error;
  if (!std::filesystem::is_regular_file(path_, error)) return statements;
  const auto text = console::read_file(path_, kBytesMax);
  if (!text) return statements;
  std::string_view rest = std::string_view(*text).substr(begin_of_last(*text, kLinesMax));
  while (!rest.empty()) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    if (end > 0) statements.push_back(from_line(rest.substr(0, end)));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return statements;
}

Result<> History::add(std::string_view statement) {
  if (path_.empty()) return {};
  make_directories(path_);
  const int file = ::open(path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
  Result<> added = file < 0 ? fail(ErrorCode::kIo, std::strerror(errno))
                            : add_to(file, path_, to_line(statement));
  if (file >= 0) ::close(file);
  if (!added) return fail(added.error().code, "cannot write " + path_ + ": " + added.error().text);
  return added;
}

std::string history_path() {
  const auto variable = [](const char* name) -> std::string {
    const char* value = std::getenv(name);
    return value ? value : "";
  };
  if (std::getenv("KAHUNA_HISTORY")) return variable("KAHUNA_HISTORY");
  // A relative one does not count.
  const std::string state = variable("XDG_STATE_HOME"), home = variable("HOME");
  if (state.starts_with('/')) return state + "/kahuna/history";
  return home.starts_with('/') ? home + "/.local/state/kahuna/history" : "";
}

}  // namespace kahuna::cli
