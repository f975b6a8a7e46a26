#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "kahuna/gateway/etcd/codec/json.h"
#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/text/writer.h"
#include "net/codec/http/url.h"
#include "runtime/check.h"
#include "sim/etcd/codec.h"

namespace kahuna::sim::etcd {
namespace {

constexpr size_t kGrpcPrefixBytes = 5;  // of a message: a flag and the length

nghttp2_nv header_field(std::string_view name, std::string_view value) {
  const auto octets = [](std::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {octets(name), octets(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string_view text_in(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

class GrpcCodec final : public Codec {
 public:
  explicit GrpcCodec(std::string host) : host_(std::move(host)) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_chunk);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
  }
  ~GrpcCodec() override { nghttp2_session_del(session_); }

  void begin(std::string_view path, std::string_view json) override {
    call_ = {.method = gateway::etcd::find_method(path, /*is_grpc=*/false)};
    gateway::etcd::JsonSplitter splitter;
    while (const auto object = splitter.next(json)) {
      const Result<std::string> message =
          gateway::etcd::protobuf_of(*object, call_.method->request);
      CHECK(message.has_value());
      call_.unsent += '\0';
      for (const int shift : {24, 16, 8, 0}) call_.unsent += char(message->size() >> shift);
      call_.unsent += *message;
    }
    const std::array fields{header_field(":method", "POST"),
                            header_field(":scheme", "http"),
                            header_field(":path", call_.method->grpc_path),
                            header_field(":authority", host_),
                            header_field("content-type", "application/grpc"),
                            header_field("te", "trailers")};
    const nghttp2_data_provider source{{.ptr = nullptr}, read_request};
    nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &source, nullptr);
  }

  void write(std::string& output) override {
    const uint8_t* frame = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &frame)) > 0;)
      output += text_in(frame, size_t(size));
  }

  Progress read(std::string_view bytes, std::string& body) override {
    const auto* octets = reinterpret_cast<const uint8_t*>(bytes.data());
    if (nghttp2_session_mem_recv(session_, octets, bytes.size()) < 0) return Progress::kBroken;
    read_messages(body);
    if (!call_.close_code) return Progress::kIncomplete;
    if (call_.status < 0)
      return call_.close_code == NGHTTP2_REFUSED_STREAM ? Progress::kNotExecuted
                                                        : Progress::kBroken;
    if (call_.status == 0) return Progress::kComplete;
    text::Object error;
    error.number("code", call_.status).text("message", call_.message);
    body += is_stream() ? "{\"error\":" + error.json() + "}\n" : error.json();
    return Progress::kComplete;
  }

  bool is_reusable() const override { return nghttp2_session_check_request_allowed(session_) != 0; }

 private:
  struct Rpc {
    const gateway::etcd::Method* method = nullptr;
    std::string unsent, unread;
    int status = -1;  // grpc-status
    std::string message;
    std::optional<uint32_t> close_code;  // of HTTP/2
  };

  bool is_stream() const { return call_.method->span == gateway::etcd::Span::kStream; }

  void read_messages(std::string& body) {
    std::string& unread = call_.unread;
    while (unread.size() >= kGrpcPrefixBytes) {
      size_t size = 0;
      for (size_t i = 1; i < kGrpcPrefixBytes; ++i) size = size << 8 | uint8_t(unread[i]);
      if (unread.size() < kGrpcPrefixBytes + size) return;
      const std::string json = gateway::etcd::json_of(
          std::string_view(unread).substr(kGrpcPrefixBytes, size), call_.method->reply);
      body += is_stream() ? "{\"result\":" + json + "}\n" : json;
      unread.erase(0, kGrpcPrefixBytes + size);
    }
  }

  // --- callbacks of nghttp2 ---

  static Rpc& call_of(void* user) { return static_cast<GrpcCodec*>(user)->call_; }
  // A watch keeps its sending side open, as etcd's Go client does.
  static ssize_t read_request(nghttp2_session*, int32_t, uint8_t* to, size_t room, uint32_t* flags,
                              nghttp2_data_source*, void* user) {
    Rpc& call = call_of(user);
    if (call.unsent.empty()) return NGHTTP2_ERR_DEFERRED;
    const size_t size = std::min(room, call.unsent.size());
    std::copy_n(call.unsent.data(), size, to);
    call.unsent.erase(0, size);
    if (call.unsent.empty() && call.method->name != "watch") *flags |= NGHTTP2_DATA_FLAG_EOF;
    return ssize_t(size);
  }
  static int on_header(nghttp2_session*, const nghttp2_frame*, const uint8_t* name,
                       size_t name_size, const uint8_t* value, size_t value_size, uint8_t,
                       void* user) {
    const std::string_view its = text_in(name, name_size), text = text_in(value, value_size);
    Rpc& call = call_of(user);
    if (its == "grpc-status") std::from_chars(text.data(), text.data() + text.size(), call.status);
    if (its == "grpc-message")
      call.message = gateway::http::decoded(text, /*plus_is_blank=*/false).value_or("");
    return 0;
  }
  static int on_chunk(nghttp2_session*, uint8_t, int32_t, const uint8_t* bytes, size_t size,
                      void* user) {
    call_of(user).unread += text_in(bytes, size);
    return 0;
  }
  static int on_close(nghttp2_session*, int32_t, uint32_t code, void* user) {
    call_of(user).close_code = code;
    return 0;
  }

  const std::string host_;
  nghttp2_session* session_ = nullptr;
  Rpc call_;
};

}  // namespace

std::unique_ptr<Codec> make_grpc_codec(std::string host) {
  return std::make_unique<GrpcCodec>(std::move(host));
}

}  // namespace kahuna::sim::etcd
