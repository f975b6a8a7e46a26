#include "kahuna/gateway/server/admission.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/server/json_response.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "net/codec/grpc/responder.h"

namespace kahuna::gateway::http {
namespace {

// A header that is not understood counts as a wrong token.
access::Credentials credentials_in(std::string_view header, const access::Users& known) {
  const auto has_scheme = [header](std::string_view scheme) {
    return std::ranges::equal(header.substr(0, scheme.size()), scheme, {},
                              [](char c) { return c | ' '; });
  };
  const std::string_view value = header.substr(header.rfind(' ') + 1);
  if (has_scheme("bearer ")) return {.secret = std::string(value)};
  const std::string both = has_scheme("basic ") ? text::from_base64(value).value_or("") : "";
  size_t colon = both.find(':');
  if (colon == std::string::npos) return {.secret = std::string(header)};
  // Names and passwords may both hold colons. The longest name of a user with a password counts.
  for (size_t at = both.find(':', colon + 1); at <= access::kUserNameBytesMax;
       at = both.find(':', at + 1)) {
    const auto user = known.users.find(both.substr(0, at));
    if (user != known.users.end() && !user->second.password_hash.empty()) colon = at;
  }
  return {both.substr(0, colon), both.substr(colon + 1)};
}

// A browser adds the password or certificate of the dashboard's user to requests that pages of
// other sites make. It never adds a token.
std::shared_ptr<node::Caller> caller_of(node::Gate& gate, const Head& head, bool is_grpc) {
  const std::string_view site = head["sec-fetch-site"], frontend = is_grpc ? "grpc" : "http";
  const access::Credentials credentials =
      credentials_in(head["authorization"], gate.directory.users());
  if (head.method != "GET" && (site == "cross-site" || site == "same-site"))
    return std::make_shared<node::Caller>(
        gate, frontend, head.stream->peer(), Certified(),
        credentials.user.empty() ? credentials : access::Credentials());
  return std::make_shared<node::Caller>(gate, frontend, head.stream->peer(),
                                        head.stream->certified(), credentials);
}

}  // namespace

Admission::Admission(node::Gate& gate, const Head& head, bool is_grpc,
                     std::shared_ptr<Response> response)
    : caller(caller_of(gate, head, is_grpc)), response_(std::move(response)), is_grpc_(is_grpc) {
  if (head.charge) caller->bind(head.charge->account());
  if (!head.charge || !head.charge->account() || head.charge->account()->is_signed_in()) return;
  const CountedPtr<MemoryAccount>& account = head.charge->account();
  // A large body fits only after the sign-in, so it waits for the check of a password.
  const bool waits = head.method != "GET" && head.method != "HEAD" && !caller->is_ready();
  if (waits) response_->pause_body();
  caller->sign_in(account, [waits, response = response_] {
    if (waits) response->resume_body();
  });
}

bool Admission::passes(const Result<>& permission) {
  if (!permission) is_grpc_ ? refuse_call(permission.error()) : refuse_request(permission.error());
  return permission.has_value();
}

bool Admission::may_watch(Suspend s, std::string_view key, bool is_prefix) {
  caller->prepare(s);
  return passes(is_prefix ? caller->may_all(access::Right::kRead, key)
                          : caller->may(access::Right::kRead, key));
}

void Admission::refuse_call(const Error& error) {
  using grpc::Code;
  const Code code = error.code == ErrorCode::kDenied            ? Code::kPermissionDenied
                    : error.code == ErrorCode::kUnauthenticated ? Code::kUnauthenticated
                                                                : Code::kUnavailable;
  grpc::refuse(*this, code, error.text);
}

void Admission::refuse_request(const Error& error) {
  if (has_begun_) {  // a stream of events
    send("event: end\ndata: " + text::Object().text("error", error.text).json() + "\n\n");
    return end({});
  }
  http::refuse(*this, error);
}

void Admission::begin(int status, Headers headers) {
  if (!std::exchange(has_begun_, true)) response_->begin(status, std::move(headers));
}

void Admission::send(std::string_view bytes) {
  if (!has_ended_) response_->send(bytes);
}

void Admission::end(Headers trailers) {
  if (!std::exchange(has_ended_, true)) response_->end(std::move(trailers));
}

}  // namespace kahuna::gateway::http
