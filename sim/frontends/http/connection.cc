#include "sim/frontends/http/connection.h"

#include <fmt/core.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <deque>
#include <map>

#include "runtime/bytes.h"
#include "sim/world/sim_network.h"

namespace kahuna::sim::http {
namespace {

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

class Http2 final : public Connection {
 public:
  Http2() {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_chunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
  }
  ~Http2() override { nghttp2_session_del(session_); }

  void resume(const Exchange& exchange) override {
    for (const auto& [id, each] : exchanges_)
      if (each.get() == &exchange) nghttp2_session_resume_data(session_, id);
    flush();
  }

 private:
  void submit(const std::shared_ptr<Exchange>& exchange) override {
    std::vector<std::pair<std::string, std::string>> headers{{":method", exchange->method},
                                                             {":scheme", "http"},
                                                             {":path", exchange->path},
                                                             {":authority", host_name()}};
    headers.insert(headers.end(), exchange->headers.begin(), exchange->headers.end());
    std::vector<nghttp2_nv> fields;
    for (auto& [name, value] : headers)
      fields.push_back({reinterpret_cast<uint8_t*>(name.data()),
                        reinterpret_cast<uint8_t*>(value.data()), name.size(), value.size(),
                        NGHTTP2_NV_FLAG_NONE});
    const nghttp2_data_provider body{{}, read_output};
    const int32_t id =
        nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, nullptr);
    if (id < 0) return exchange->finish(End::kNotSent);
    exchanges_[id] = exchange;
    flush();
  }

  bool receive(std::string_view bytes) override {
    const auto* data = reinterpret_cast<const uint8_t*>(bytes.data());
    if (nghttp2_session_mem_recv(session_, data, bytes.size()) < 0) return false;
    flush();
    return nghttp2_session_want_read(session_) != 0;
  }

  void end_all(End how) override {
    for (const auto& [id, exchange] : std::exchange(exchanges_, {})) exchange->finish(how);
  }

  void flush() {
    const uint8_t* data = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &data)) > 0;)
      write({reinterpret_cast<const char*>(data), static_cast<size_t>(size)});
  }

  // --- callbacks of nghttp2 ---

  // Null: it has ended.
  static Exchange* find(void* self, int32_t id) {
    const auto& all = static_cast<Http2*>(self)->exchanges_;
    const auto found = all.find(id);
    return found == all.end() ? nullptr : found->second.get();
  }
  static void finish(void* self, int32_t id, End how) {
    if (auto ended = static_cast<Http2*>(self)->exchanges_.extract(id)) ended.mapped()->finish(how);
  }
  static ssize_t read_output(nghttp2_session*, int32_t id, uint8_t* to, size_t room,
                             uint32_t* flags, nghttp2_data_source*, void* self) {
    Exchange* exchange = find(self, id);
    if (!exchange) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (exchange->keeps_sending && exchange->output.empty()) return NGHTTP2_ERR_DEFERRED;
    const size_t size = exchange->output.copy(reinterpret_cast<char*>(to), room);
    exchange->output.erase(0, size);
    if (!exchange->keeps_sending && exchange->output.empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }
  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name_data,
                       size_t name_size, const uint8_t* value_data, size_t value_size, uint8_t,
                       void* self) {
    const std::string_view name(reinterpret_cast<const char*>(name_data), name_size),
        value(reinterpret_cast<const char*>(value_data), value_size);
    Exchange* exchange = find(self, frame->hd.stream_id);
    if (exchange && name == ":status") exchange->status = leading_number(value);
    if (exchange && name == "grpc-status") exchange->grpc_status = leading_number(value);
    if (exchange && name == "etag") exchange->etag = value;
    return 0;
  }
  static int on_chunk(nghttp2_session*, uint8_t, int32_t id, const uint8_t* data, size_t size,
                      void* self) {
    if (Exchange* exchange = find(self, id)) {
      exchange->body.append(reinterpret_cast<const char*>(data), size);
      exchange->notify();
    }
    return 0;
  }
  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
    const bool is_response = frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS;
    if (is_response && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0)
      finish(self, frame->hd.stream_id, End::kComplete);
    return 0;
  }
  static int on_close(nghttp2_session*, int32_t id, uint32_t code, void* self) {
    finish(self, id, code == NGHTTP2_REFUSED_STREAM ? End::kNotSent : End::kBroken);
    return 0;
  }

  nghttp2_session* session_ = nullptr;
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
