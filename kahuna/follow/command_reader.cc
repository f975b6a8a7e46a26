#include "kahuna/follow/command_reader.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace kahuna::follow {
namespace {

constexpr size_t kStreamLineBytesMax = 1024, kPerArgumentBytes = 8;
constexpr uint64_t kAnnouncedMax = uint64_t{1} << 40;
constexpr std::string_view kLineEnd = "\r\n";

}  // namespace

std::unexpected<Error> CommandReader::malformed(std::string_view what) const {
  return fail(ErrorCode::kDamaged, "at byte " + std::to_string(offset_) + ", " + std::string(what));
}

Result<bool> CommandReader::read_line(std::string_view& bytes) {
  const size_t room = kStreamLineBytesMax - line_.size();
  const size_t end = bytes.substr(0, room).find('\n');
  const size_t taken = end == std::string_view::npos ? std::min(bytes.size(), room) : end + 1;
  line_ += bytes.substr(0, taken);
  bytes.remove_prefix(taken);
  offset_ += taken;
  if (end == std::string_view::npos && taken == room) return malformed("a line is too long");
  return end != std::string_view::npos;
}

Result<> CommandReader::take_line() {
  const std::string line = std::exchange(line_, {});
  // A file may have comments with its times, and a master sends empty lines to keep a link alive.
  if (args_left_ == 0 && (line.starts_with('#') || line == "\n" || line == kLineEnd)) return {};
  uint64_t number = 0;
  const char* last = line.data() + line.size() - std::min(line.size() - 1, kLineEnd.size());
  const auto [end, error] = std::from_chars(line.data() + 1, last, number);
  if (line[0] != (args_left_ == 0 ? '*' : '$') || !line.ends_with(kLineEnd) ||
      error != std::errc() || end != last || number > kAnnouncedMax ||
      (args_left_ == 0 && number == 0))
    return malformed("a line is no part of a command");
  if (args_left_ == 0) {
    args_left_ = number;
    return {};
  }
  bytes_left_ = number + kLineEnd.size();
  if (!command_.is_too_large) command_.args.emplace_back();
  command_bytes_ += number + kPerArgumentBytes;
  command_.is_too_large = command_.is_too_large || command_bytes_ > command_bytes_max_;
  return {};
}

Result<> CommandReader::read_argument(std::string_view& bytes) {
  const bool is_text = bytes_left_ > kLineEnd.size();
  const std::string_view part = bytes.substr(0, is_text ? bytes_left_ - kLineEnd.size() : 1);
  if (!is_text && part[0] != kLineEnd[kLineEnd.size() - bytes_left_])
    return malformed("an argument is longer than its length");
  if (is_text && !command_.is_too_large) command_.args.back() += part;
  bytes.remove_prefix(part.size());
  offset_ += part.size();
  bytes_left_ -= part.size();
  return {};
}

Result<std::optional<SourceCommand>> CommandReader::next(std::string_view& bytes) {
  while (!bytes.empty()) {
    if (bytes_left_ == 0) {
      ASSIGN_OR_RETURN(const bool has_ended, read_line(bytes));
      if (has_ended) RETURN_IF_ERROR(take_line());
      continue;
    }
    RETURN_IF_ERROR(read_argument(bytes));
    if (bytes_left_ > 0 || --args_left_ > 0) continue;
    command_.end = offset_;
    command_bytes_ = 0;
    return std::exchange(command_, {});
  }
  return std::nullopt;
}

}  // namespace kahuna::follow
