#include "net/codec/http/h1.h"

#include <algorithm>
#include <charconv>
#include <ranges>
#include <string_view>
#include <utility>

namespace kahuna::gateway::http {
namespace {

constexpr size_t kChunkLineMax = 1024;  // with its extensions

std::unexpected<Error> wrong(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}

// The characters of header names and methods (RFC 9110).
bool is_token(std::string_view text) {
  static constexpr std::string_view kOthers = "!#$%&'*+-.^_`|~";
  return !text.empty() && std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           kOthers.find(c) != std::string_view::npos;
  });
}
bool is_value(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return (byte >= 0x20 && byte != 0x7f) || c == '\t';
  });
}
std::string_view trimmed(std::string_view text) {
  while (text.starts_with(' ') || text.starts_with('\t')) text.remove_prefix(1);
  while (text.ends_with(' ') || text.ends_with('\t')) text.remove_suffix(1);
  return text;
}
std::string lowered(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c | 0x20);
  return lower;
}
std::optional<uint64_t> number(std::string_view text, int base) {
  uint64_t value = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), value, base);
  const bool whole = read.ec == std::errc() && read.ptr == text.data() + text.size();
  return whole && !text.empty() && value < uint64_t{1} << 40 ? std::optional(value) : std::nullopt;
}

// Blanks may stand before an extension (RFC 9112, 7.1.1).
std::optional<uint64_t> chunk_size(std::string_view line) {
  const size_t extension = line.find(';');
  if (extension == line.npos) return number(line, 16);
  line = line.substr(0, extension);
  return number(line.substr(0, line.find_last_not_of(" \t") + 1), 16);
}

// The host of an absolute target, if `of_target` has one, replaces the header (RFC 9112, 3.2).
Result<> choose_host(Head& head, Headers of_target) {
  const auto count = std::ranges::count(head.headers, "host", &Header::name);
  if (count > 1) return wrong("there are two host headers");
  if (count == 0 && head.version == 11) return wrong("the host header is missing");
  if (!of_target.empty()) {
    std::erase_if(head.headers, [](const Header& header) { return header.name == "host"; });
    head.headers.push_back(std::move(of_target[0]));
  }
  if (head["host"].find_first_of(" \t/\\?#@") != std::string_view::npos)
    return wrong("the host must be a name or an address, with a port or without");
  return {};
}

// RFC 9112, 9.3.
bool keeps_alive(const Head& head) {
  bool keeps = head.version == 11;
  for (const Header& header : head.headers) {
    if (header.name != "connection") continue;
    for (const auto part : std::views::split(header.value, ',')) {
      const std::string option = lowered(trimmed(std::string_view(part.begin(), part.end())));
      if (option == "close") return false;
      keeps |= option == "keep-alive";
    }
  }
  return keeps;
}

}  // namespace

std::unexpected<Error> H1Reader::refuse(int status, std::string text) {
  refusal_status_ = status;
  const bool is_too_long = status == 414 || status == 431;
  return fail(is_too_long ? ErrorCode::kTooLarge : ErrorCode::kInvalid, std::move(text));
}

void H1Reader::forget() {
  constexpr size_t kForgottenAtOnce = size_t{64} << 10;
  constexpr size_t kKeptBytes = 1024;  // of an idle connection
  if (at_ < kForgottenAtOnce && at_ < buffer_.size()) return;
  buffer_.erase(0, at_);
  at_ = 0;
  if (buffer_.empty() && buffer_.capacity() > kKeptBytes) std::string().swap(buffer_);
}

Result<std::optional<std::string>> H1Reader::line(size_t bytes_max) {
  const size_t end = buffer_.find('\n', at_);
  const size_t size = (end == std::string::npos ? buffer_.size() : end) - at_;
  if (size > bytes_max) return fail(ErrorCode::kTooLarge, "a line is too long");
  if (end == std::string::npos) return std::nullopt;
  if (size == 0 || buffer_[end - 1] != '\r') return wrong("a line ends without a carriage return");
  std::string text = buffer_.substr(at_, size - 1);
  at_ = end + 1;
  return text;
}

Result<Head> H1Reader::request_line() {
  ASSIGN_OR_RETURN(const auto text, line(kHeadBytesMax));
  const std::string_view first = *text;
  const size_t method = first.find(' '), last = first.rfind(' ');
  if (method == first.npos || method == last) return wrong("the request line is malformed");
  Head head;
  head.method = first.substr(0, method);
  const std::string_view version = first.substr(last + 1);
  const bool is_version = version.size() == 8 && version.starts_with("HTTP/") &&
                          number(version.substr(5, 1), 10) && version[6] == '.' &&
                          number(version.substr(7), 10);
  if (!is_token(head.method) || !is_version) return wrong("the request line is not HTTP/1.1");
  if (version[5] != '1') return refuse(505, "use HTTP/1.1, or HTTP/2 with its connection preface");
  head.version = version[7] == '0' ? 10 : 11;
  std::string_view target = first.substr(method + 1, last - method - 1);
  const bool is_plain = std::all_of(target.begin(), target.end(), [](char c) {
    return static_cast<unsigned char>(c) > 0x20 && c != 0x7f;
  });
  // A proxy names the host, too.
  const size_t scheme = target.starts_with('/') ? target.npos : target.find("://");
  if (!is_plain || !(target.starts_with('/') || target == "*" || scheme != target.npos))
    return wrong("the request names no path");
  if (scheme != target.npos) {
    target.remove_prefix(scheme + 3);
    head.headers.push_back({"host", std::string(target.substr(0, target.find_first_of("/?")))});
    target.remove_prefix(head.headers[0].value.size());
  }
  head.set_target(target);
  if (head.path.empty()) head.path = "/";
  return head;
}

