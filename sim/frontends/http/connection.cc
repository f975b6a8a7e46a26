#include "sim/frontends/http/connection.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <deque>
#include <map>

#include "net/codec/http/h2_client.h"
#include "runtime/bytes.h"
#include "sim/world/sim_network.h"

namespace kahuna::sim::http {
namespace {

using gateway::http::H2Reply;
using End = Exchange::End;

int leading_number(std::string_view text, int base = 10) {
  return static_cast<int>(std::strtol(std::string(text.substr(0, 12)).c_str(), nullptr, base));
}

class Http1 final : public Connection {
 public:
  bool is_queued(const Exchange& exchange) const override {
    return !exchanges_.empty() && exchanges_.front().get() != &exchange;
  }

 private:
  void submit(const std::shared_ptr<Exchange>& exchange) override {
    std::string head =
        fmt::format("{} {} HTTP/1.1\r\nhost: {}\r\ncontent-length: {}\r\n", exchange->method,
                    exchange->path, host_name(), exchange->output.size());
    for (const auto& [name, value] : exchange->headers) head += name + ": " + value + "\r\n";
    exchanges_.push_back(exchange);
    write(head + "\r\n" + std::exchange(exchange->output, {}));
  }

  bool receive(std::string_view bytes) override {
    input_ += bytes;
    while (!exchanges_.empty()) {
      const std::shared_ptr<Exchange> exchange = exchanges_.front();
      if (!read_head(*exchange)) return true;
      if (!read_body(*exchange)) {
        exchange->notify();
        return true;
      }
      exchanges_.pop_front();
      exchange->finish(End::kComplete);
      if (header("connection") == "close") return false;
    }
    return input_.empty();
  }

  void end_all(End how) override {
    for (const auto& exchange : std::exchange(exchanges_, {})) exchange->finish(how);
  }

  // Each returns false while more bytes must come.
  bool read_head(Exchange& exchange) {
    if (exchange.status != 0) return true;
    const size_t end = input_.find("\r\n\r\n");
    if (end == std::string::npos) return false;
    head_ = input_.substr(0, end + 2);
    input_.erase(0, end + 4);
    for (char& letter : head_) letter = static_cast<char>(std::tolower(uint8_t(letter)));
    exchange.status = leading_number(head_.substr(head_.find(' ')));
    exchange.etag = header("etag");
    return true;
  }
  bool read_body(Exchange& exchange) {
    if (const std::string length = header("content-length"); !length.empty()) {
      const size_t size = leading_number(length);
      if (input_.size() < size) return false;
      exchange.body = input_.substr(0, size);
      input_.erase(0, size);
      return true;
    }
    while (input_.contains("\r\n")) {
      const size_t start = input_.find("\r\n") + 2, size = leading_number(input_, 16);
      if (input_.size() < start + size + 2) break;
      exchange.body.append(input_, start, size);
      input_.erase(0, start + size + 2);
      if (size == 0) return true;
    }
    return false;
  }
  std::string header(const std::string& name) const {
    const size_t line = head_.find("\r\n" + name + ": ");
    if (line == std::string::npos) return {};
    const size_t start = line + name.size() + 4;
    return head_.substr(start, head_.find("\r\n", start) - start);
  }

  std::deque<std::shared_ptr<Exchange>> exchanges_;
  std::string input_, head_;  // the latest head, in lower case
};

class Http2 final : public Connection, private gateway::http::H2Client {
 public:
  void resume(Exchange& exchange) override {
    for (const auto& [id, each] : exchanges_)
      if (each.get() == &exchange) extend(id, std::exchange(exchange.output, {}), /*ends=*/false);
    flush();
  }

 private:
  void submit(const std::shared_ptr<Exchange>& exchange) override {
    const std::vector<gateway::http::H2Request::Field> headers(exchange->headers.begin(),
                                                               exchange->headers.end());
    const int32_t id = start({.method = exchange->method,
                              .path = exchange->path,
                              .authority = host_name(),
                              .headers = headers,
                              .body = std::exchange(exchange->output, {}),
                              .ends = !exchange->keeps_sending});
    if (id < 0) return exchange->finish(End::kNotSent);
    exchanges_[id] = exchange;
    flush();
  }

  bool receive(std::string_view bytes) override {
    if (!feed(bytes)) return false;
    flush();
    return expects_input();
  }

  void end_all(End how) override {
    while (!exchanges_.empty()) finish(exchanges_.begin()->first, how);
  }

  void flush() {
    for (auto frame = next_output(); !frame.empty(); frame = next_output()) write(frame);
  }
  void finish(int32_t id, End how) {
    drop(id);
    exchanges_.extract(id).mapped()->finish(how);
  }

  void on_header(H2Reply& reply, std::string_view name, std::string_view value) override {
    Exchange& exchange = *exchanges_.at(reply.id);
    exchange.status = reply.status;
    exchange.grpc_status = reply.grpc_status;
    exchange.grpc_message = reply.grpc_message;
    if (name == "etag") exchange.etag = value;
  }
  void on_body(H2Reply& reply) override {
    Exchange& exchange = *exchanges_.at(reply.id);
    exchange.body += std::exchange(reply.body, {});
    exchange.notify();
  }
  void on_complete(H2Reply& reply) override { finish(reply.id, End::kComplete); }
  void on_stream_close(H2Reply& reply) override {
    finish(reply.id, reply.is_refused() ? End::kNotSent : End::kBroken);
  }

  std::map<int32_t, std::shared_ptr<Exchange>> exchanges_;  // by stream
};

}  // namespace

std::unique_ptr<Connection> Connection::open(Host& host, const Address& address,
                                             std::shared_ptr<const tls::Context> tls,
                                             bool is_http2) {
  std::unique_ptr<Connection> connection;
  if (is_http2)
    connection = std::make_unique<Http2>();
  else
    connection = std::make_unique<Http1>();
  connection->host_name_ = address.host;
  auto on_connect =
      [&host, tls, self = connection.get(),
       alive = std::weak_ptr(connection->alive_)](Result<std::unique_ptr<Stream>> stream) {
        if (alive.expired()) return;
        if (!stream) return self->close();
        self->socket_ = stream->get();
        self->stream_ = tls ? tls::as_client(host, *std::move(stream), *tls, self->host_name_)
                            : *std::move(stream);
        self->stream_->set_handler(self);
        self->write({});
      };
  host.network->connect(address, Duration::seconds(1), std::move(on_connect));
  return connection;
}

void Connection::send(const std::shared_ptr<Exchange>& exchange) {
  is_closed_ ? exchange->finish(End::kNotSent) : submit(exchange);
}

std::optional<uint32_t> Connection::live_peer(SimNetwork& network) const {
  return stream_ ? network.live_peer(*socket_) : std::nullopt;
}

void Connection::write(std::string_view bytes) {
  unsent_ += bytes;
  if (stream_ && !unsent_.empty()) unsent_.erase(0, stream_->write(as_bytes(unsent_)));
}

void Connection::on_data(ByteView bytes) {
  if (!receive(as_text(bytes))) close();
}

void Connection::close() {
  const End how = stream_ ? End::kBroken : End::kNotSent;
  is_closed_ = true;
  stream_.reset();
  end_all(how);
}

}  // namespace kahuna::sim::http
