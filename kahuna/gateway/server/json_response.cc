#include "kahuna/gateway/server/json_response.h"

#include "kahuna/text/writer.h"

namespace kahuna::gateway::http {

void respond(Answer& answer, int status, std::string_view body, Headers headers) {
  headers.push_back({"content-type", "application/json; charset=utf-8"});
  answer.respond(status, std::move(headers), body);
}
void refuse(Answer& answer, int status, std::string_view text, Headers headers) {
  respond(answer, status, rest::Object().number("status", status).text("error", text).json() + "\n",
          std::move(headers));
}

bool takes_method(Answer& answer, const Head& head, std::string_view method) {
  if (head.method == method || (head.method == "HEAD" && method == "GET")) return true;
  refuse(answer, 405, "this route is for " + std::string(method),
         {{"allow", method == "GET" ? "GET, HEAD" : std::string(method)}});
  return false;
}

void refuse(Answer& answer, const Error& error) {
  if (error.code == ErrorCode::kTooLarge) return refuse(answer, 413, error.text);
  if (error.code == ErrorCode::kDenied) return refuse(answer, 403, error.text);
  if (error.code != ErrorCode::kUnauthenticated)
    return refuse(answer, 503, error.text, {{"retry-after", "1"}});
  refuse(answer, 401, error.text,
         {{"www-authenticate", R"(Basic realm="Kahuna", charset="UTF-8")"}});
}

}  // namespace kahuna::gateway::http
