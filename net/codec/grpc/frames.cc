#include "net/codec/grpc/frames.h"

#include <zlib.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "runtime/bytes.h"

namespace kahuna::gateway::grpc {
namespace {

constexpr size_t kHeadBytes = 5;
constexpr size_t kKeptBytes = 1024;  // of an idle stream

}  // namespace

size_t length_in_head(std::string_view head) {
  size_t size = 0;
  for (size_t i = 1; i < kHeadBytes; ++i) size = size << 8 | static_cast<unsigned char>(head[i]);
  return size;
}

Result<Message> gunzip(Message packed) {
  constexpr int kGzipWindow = 16 + MAX_WBITS;
  constexpr size_t kStepBytes = 16 << 10;
  if (packed.bytes.empty()) return packed;
  if (!packed.bytes.starts_with("\x1f\x8b"))
    return fail(ErrorCode::kInvalid,
                "messages that are compressed with other than gzip are not supported");
  if (packed.is_cut) return Message{.is_cut = true};
  z_stream stream{};
  if (inflateInit2(&stream, kGzipWindow) != Z_OK)
    return fail(ErrorCode::kInvalid, "gzip is not available");
  stream.next_in = reinterpret_cast<Bytef*>(packed.bytes.data());
  stream.avail_in = static_cast<uInt>(packed.bytes.size());
  Message message;
  int status = Z_OK;
  size_t size = 0;
  while (status == Z_OK && size <= kMessageBytesMax) {
    message.bytes.resize(size + kStepBytes);
    stream.next_out = reinterpret_cast<Bytef*>(message.bytes.data() + size);
    stream.avail_out = kStepBytes;
    status = inflate(&stream, Z_NO_FLUSH);
    size += kStepBytes - stream.avail_out;
    // gzip is a series of members (RFC 1952, 2.2).
    if (status == Z_STREAM_END && stream.avail_in > 0) status = inflateReset(&stream);
  }
  message.is_cut = size > kMessageBytesMax;
  message.bytes = message.bytes.substr(0, message.is_cut ? FrameReader::kCutBytes : size);
  inflateEnd(&stream);
  if (!message.is_cut && status != Z_STREAM_END)
    return fail(ErrorCode::kInvalid, "the gzip of a message is damaged");
  return message;
}

void FrameReader::add(ByteView bytes) {
  const size_t skipped = std::min(to_skip_, bytes.size());
  to_skip_ -= skipped;
  buffer_ += as_text(bytes.subspan(skipped));
}

Result<std::optional<Message>> FrameReader::next() {
  const std::string_view waiting = std::string_view(buffer_).substr(at_);
  if (missing_ > 0) return next_part();
  if (waiting.size() < kHeadBytes) return std::nullopt;
  const bool is_packed = waiting[0] == 1;
  if (waiting[0] != 0 && !is_packed)
    return fail(ErrorCode::kInvalid, "a message has an unknown flag");
  const size_t size = length_in_head(waiting);
  if (size > kMessageBytesMax && size <= long_bytes_max_ && !is_packed) {
    at_ += kHeadBytes;
    missing_ = size;
    return next_part();
  }
  Message message{.is_cut = size > kMessageBytesMax};
  const size_t wanted = message.is_cut ? kCutBytes : size;
  if (waiting.size() - kHeadBytes < wanted) return std::nullopt;
  message.bytes = waiting.substr(kHeadBytes, wanted);
  const size_t taken = std::min(waiting.size() - kHeadBytes, size);
  to_skip_ = size - taken;
  at_ += kHeadBytes + taken;
  // Bytes already read are dropped when they fill half of the buffer, so that each byte moves once.
  if (at_ * 2 >= buffer_.size()) {
    buffer_.erase(0, at_);
    at_ = 0;
    if (buffer_.capacity() > 2 * buffer_.size() + kKeptBytes) buffer_.shrink_to_fit();
  }
  if (is_packed) return gunzip(std::move(message));
  return message;
}

std::optional<Message> FrameReader::next_part() {
  if (kept_bytes() == 0) return std::nullopt;
  Message part{.bytes = buffer_.substr(at_, missing_)};
  buffer_.erase(0, std::exchange(at_, 0) + part.bytes.size());
  missing_ -= part.bytes.size();
  part.continues = missing_ > 0;
  return part;
}

std::string frame_head(size_t bytes) {
  std::string head(kHeadBytes, '\0');
  for (size_t i = kHeadBytes - 1; i > 0; --i, bytes >>= 8)
    head[i] = static_cast<char>(bytes & 0xff);
  return head;
}

std::optional<std::string> take_message(std::string& body) {
  if (body.size() < kHeadBytes || body.size() - kHeadBytes < length_in_head(body)) return {};
  std::string message = body.substr(kHeadBytes, length_in_head(body));
  body.erase(0, kHeadBytes + message.size());
  return message;
}

std::optional<Duration> parse_timeout(std::string_view text) {
  constexpr size_t kDigitsMax = 8;
  if (text.size() < 2 || text.size() > kDigitsMax + 1) return std::nullopt;
  const std::string_view digits = text.substr(0, text.size() - 1);
  uint32_t value = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (read.ec != std::errc() || read.ptr != digits.data() + digits.size()) return std::nullopt;
  switch (text.back()) {
    case 'H':
      return Duration::seconds(3600) *
             std::min(value, 24'000u);  // 1,000 days: it must not overflow
    case 'M': return Duration::seconds(60) * value;
    case 'S': return Duration::seconds(value);
    case 'm': return Duration::millis(value);
    case 'u': return Duration::micros(value);
    case 'n': return Duration::nanos(value);
    default: return std::nullopt;
  }
}

std::optional<Duration> parse_connect_timeout(std::string_view text) {
  constexpr size_t kDigitsMax = 10;
  uint64_t millis = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), millis);
  if (error != std::errc() || end != text.end() || text.size() > kDigitsMax) return std::nullopt;
  return Duration::millis(int64_t(millis));
}

std::string percent_encoded(std::string_view text) {
  // Clients drop trailers of more than 8 KiB, and the status with them.
  constexpr size_t kEncodedBytesMax = 4096;
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool begins_character = (byte & 0xc0) != 0x80;
    if (encoded.size() >= kEncodedBytesMax + (begins_character ? 0 : 9)) break;
    if (byte >= 0x20 && byte < 0x7f && c != '%') {
      encoded += c;
    } else {
      encoded += '%' + hex_digits(byte, 2, 'A');
    }
  }
  // The value of a header must not end with a blank (RFC 9113, 8.2.1).
  if (encoded.ends_with(' ')) encoded.replace(encoded.size() - 1, 1, "%20");
  return encoded;
}

}  // namespace kahuna::gateway::grpc
