#include "kahuna/cli/shell/input.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string>

#include "kahuna/cli/shell/runner.h"
#include "kahuna/cli/shell/session.h"
#include "kahuna/cli/shell/statement.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

constexpr size_t kLineBytesMax = size_t{8} << 20;  // a value has 1 MiB, and escapes make it longer
constexpr size_t kUtf16BytesMax = size_t{1} << 30;

// Reads standard input line by line, as the lines arrive. LF, CRLF and CR end a line.
class Lines {
 public:
  // Returns a line without its end; nullopt at the end of the input.
  Result<std::optional<std::string>> next() {
    for (;;) {
      if (read_ < bytes_.size() && std::exchange(follows_cr_, false) && bytes_[read_] == '\n')
        ++read_;
      const auto end = std::find_if(bytes_.begin() + static_cast<ptrdiff_t>(read_), bytes_.end(),
                                    [](char c) { return c == '\n' || c == '\r'; });
      if (end != bytes_.end()) return take(static_cast<size_t>(end - bytes_.begin()), 1);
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
    follows_cr_ = bytes_[end] == '\r';
    read_ = end + mark;
    ++count_;
    // Keys and values may be any bytes, so this is no error.
    if (!text::is_utf8(line) && !std::exchange(has_warned_, true))
      console::print_error(
          "kahuna: warning: line {} is not UTF-8, and its bytes are taken as they are; "
          "if it is text, save the file as UTF-8\n",
          count_);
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
    bytes_.append(buffer, static_cast<size_t>(got));
    is_over_ = got == 0;
    if (count_ > 0 || !(bytes_.starts_with("\xff\xfe") || bytes_.starts_with("\xfe\xff")))
      return {};
    // UTF-16 comes from a saved file, so no writer waits for the result of a line.
    ASSIGN_OR_RETURN(const std::string all,
                     console::read_to_end(STDIN_FILENO, "standard input", kUtf16BytesMax, bytes_));
    ASSIGN_OR_RETURN(bytes_, text::decode_text(all));
    is_over_ = true;
    return {};
  }

  std::string bytes_;
  size_t read_ = 0, count_ = 0;
  bool follows_cr_ = false, has_warned_ = false, is_over_ = false;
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
