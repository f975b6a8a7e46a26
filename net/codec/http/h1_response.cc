#include "net/codec/http/h1_response.h"

#include <algorithm>
#include <charconv>

namespace kahuna::gateway::http {
namespace {

std::string_view reason_of(int status) {
  switch (status) {
    case 200: return "OK";
    case 204: return "No Content";
    case 304: return "Not Modified";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 410: return "Gone";
    case 412: return "Precondition Failed";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 415: return "Unsupported Media Type";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    default: return status < 400 ? "OK" : "Error";
  }
}

}  // namespace

H1Answer::H1Answer(H1Carrier& carrier, const Head& head, bool keeps_alive)
    : charge(carrier.wire_.account()),
      carrier_(&carrier),
      is_to_head_(head.method == "HEAD"),
      is_old_(head.version == 10),
      closes_(!keeps_alive) {}

void H1Answer::begin(int status, Headers headers) {
  if (!carrier_ || std::exchange(has_begun_, true)) return;
  constexpr size_t kUsualBytes = 256;
  std::string text;
  text.reserve(kUsualBytes);
  text.append("HTTP/1.1 ").append(std::to_string(status)).append(" ").append(reason_of(status));
  text += "\r\n";
  if (const std::string& date = carrier_->wire_.date(); !date.empty())
    text.append("date: ").append(date).append("\r\n");
  bool has_length = false;
  for (const Header& header : headers) {
    if (!is_sendable(header)) continue;
    has_length |= header.name == "content-length";
    text.append(header.name).append(": ").append(header.value).append("\r\n");
  }
  const bool has_body = status != 204 && status != 304 && !is_to_head_;
  is_chunked_ = has_body && !has_length && !is_old_;
  if (is_chunked_) text += "transfer-encoding: chunked\r\n";
  closes_ |= carrier_->closing_ || (has_body && !has_length && is_old_) ||
             (!carrier_->request_ended_ && !carrier_->reader_.has_whole_request());
  if (closes_)
    text += "connection: close\r\n";
  else if (is_old_)
    text += "connection: keep-alive\r\n";
  carrier_->wire_.write(text.append("\r\n"));
}

void H1Answer::send(std::string_view bytes) {
  if (!carrier_ || is_to_head_ || bytes.empty()) return;
  charge.set(0);
  Wire& wire = carrier_->wire_;
  carrier_->is_sending_ = true;
  if (!is_chunked_) return wire.write(bytes);
  char size[20];
  char* end = std::to_chars(size, size + sizeof size - 2, bytes.size(), 16).ptr;
  *end++ = '\r';
  *end++ = '\n';
  wire.write({size, end});
  wire.write(bytes);
  wire.write("\r\n");
}

void H1Answer::end(Headers) {
  if (!carrier_) return;
  has_ended_ = true;
  if (is_chunked_) carrier_->wire_.write("0\r\n\r\n");
  carrier_->wire_.request_flush();
  carrier_ = nullptr;
}

// Without its last chunk.
void H1Answer::abort() {
  closes_ = true;
  is_chunked_ = false;
  end({});
}

size_t H1Answer::unsent_bytes() const {
  return carrier_ ? carrier_->wire_.unsent_bytes() : 0;
}

void H1Answer::set_open_ended() {
  is_open_ended_ = true;
  if (carrier_) carrier_->wire_.request_flush();
}

void H1Answer::pause_body() {
  if (carrier_) carrier_->body_paused_ = true;
}

void H1Answer::resume_body() {
  if (!carrier_ || !std::exchange(carrier_->body_paused_, false)) return;
  carrier_->waits_since_ = carrier_->wire_.now();
  carrier_->wire_.request_flush();
}

}  // namespace kahuna::gateway::http
