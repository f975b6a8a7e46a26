#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "net/codec/http/h2_stream.h"

namespace kahuna::gateway::http {

void H2Response::begin(int status, Headers headers) {
  if (stream_ && std::exchange(stream_->has_begun_early, false)) {
    std::erase_if(headers, [](const Header& each) { return each.name.starts_with("content-"); });
    stream_->trailers = std::move(headers);
    return;
  }
  if (!stream_ || stream_->status != 0) return;
  stream_->status = status;
  // The headers of gRPC are a call's metadata.
  const bool is_grpc = !headers.empty() && headers[0].value == "application/grpc";
  if (!is_grpc && !protocol_->transport_.date().empty())
    headers.push_back({"date", protocol_->transport_.date()});
  stream_->headers = std::move(headers);
  protocol_->touch(*stream_);
}

void H2Response::keep_alive() {
  if (!stream_ || !stream_->is_grpc || !stream_->request_ended || stream_->status != 0) return;
  begin(200, {{"content-type", "application/grpc"}});
  stream_->has_begun_early = true;
}

void H2Response::send(std::string_view bytes) {
  if (!stream_ || stream_->has_ended || stream_->is_head_request || bytes.empty()) return;
  const size_t admitted = charge.bytes();
  charge.set(0);
  Outbox& body = stream_->body;
  const size_t more =
      Outbox::memory_for(body.size() + bytes.size()) - Outbox::memory_for(body.size());
  if (more <= admitted)
    protocol_->memory_.add(more);  // CE4
  else if (!protocol_->hold(more))
    return protocol_->reset(*stream_, NGHTTP2_ENHANCE_YOUR_CALM);
  if (body.empty()) stream_->body_moved = protocol_->transport_.now();
  body.add(bytes);
  protocol_->touch(*stream_);
}

void H2Response::end(Headers trailers) {
  if (!stream_ || std::exchange(stream_->has_ended, true)) return;
  std::ranges::move(std::exchange(stream_->trailers, {}), std::back_inserter(trailers));
  // A client of gRPC may retry a call only if its status comes in the first and only frame.
  if (!stream_->is_submitted && stream_->body.empty())
    std::ranges::move(trailers, std::back_inserter(stream_->headers));
  else
    stream_->trailers = std::move(trailers);
  protocol_->touch(*stream_);
}

void H2Response::set_open_ended() {
  if (stream_ && !std::exchange(stream_->is_open_ended, true)) protocol_->touch(*stream_);
}

void H2Response::abort() {
  if (stream_ && !stream_->has_ended) protocol_->reset(*stream_, NGHTTP2_INTERNAL_ERROR);
}

void H2Response::pause_body() {
  if (stream_) stream_->is_body_paused = true;
}

void H2Response::resume_body() {
  if (!stream_ || !std::exchange(stream_->is_body_paused, false)) return;
  stream_->progress_bytes = H2Stream::kQuick;  // the pause was not the client's
  protocol_->touch(*stream_);
}

}  // namespace kahuna::gateway::http
