#include "sim/etcd/connection.h"

#include <utility>

#include "net/codec/tls.h"
#include "runtime/bytes.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::etcd {

Connection::Connection(Issuer& issuer, Address address, std::unique_ptr<Codec> codec)
    : host_(issuer.host()), address_(std::move(address)), codec_(std::move(codec)) {
  auto connected = [this, &state = issuer.state(), tls = issuer.client_options().tls,
                    alive = std::weak_ptr(alive_)](Result<std::unique_ptr<Stream>> stream) {
    if (alive.expired() || is_closed_) return;
    if (!stream) return close();
    stream_ = *std::move(stream);
    is_live_ = state.monitor(*stream_);
    if (tls) stream_ = tls::as_client(host_, std::move(stream_), *tls, address_.host);
    stream_->set_handler(this);
    on_writable();
  };
  host_.network->connect(address_, Duration::seconds(1), std::move(connected));
}

Connection::~Connection() {
  host_.clock->cancel(timer_);
}

void Connection::post(Post post) {
  codec_->begin(post.path, post.body);
  arm_timeout(post.timeout);
  post_ = std::move(post);
  on_writable();
}

void Connection::arm_timeout(Duration timeout) {
  timer_ = host_.clock->call_at(host_.clock->now() + timeout, [this] {
    if (post_->must_be_answered && stream_ && is_live_()) return arm_timeout(Duration::seconds(1));
    close(End::kTimedOut);
  });
}

void Connection::on_writable() {
  if (!stream_) return;
  codec_->write(output_);
  if (!output_.empty()) output_.erase(0, stream_->write(as_bytes(output_)));
}

void Connection::on_data(ByteView bytes) {
  using Progress = Codec::Progress;
  const Progress progress = codec_->read(as_text(bytes), body_);
  // Between requests a node sends only frames of HTTP/2, or its notice before it closes.
  if (progress == Progress::kBroken || (!post_ && !codec_->is_reusable())) return close();
  on_writable();
  if (!post_) return body_.clear();
  while (post_->on_line && body_.contains('\n')) {
    const size_t end = body_.find('\n');
    if (!post_->on_line(std::string_view(body_).substr(0, end))) return close();
    body_.erase(0, end + 1);
  }
  if (progress == Progress::kIncomplete) return;
  is_closed_ = !codec_->is_reusable();
  finish(progress == Progress::kComplete ? End::kAnswered : End::kNotSent);
}

void Connection::close(End if_sent) {
  is_closed_ = true;
  const End end = stream_ ? if_sent : End::kNotSent;
  stream_.reset();
  if (post_) finish(end);
}

// The callback may post again or destroy the connection, so it comes last.
void Connection::finish(End end) {
  host_.clock->cancel(std::exchange(timer_, 0));
  const std::string body = std::exchange(body_, {});
  std::exchange(post_, std::nullopt)->on_end(end, body);
}

}  // namespace kahuna::sim::etcd
