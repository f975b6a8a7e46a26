#include "kahuna/gateway/server/json_response.h"

#include "kahuna/text/writer.h"
#include "runtime/reason.h"

namespace kahuna::gateway::http {

void respond(Response& response, int status, std::string_view body, Headers headers) {
  headers.push_back({"content-type", "application/json; charset=utf-8"});
  response.respond(status, std::move(headers), body);
}
void refuse(Response& response, int status, std::string_view text, Headers headers) {
  refuse(response, status, Reason::kNone, text, std::move(headers));
}
void refuse(Response& response, int status, Reason reason, std::string_view text, Headers headers) {
  text::Object body;
  body.number("status", status).text("error", text);
  if (const std::string_view name = name_of(reason); !name.empty()) {
    body.text("reason", name);
    headers.push_back({"kahuna-reason", std::string(name)});
  }
  respond(response, status, body.json() + "\n", std::move(headers));
}

bool takes_method(Response& response, const Head& head, std::string_view method) {
  if (head.method == method || (head.method == "HEAD" && method == "GET")) return true;
  refuse(response, 405, "this route is for " + std::string(method),
         {{"allow", method == "GET" ? "GET, HEAD" : std::string(method)}});
  return false;
}

void refuse(Response& response, const Error& error) {
  if (error.code == ErrorCode::kTooLarge) return refuse(response, 413, error.reason, error.text);
  if (error.code == ErrorCode::kDenied) return refuse(response, 403, error.text);
  if (error.code != ErrorCode::kUnauthenticated)
    return refuse(response, 503, error.reason, error.text, {{"retry-after", "1"}});
  refuse(response, 401, error.text,
         {{"www-authenticate", R"(Basic realm="Kahuna", charset="UTF-8")"}});
}

}  // namespace kahuna::gateway::http
