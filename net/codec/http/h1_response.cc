#include "net/codec/http/h1_response.h"

#include <algorithm>
#include <charconv>

#include "net/codec/http/outbox.h"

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

H1Response::H1Response(H1Protocol& protocol, const Head& head, bool keeps_alive)
    : charge(protocol.transport_.account()),
      protocol_(&protocol),
      is_head_request_(head.method == "HEAD"),
      is_http10_(head.version == 10),
      closes_(!keeps_alive) {
  charge.set_abandoned_check([this] { return is_abandoned(); });
}

// Once the response has begun, a client that has gone answers its bytes with a reset.
bool H1Response::is_abandoned() const {
  if (!protocol_) return true;
  return protocol_->input_ended_ && !has_begun_ &&
         protocol_->transport_.now() - protocol_->half_closed_since_ >=
             protocol_->context_.limits.half_closed_timeout;
}

void H1Response::begin(int status, Headers headers) {
  if (!protocol_ || std::exchange(has_begun_, true)) return;
  constexpr size_t kUsualBytes = 256;
  std::string text;
  text.reserve(kUsualBytes);
  text.append("HTTP/1.1 ").append(std::to_string(status)).append(" ").append(reason_of(status));
  text += "\r\n";
  if (const std::string& date = protocol_->transport_.date(); !date.empty())
    text.append("date: ").append(date).append("\r\n");
  bool has_length = false;
  for (const Header& header : headers) {
    if (!is_sendable(header)) continue;
    has_length |= header.name == "content-length";
    text.append(header.name).append(": ").append(header.value).append("\r\n");
  }
  const bool has_body = status != 204 && status != 304 && !is_head_request_;
  is_chunked_ = has_body && !has_length && !is_http10_;
  // Without this header nginx holds a stream back until its buffer is full.
  if (has_body && !has_length) text += "x-accel-buffering: no\r\n";
  if (is_chunked_) text += "transfer-encoding: chunked\r\n";
  closes_ |= protocol_->closing_ || (has_body && !has_length && is_http10_) ||
             (!protocol_->request_ended_ && !protocol_->reader_.has_whole_request());
  if (closes_)
    text += "connection: close\r\n";
  else if (is_http10_)
    text += "connection: keep-alive\r\n";
  protocol_->transport_.write(text.append("\r\n"));
}

void H1Response::send(std::string_view bytes) {
  if (!protocol_ || is_head_request_ || bytes.empty()) return;
  const bool is_admitted = Outbox::memory_for(bytes.size()) <= charge.bytes();  // CE4
  charge.set(0);
  Transport& transport = protocol_->transport_;
  protocol_->is_sending_ = true;
  const auto write = [&] {
    is_admitted ? transport.write_admitted(bytes) : transport.write(bytes);
  };
  if (!is_chunked_) return write();
  char size[20];
  char* end = std::to_chars(size, size + sizeof size - 2, bytes.size(), 16).ptr;
  *end++ = '\r';
  *end++ = '\n';
  transport.write_admitted({size, end});
  write();
  transport.write_admitted("\r\n");
}

void H1Response::end(Headers) {
  if (!protocol_) return;
  has_ended_ = true;
  if (is_chunked_) protocol_->transport_.write_admitted("0\r\n\r\n");
  protocol_->transport_.request_flush();
  protocol_ = nullptr;
}

// Leaves out the last chunk, so the client sees that the response is incomplete.
void H1Response::abort() {
  closes_ = true;
  is_chunked_ = false;
  end({});
}

size_t H1Response::unsent_bytes() const {
  return protocol_ ? protocol_->transport_.unsent_bytes() : 0;
}

void H1Response::set_open_ended() {
  is_open_ended_ = true;
  if (protocol_) protocol_->transport_.request_flush();
}

void H1Response::pause_body() {
  if (protocol_) protocol_->body_paused_ = true;
}

void H1Response::resume_body() {
  if (!protocol_ || !std::exchange(protocol_->body_paused_, false)) return;
  protocol_->waits_since_ = protocol_->transport_.now();
  protocol_->transport_.request_flush();
}

}  // namespace kahuna::gateway::http
