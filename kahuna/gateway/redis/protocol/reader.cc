#include "kahuna/gateway/redis/protocol/reader.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// Memory that an idle connection keeps.
constexpr size_t kKeptBytes = 1024;
constexpr size_t kBlockBytesMin = size_t{1} << 20;
constexpr std::string_view kLineEnd = "\r\n";

std::unexpected<Error> damaged(std::string_view what) {
  return fail(ErrorCode::kDamaged, "Protocol error: " + std::string(what));
}

std::string too_long(std::string_view what, size_t size, size_t most) {
  return "ERR " + std::string(what) + " is too long: " + std::to_string(size) + " bytes, at most " +
         std::to_string(most);
}

bool is_blank(char c) {
  return c == ' ' || (c >= '\t' && c <= '\r');
}

// One argument of a line, as redis-cli reads it: "a b", with escapes, or 'a b'. Nothing: its quotes
// do not match.
std::optional<std::string> take_arg(std::string_view& line) {
  std::string arg;
  while (!line.empty() && !is_blank(line.front())) {
    const char quote = line.front();
    line.remove_prefix(1);
    if (quote != '"' && quote != '\'') {
      arg += quote;
      continue;
    }
    while (!line.empty() && line.front() != quote) {
      const bool escapes = line.front() == '\\' && line.size() > 1;
      if (escapes && quote == '"') {
        arg += take_escape(line);
        continue;
      }
      if (escapes && line[1] == '\'') line.remove_prefix(1);
      arg += line.front();
      line.remove_prefix(1);
    }
    if (line.empty()) return std::nullopt;
    line.remove_prefix(1);
    if (!line.empty() && !is_blank(line.front())) return std::nullopt;
  }
  return arg;
}

}  // namespace

void Reader::add(ByteView bytes) {
  if (text_.empty()) {
    text_ = as_text(bytes);
    return;
  }
  kept_ += as_text(bytes);
  text_ = kept_;
}

void Reader::keep() {
  args_.clear();
  if (ended_) {
    text_.remove_prefix(at_);
    at_ = searched_ = 0;
    spans_.clear();
    blocks_.reset();
  } else if (at_ >= kBlockBytesMin) {
    move_into_block();
  }
  // The lists of a command with many arguments must not stay with an idle connection.
  if (spans_.empty() && spans_.capacity() * sizeof(Span) > kKeptBytes) {
    decltype(spans_)().swap(spans_);
    decltype(args_)().swap(args_);
  }
  const bool is_kept =
      !kept_.empty() && text_.data() >= kept_.data() && text_.data() <= kept_.data() + kept_.size();
  if (text_.empty())
    kept_.capacity() > kKeptBytes ? std::string().swap(kept_) : kept_.clear();
  else if (kept_.capacity() > 4 * std::max(text_.size(), kBlockBytesMin))
    std::string(text_).swap(kept_);
  else if (is_kept)
    kept_.erase(0, static_cast<size_t>(text_.data() - kept_.data()));
  else
    kept_ = text_;
  text_ = kept_;
}

void Reader::move_into_block() {
  if (!blocks_) blocks_ = std::make_shared<ArgBlocks>();
  const std::string_view block = blocks_->blocks.emplace_front(text_.substr(0, at_));
  for (const Span& span : spans_) blocks_->args.push_back(block.substr(span.at, span.size));
  blocks_->bytes += block.size();
  spans_.clear();
  drop_read();
}

std::optional<std::string_view> Reader::first_arg() const {
  if (blocks_) return blocks_->args.front();
  if (spans_.empty()) return std::nullopt;
  return text_.substr(spans_[0].at, spans_[0].size);
}

void Reader::drop_read() {
  text_.remove_prefix(at_);
  at_ = searched_ = 0;
}

Result<Reader::Found> Reader::next() {
  if (std::exchange(ended_, false)) {
    drop_read();
    args_.clear();
    spans_.clear();
    blocks_.reset();
    typed_.clear();
    refusal_.clear();
    bytes_ = 0;
  }
  while (left_ == 0 && !ended_) {
    ASSIGN_OR_RETURN(const bool complete, begin());
    if (!complete) return Found::kNothing;
  }
  while (left_ > 0) {
    ASSIGN_OR_RETURN(const bool complete, read_arg());
    if (!complete) return Found::kNothing;
    --left_;
  }
  ended_ = true;
  if (!refusal_.empty()) return Found::kTooLarge;
  if (blocks_) args_ = blocks_->args;
  for (const Span& span : spans_) args_.push_back(text_.substr(span.at, span.size));
  return Found::kRequest;
}

