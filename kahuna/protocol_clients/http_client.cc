#include "kahuna/protocol_clients/http_client.h"

#include <strings.h>

#include <algorithm>
#include <charconv>
#include <deque>

#include "kahuna/protocol_clients/http_routes.h"
#include "runtime/bytes.h"

namespace kahuna::client {
namespace {

// -1: there is none.
int64_t number_in_base(std::string_view text, int base = 10) {
  int64_t number = -1;
  std::from_chars(text.data(), text.data() + text.size(), number, base);
  return number;
}

// The relevant header lines of a response.
struct AnswerHead {
  std::string_view length, etag, connection;
};
AnswerHead read_head(std::string_view text) {
  AnswerHead head;
  const std::pair<std::string_view, std::string_view*> wanted[] = {
      {"content-length:", &head.length}, {"etag:", &head.etag}, {"connection:", &head.connection}};
  for (size_t at = text.find("\r\n"); at != text.npos; at = text.find("\r\n", at)) {
    at += 2;
    for (const auto& [name, value] : wanted) {
      if (text.size() - at < name.size()) continue;
      if (strncasecmp(text.data() + at, name.data(), name.size()) != 0) continue;
      *value = text.substr(at + name.size(), text.find("\r\n", at) - at - name.size());
      value->remove_prefix(std::min(value->find_first_not_of(' '), value->size()));
    }
  }
  return head;
}

// Takes the chunks of a body off the front of `input`. False: the body is incomplete.
bool read_chunks(std::string_view input, size_t& at, std::string& body) {
  for (size_t next = at;;) {
    const size_t line = input.find("\r\n", next);
    if (line == input.npos) return false;
    const auto size =
        static_cast<size_t>(std::max<int64_t>(number_in_base(input.substr(next), 16), 0));
    if (input.size() < line + 2 + size + 2) return false;
    body += input.substr(line + 2, size);
    next = line + 2 + size + 2;
    if (size > 0) continue;
    at = next;
    return true;
  }
}

class HttpClient final : public PointClient {
 public:
  HttpClient(Host& host, const Options& options, bool by_key)
      : PointClient(host, options, options.endpoints[options.entity % options.endpoints.size()],
                    "http"),
        host_line_("host: " + to_string(endpoint()) + "\r\n" +
                   (authorization().empty() ? "" : "authorization: " + authorization() + "\r\n")),
        compat_(compat_routes(options.ephemeral)),
        routes_(by_key && !options.ephemeral ? key_routes() : compat_) {}

 private:
  struct Pending {
    PointRequest::Kind kind;
    const HttpRoutes& routes;
  };

  int64_t request(const PointRequest& request) override {
    const HttpRoutes& routes = routes_.offers(request) ? routes_ : compat_;
    routes.write(request, host_line_, output());
    pending_.push_back({request.kind, routes});
    return answered_ + static_cast<int64_t>(pending_.size()) - 1;
  }

  Result<> read(ByteView bytes) override {
    input_ += as_text(bytes);
    size_t at = 0;
    Result<> sound;
    std::string body;
    while (sound && !pending_.empty()) {
      const std::string_view rest = std::string_view(input_).substr(at);
      const size_t head_bytes = rest.find("\r\n\r\n");
      if (head_bytes == rest.npos) break;
      if (!rest.starts_with("HTTP/1.1 "))
        return fail(ErrorCode::kDamaged, "the server does not speak HTTP/1.1");
      const AnswerHead head = read_head(rest.substr(0, head_bytes + 2));
      const Pending& pending = pending_.front();
      size_t end = at + head_bytes + 4;
      body.clear();
      const bool has_body = pending.routes.has_body(pending.kind);
      if (has_body && head.length.empty()) {
        if (!read_chunks(input_, end, body)) break;
      } else if (has_body) {
        const auto size = static_cast<size_t>(std::max<int64_t>(number_in_base(head.length), 0));
        if (input_.size() - end < size) break;
        body.assign(input_, end, size);
        end += size;
      }
      const HttpAnswer answer{
          .status = number_in_base(rest.substr(9)), .etag = head.etag, .body = body};
      if (answer.status == 401 || answer.status == 403)
        answered(answered_++,
                 fail(answer.status == 401 ? ErrorCode::kUnauthenticated : ErrorCode::kDenied,
                      "the server says: " + body));
      else
        answered(answered_++, pending.routes.read(pending.kind, answer));
      if (head.connection == "close")
        sound = fail(ErrorCode::kClosed, "the server has ended the connection");
      pending_.pop_front();
      at = end;
    }
    input_.erase(0, at);
    return sound;
  }

  const std::string host_line_;
  const HttpRoutes &compat_, &routes_;
  std::string input_;
  std::deque<Pending> pending_;  // unanswered; responses arrive in request order
  int64_t answered_ = 0;
};

}  // namespace

std::unique_ptr<PointClient> make_http_client(Host& host, const Options& options, bool by_key) {
  return std::make_unique<HttpClient>(host, options, by_key);
}

}  // namespace kahuna::client