Result<> H1Reader::header_lines(size_t end, Headers& headers) {
  while (at_ < end) {
    ASSIGN_OR_RETURN(const auto text, line(kHeadBytesMax));
    const std::string_view field = *text;
    const size_t colon = field.find(':');
    if (colon == field.npos || !is_token(field.substr(0, colon)))
      return wrong("a header is malformed");
    Header header{lowered(field.substr(0, colon)), std::string(trimmed(field.substr(colon + 1)))};
    if (!is_value(header.value)) return wrong("a header holds a control character");
    headers.push_back(std::move(header));
    if (headers.size() > kHeadersMax) return refuse(431, "there are more than 100 headers");
  }
  return {};
}

Result<> H1Reader::begin_body(const Head& head) {
  std::optional<uint64_t> length;
  std::optional<std::string> codings;
  for (const Header& header : head.headers) {
    if (header.name == "content-length") {
      const auto value = number(header.value, 10);
      if (!value || length) return wrong("the content-length is malformed, or there are two");
      length = value;
    } else if (header.name == "transfer-encoding") {
      codings = (codings ? *codings + "," : "") + lowered(header.value);
    }
  }
  // Two lengths are how requests are smuggled past a proxy.
  if (codings && (length || head.version == 10))
    return wrong("the body's length is given in two ways");
  if (codings && *codings != "chunked") {
    const bool is_framed = trimmed(codings->substr(codings->rfind(',') + 1)) == "chunked";
    return refuse(is_framed ? 501 : 400, "the only supported transfer-encoding is chunked");
  }
  left_ = length.value_or(0);
  state_ = codings ? State::kChunkSize : left_ > 0 ? State::kLength : State::kEnd;
  return {};
}

Result<std::optional<H1Reader::Event>> H1Reader::head() {
  // Some clients send an empty line behind a body.
  while (std::string_view(buffer_).substr(at_).starts_with("\r\n")) at_ += 2;
  forget();
  const size_t end = buffer_.find("\r\n\r\n", at_);
  if ((end == std::string::npos ? buffer_.size() : end) - at_ > kHeadBytesMax)
    return buffer_.find('\n', at_) - at_ > kHeadBytesMax
               ? refuse(414, "the address has more than 32 KiB")
               : refuse(431, "the headers have more than 32 KiB");
  if (end == std::string::npos && buffer_.find("\n\n", at_) != std::string::npos)
    return wrong("a line ends without a carriage return");
  if (end == std::string::npos) return std::nullopt;
  Event event;
  ASSIGN_OR_RETURN(event.head, request_line());
  Headers of_target = std::exchange(event.head.headers, {});
  RETURN_IF_ERROR(header_lines(end + 2, event.head.headers));
  at_ = end + 4;
  RETURN_IF_ERROR(choose_host(event.head, std::move(of_target)));
  RETURN_IF_ERROR(begin_body(event.head));
  event.keeps_alive = keeps_alive(event.head);
  forget();
  return event;
}

std::optional<H1Reader::Event> H1Reader::body(size_t bytes_max) {
  const size_t size = std::min<uint64_t>({left_, buffered(), bytes_max});
  if (size == 0) return std::nullopt;
  Event event{.kind = Event::Kind::kBody};
  event.body = buffer_.substr(at_, size);
  at_ += size;
  left_ -= size;
  forget();
  return event;
}

Result<std::optional<H1Reader::Event>> H1Reader::next() {
  constexpr size_t kPiece = 256 * 1024;
  for (;;) {
    switch (state_) {
      case State::kHead: return head();
      case State::kLength:
        if (left_ > 0) return body(kPiece);
        state_ = State::kEnd;
        break;
      case State::kChunkSize: {
        ASSIGN_OR_RETURN(const auto text, line(kChunkLineMax));
        if (!text) return std::nullopt;
        const auto size = chunk_size(*text);
        if (!size || !is_value(*text)) return wrong("a chunk's length is malformed");
        left_ = *size;
        state_ = left_ > 0 ? State::kChunk : State::kTrailers;
        break;
      }
      case State::kChunk:
        if (left_ > 0) return body(kPiece);
        state_ = State::kChunkEnd;
        break;
      case State::kChunkEnd: {
        ASSIGN_OR_RETURN(const auto text, line(2));
        if (!text) return std::nullopt;
        if (!text->empty()) return wrong("a chunk is longer than it says");
        state_ = State::kChunkSize;
        break;
      }
      case State::kTrailers: {
        ASSIGN_OR_RETURN(const auto text, line(kHeadBytesMax));
        if (!text) return std::nullopt;
        if (text->empty()) state_ = State::kEnd;
        left_ += text->size();
        if (left_ > kHeadBytesMax) return refuse(431, "the trailers have more than 32 KiB");
        break;
      }
      case State::kEnd: state_ = State::kHead; return Event{.kind = Event::Kind::kEnd};
    }
  }
}

}  // namespace kahuna::gateway::http