Result<bool> Reader::begin() {
  std::string_view line;
  ASSIGN_OR_RETURN(const bool complete, read_line(line, "too big inline request"));
  if (!complete) return false;
  if (!line.starts_with('*')) {
    RETURN_IF_ERROR(split(line));
    ended_ = !typed_.empty();
    for (const std::string& arg : typed_) args_.push_back(arg);
    if (!ended_) drop_read();
    return true;
  }
  const std::optional<int64_t> count = read_integer(line.substr(1));
  if (!count || *count > static_cast<int64_t>(kAnnouncedArgsMax))
    return damaged("invalid multibulk length");
  if (*count <= 0) {
    drop_read();
    return true;
  }
  left_ = static_cast<size_t>(*count);
  if (left_ > kArgsMax) {
    begin_skipping("ERR too many arguments: " + std::to_string(left_) + ", at most " +
                   std::to_string(kArgsMax));
    drop_read();
  }
  return true;
}

Result<bool> Reader::read_arg() {
  if (size_ == kUnknown) {
    std::string_view line;
    ASSIGN_OR_RETURN(const bool complete, read_line(line, "too big bulk count string"));
    if (!complete) return false;
    if (!line.starts_with('$'))
      return damaged("expected '$', got '" + printable(line.substr(0, 1)) + "'");
    const std::optional<int64_t> size = read_integer(line.substr(1));
    if (!size || *size < 0 || *size > static_cast<int64_t>(kAnnouncedBytesMax))
      return damaged("invalid bulk length");
    size_ = static_cast<size_t>(*size);
    check_size(size_);
    skips_ = refusal_.empty() ? 0 : size_ + kLineEnd.size();
  }
  if (!refusal_.empty()) {
    drop_read();
    if (awaits_name_ && size_ <= kNameBytesMax) {
      if (text_.size() < size_) return false;
      refused_name_ = text_.substr(0, size_);
    }
    awaits_name_ = false;
    const size_t skipped = std::min(skips_, text_.size());
    text_.remove_prefix(skipped);
    skips_ -= skipped;
    if (skips_ > 0) return false;
  } else {
    if (text_.size() - at_ < size_ + kLineEnd.size()) return false;
    if (text_.substr(at_ + size_, kLineEnd.size()) != kLineEnd)
      return damaged("a bulk string is longer than it says");
    spans_.push_back({at_, size_});
    at_ += size_ + kLineEnd.size();
    searched_ = at_;
  }
  size_ = kUnknown;
  return true;
}

void Reader::check_size(size_t size) {
  if (!refusal_.empty()) return;
  bytes_ += size;
  if (size > kArgBytesMax && !is_keyword(first_arg().value_or(""), "restore"))
    begin_skipping(too_long("value", size, kArgBytesMax));
  else if (bytes_ > kRequestBytesMax)
    begin_skipping("ERR the command is too long: it may have " + std::to_string(kRequestBytesMax) +
                   " bytes");
  if (!refusal_.empty()) SOMETIMES(redis_request_is_too_large);
}

void Reader::begin_skipping(std::string why) {
  refusal_ = std::move(why);
  const std::optional<std::string_view> name = first_arg();
  awaits_name_ = !name;
  refused_name_ = name && name->size() <= kNameBytesMax ? *name : "";
  blocks_.reset();
  spans_.clear();
}

void Reader::refuse(std::string why) {
  if (left_ == 0 || !refusal_.empty()) return;
  begin_skipping(std::move(why));
  drop_read();
  skips_ = size_ == kUnknown ? 0 : size_ + kLineEnd.size();
}

Result<bool> Reader::read_line(std::string_view& line, std::string_view what) {
  const size_t end = text_.find('\n', std::max(at_, searched_));
  if (end == std::string_view::npos) {
    searched_ = text_.size();
    if (text_.size() - at_ > kLineBytesMax) return damaged(what);
    return false;
  }
  line = text_.substr(at_, end - at_);
  if (line.size() > kLineBytesMax) return damaged(what);
  if (line.ends_with('\r')) line.remove_suffix(1);
  at_ = searched_ = end + 1;
  return true;
}

Result<> Reader::split(std::string_view line) {
  while (true) {
    while (!line.empty() && is_blank(line.front())) line.remove_prefix(1);
    if (line.empty()) return {};
    std::optional<std::string> arg = take_arg(line);
    if (!arg) return damaged("unbalanced quotes in request");
    typed_.push_back(std::move(*arg));
    // A web page can make a browser send lines to any port, and these begin so.
    if (typed_.size() == 1 && (is_keyword(typed_[0], "post") || is_keyword(typed_[0], "host:")))
      return damaged("this port does not speak HTTP");
    // A page may choose any method, such as DEL, once its own host name leads to this port. GET shows it nothing.
    if (typed_.size() == 3 && typed_[1].starts_with('/') && typed_[2] == "HTTP/1.1" &&
        !is_keyword(typed_[0], "get"))
      return damaged("this port does not speak HTTP");
  }
}

}  // namespace kahuna::gateway::redis
