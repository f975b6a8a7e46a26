#include "net/codec/grpc/responder.h"

#include <utility>

#include "net/codec/grpc/frames.h"

namespace kahuna::gateway::grpc {

bool is_grpc(const http::Head& head) {
  constexpr std::string_view kType = "application/grpc";
  const std::string_view type = head["content-type"];
  if (!type.starts_with(kType)) return false;
  const std::string_view rest = type.substr(kType.size());
  return rest.empty() || rest.starts_with('+') || rest.starts_with(';');
}

void refuse(http::Response& response, Code code, std::string_view text) {
  response.begin(200, {{"content-type", "application/grpc"}});
  response.end({{"grpc-status", std::to_string(static_cast<int>(code))},
                {"grpc-message", percent_encoded(text)}});
}

void Responder::open(http::Headers more) {
  if (std::exchange(is_begun_, true) || is_finished_) return;
  http::Headers headers;  // an initializer list would copy its strings
  headers.reserve(2 + more.size());
  headers.emplace_back("content-type", "application/grpc");
  headers.emplace_back("grpc-accept-encoding", "identity,gzip");
  for (http::Header& header : more) headers.push_back(std::move(header));
  response_->begin(200, std::move(headers));
}

void Responder::send(std::string_view message) {
  if (!is_open()) return;
  open();
  response_->send(frame_head(message.size()).append(message));
}

void Responder::finish(Code code, std::string_view text, http::Headers more) {
  if (is_finished_) return;
  open(std::move(more));
  is_finished_ = true;
  timer_.cancel();
  http::Headers trailers{{"grpc-status", std::to_string(static_cast<int>(code))}};
  if (!text.empty()) trailers.push_back({"grpc-message", percent_encoded(text)});
  response_->end(std::move(trailers));
}

void Responder::finish_at(Time deadline) {
  timer_.start_at(deadline, [weak = weak_from_this()] {
    if (const auto responder = weak.lock())
      responder->finish(Code::kDeadlineExceeded, "no answer came before the deadline");
  });
}

}  // namespace kahuna::gateway::grpc
