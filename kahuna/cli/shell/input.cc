#include "kahuna/cli/shell/input.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <string>

#include "kahuna/cli/shell/runner.h"
#include "kahuna/cli/shell/session.h"
#include "kahuna/cli/shell/statement.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

constexpr size_t kLineBytesMax = size_t{8} << 20;  // a value has 1 MiB, and escapes make it longer

// Reads standard input line by line, as the lines arrive.
class Lines {
 public:
  // Returns a line without its end; nullopt at the end of the input.
  Result<std::optional<std::string>> next() {
    for (;;) {
      const size_t end = bytes_.find('\n', read_);
      if (end != std::string::npos) return take(end, 1);
      if (is_over_) {
        if (read_ == bytes_.size()) return std::nullopt;
        return take(bytes_.size(), 0);
      }
      if (bytes_.size() - read_ > kLineBytesMax)
        return fail(ErrorCode::kTooLarge, "a line has more than 8 MiB");
      RETURN_IF_ERROR(fill());
    }
  }

 private:
  std::string take(size_t end, size_t mark) {
    std::string line = bytes_.substr(read_, end - read_);
    read_ = end + mark;
    return line;
  }
  Result<> fill() {
    bytes_.erase(0, std::exchange(read_, 0));
    char buffer[65'536];
    const ssize_t got = ::read(STDIN_FILENO, buffer, sizeof buffer);
    if (got < 0 && errno == EINTR) return {};
    if (got < 0)
      return fail(ErrorCode::kInvalid,
                  std::string("cannot read standard input: ") + std::strerror(errno));
    const bool is_first = std::exchange(has_begun_, true) == false;
    bytes_.append(buffer, static_cast<size_t>(got));
    is_over_ = got == 0;
    if (is_first && (bytes_.starts_with("\xff\xfe") || bytes_.starts_with("\xfe\xff")))
      return fail(ErrorCode::kInvalid, "standard input is UTF-16; save it as UTF-8");
    return {};
  }

  std::string bytes_;
  size_t read_ = 0;
  bool has_begun_ = false, is_over_ = false;
};

}  // namespace

int run_input(World& world, const ConnectOptions& connect, const std::vector<VerbInfo>& verbs,
              bool keeps_going) {
  Session session(world, connect, Session::Signals::kEndTheProcess);
  Runner runner(session, Runner::Place::kInput, verbs);
  Statements statements(names_of(verbs));
  Lines lines;
  int status = kSuccess;
  for (bool is_over = false; !is_over && !runner.is_over();) {
    const auto line = lines.next();
    if (!line) {
      console::print_error("kahuna: {}\n", line.error().text);
      return status != kSuccess ? status : static_cast<int>(kUsage);
    }
    is_over = !line->has_value();
    const auto statement = is_over ? statements.rest() : statements.add(**line);
    if (!statement) continue;
    const int its = runner.run(*statement);
    if (status == kSuccess) status = its;
    if (status != kSuccess && !keeps_going) return status;
  }
  return status;
}

}  // namespace kahuna::cli
