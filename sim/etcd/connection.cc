#include "sim/etcd/connection.h"

#include <fmt/core.h>

#include <cctype>
#include <cstdlib>
#include <utility>

#include "runtime/bytes.h"

namespace kahuna::sim::etcd {

Connection::Connection(Host& host, Address address, std::shared_ptr<const tls::Context> tls)
    : host_(host), address_(std::move(address)) {
  auto connected = [this, tls,
                    alive = std::weak_ptr(alive_)](Result<std::unique_ptr<Stream>> stream) {
    if (alive.expired() || is_closed_) return;
    if (!stream) return close();
    stream_ = *std::move(stream);
    if (tls) stream_ = tls::as_client(host_, std::move(stream_), *tls, address_.host);
    stream_->set_handler(this);
    on_writable();
  };
  host.network->connect(address_, Duration::seconds(1), std::move(connected));
}

Connection::~Connection() {
  host_.clock->cancel(timer_);
}

void Connection::post(Post post) {
  output_ = fmt::format("POST {} HTTP/1.1\r\nhost: {}\r\ncontent-length: {}\r\n\r\n{}", post.path,
                        address_.host, post.body.size(), post.body);
  timer_ = host_.clock->call_at(host_.clock->now() + post.patience, [this] { close(); });
  post_ = std::move(post);
  on_writable();
}

void Connection::on_writable() {
  if (stream_ && !output_.empty()) output_.erase(0, stream_->write(as_bytes(output_)));
}

void Connection::on_data(ByteView bytes) {
  if (!post_) return close();
  input_ += as_text(bytes);
  if (head_.empty() && !read_head()) return;
  const bool is_whole = read_body();
  while (post_->on_line && body_.contains('\n')) {
    const size_t end = body_.find('\n');
    if (!post_->on_line(std::string_view(body_).substr(0, end))) return close();
    body_.erase(0, end + 1);
  }
  if (!is_whole) return;
  is_closed_ = head_.contains("connection: close");
  // A node whose clock leaps gives up on a request that has not arrived whole.
  finish(head_.starts_with("http/1.1 408") ? End::kNotSent : End::kAnswered);
}

bool Connection::read_head() {
  const size_t end = input_.find("\r\n\r\n");
  if (end == std::string::npos) return false;
  head_ = input_.substr(0, end);
  for (char& letter : head_) letter = char(std::tolower(uint8_t(letter)));
  input_.erase(0, end + 4);
  return true;
}

bool Connection::read_body() {
  constexpr std::string_view kLength = "content-length:";
  if (const size_t at = head_.find(kLength); at != std::string::npos) {
    if (input_.size() < std::strtoul(&head_[at + kLength.size()], nullptr, 10)) return false;
    body_ = std::exchange(input_, {});
    return true;
  }
  while (input_.contains("\r\n")) {
    const size_t start = input_.find("\r\n") + 2, size = std::strtoul(input_.c_str(), nullptr, 16);
    if (input_.size() < start + size + 2) break;
    body_.append(input_, start, size);
    input_.erase(0, start + size + 2);
    if (size == 0) return true;
  }
  return false;
}

void Connection::close() {
  is_closed_ = true;
  const End end = stream_ ? End::kBroken : End::kNotSent;
  stream_.reset();
  if (post_) finish(end);
}

// The callback may post again or destroy the connection, so it comes last.
void Connection::finish(End end) {
  host_.clock->cancel(std::exchange(timer_, 0));
  head_.clear();
  const std::string body = std::exchange(body_, {});
  std::exchange(post_, std::nullopt)->on_end(end, body);
}

}  // namespace kahuna::sim::etcd
