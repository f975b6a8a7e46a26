#include "kahuna/client/frontends/grpc_client.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <charconv>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>
#include <unordered_map>
#include <utility>

#include "kahuna/client/frontends/compat_answer.h"
#include "runtime/bytes.h"

namespace kahuna::client {
namespace {

using Kind = PointRequest::Kind;

constexpr size_t kFrameHead = 5;  // of a gRPC message: a flag and its length
constexpr uint32_t kStreamWindow = uint32_t{4} << 20;
constexpr int32_t kConnectionWindow = int32_t{16} << 20;
constexpr int64_t kTimeoutMsMax = 99'999'999;  // as many digits as grpc-timeout takes

struct Call {
  Kind kind = Kind::kGet;
  std::string request, reply;
  size_t sent = 0;
  int http_status = 0;
  int status = -1;  // grpc-status
  std::string message;
};

// A method, and the field numbers of its reply (kahuna/gateway/grpc/proto/keyvalues.proto). The counter
// of the key's write time follows its milliseconds.
struct Method {
  std::string_view path;
  uint32_t value, revision, modified_ms;
};
constexpr Method kMethods[] = {{"/KeyValuer/TrySetKeyValue", 0, 3, 5},
                               {"/KeyValuer/TryDeleteKeyValue", 0, 3, 5},
                               {"/KeyValuer/TryGetKeyValue", 3, 4, 12},
                               {"/KeyValuer/TryExistsKeyValue", 0, 3, 11}};
constexpr std::string_view kV1Paths[] = {"/kahuna.v1.Keys/Put", "/kahuna.v1.Keys/Delete",
                                         "/kahuna.v1.Keys/Get", "/kahuna.v1.Keys/Get"};
const Method& method_of(Kind kind) {
  return kMethods[static_cast<size_t>(kind)];
}

const uint8_t* octets(std::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}
// Both strings outlive the request that uses the header.
nghttp2_nv field(std::string_view name, std::string_view value) {
  return {const_cast<uint8_t*>(octets(name)), const_cast<uint8_t*>(octets(value)), name.size(),
          value.size(), NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

class GrpcClient final : public PointClient {
 public:
  GrpcClient(Host& host, const Options& options, bool is_v1)
      : PointClient(host, options, options.endpoints[options.entity % options.endpoints.size()],
                    "grpc"),
        is_v1_(is_v1),
        authority_(to_string(endpoint())) {
    nghttp2_session_callbacks* all = nullptr;
    nghttp2_session_callbacks_new(&all);
    nghttp2_session_callbacks_set_on_header_callback(all, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(all, on_chunk);
    nghttp2_session_callbacks_set_on_stream_close_callback(all, on_close);
    nghttp2_session_client_new(&session_, all, this);
    nghttp2_session_callbacks_del(all);
    const nghttp2_settings_entry setting = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindow};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &setting, 1);
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindow);
  }
  ~GrpcClient() override { nghttp2_session_del(session_); }

 private:
  bool offers(const PointRequest& request) const override {
    return !is_v1_ || !request.conditions || flags_of(*request.conditions) == 0;
  }

  int64_t request(const PointRequest& request) override {
    const std::string timeout =
        std::to_string(std::clamp<int64_t>(request.timeout.millis(), 1, kTimeoutMsMax)) + "m";
    // The headers of a queued request are copied.
    nghttp2_nv fields[] = {
        field(":method", "POST"),
        field(":scheme", options().tls ? "https" : "http"),
        field(":path", (is_v1_ ? kV1Paths[size_t(request.kind)] : method_of(request.kind).path)),
        field(":authority", authority_),
        field("content-type", "application/grpc"),
        field("te", "trailers"),
        field("grpc-timeout", timeout),
        field("authorization", authorization_)};
    fields[std::size(fields) - 2].flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    const size_t count = std::size(fields) - (authorization_.empty() ? 1 : 0);
    const nghttp2_data_provider source = {{.ptr = this}, read_request};
    const int32_t id = nghttp2_submit_request(session_, nullptr, fields, count, &source, nullptr);
    if (id >= 0) calls_[id] = {.kind = request.kind, .request = message(request)};
    return id;
  }

  std::string message(const PointRequest& request) const {
    const int32_t durability = options().ephemeral ? 0 : 1;
    std::string bytes(kFrameHead, '\0');
    protozero::pbf_writer writer(bytes);
    writer.add_string(is_v1_ ? 1 : 4, request.key.data(), request.key.size());
    if (is_v1_) {
      if (request.kind == Kind::kPut)
        writer.add_bytes(2, request.value.data(), request.value.size());
      if (options().ephemeral) writer.add_bool(14, true);
    } else if (request.kind == Kind::kPut) {
      writer.add_bytes(5, request.value.data(), request.value.size());
      if (request.conditions) add_conditions(*request.conditions, writer);
      writer.add_int32(10, durability);
    } else if (request.kind == Kind::kDelete) {
      writer.add_int32(5, durability);
    } else {
      writer.add_int64(5, -1);  // the latest revision
      writer.add_int32(6, durability);
    }
    const size_t size = bytes.size() - kFrameHead;
    for (size_t i = 0; i < 4; ++i) bytes[1 + i] = static_cast<char>(size >> (24 - 8 * i));
    return bytes;
  }
  static void add_conditions(const SetOptions& conditions, protozero::pbf_writer& writer) {
    const uint32_t flags = flags_of(conditions);
    if (flags == 0) return;
    if (conditions.if_value) writer.add_bytes(6, *conditions.if_value);
    if (conditions.if_revision) writer.add_int64(7, conditions.if_revision->value());
    writer.add_uint32(8, flags);
  }

  void collect_output() override {
    const uint8_t* frame = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &frame)) > 0;)
      output().append(reinterpret_cast<const char*>(frame), static_cast<size_t>(size));
  }

  Result<> read(ByteView bytes) override {
    const ssize_t taken = nghttp2_session_mem_recv(session_, octets(as_text(bytes)), bytes.size());
    if (taken < 0) return fail(ErrorCode::kDamaged, "the server does not speak HTTP/2");
    if (!nghttp2_session_want_read(session_))
      return fail(ErrorCode::kClosed, "the server has ended the connection");
    return {};
  }

  void forget(int64_t number) override {
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, static_cast<int32_t>(number),
                              NGHTTP2_CANCEL);
  }

  // `code`: how the stream was closed.
  Answer read_answer(const Call& call, uint32_t code) const {
    if (call.status != 0) return fail(error_of(call, code));
    const Method& method = method_of(call.kind);
    CompatAnswer answer;
    try {
      const size_t head = std::min(kFrameHead, call.reply.size());
      if (head < kFrameHead) return fail(ErrorCode::kDamaged, "the server's answer is empty");
      protozero::pbf_reader reader(call.reply.data() + head, call.reply.size() - head);
      if (is_v1_) return read_v1_answer(call.kind, reader);
      while (reader.next()) {
        if (reader.tag() == 2)
          answer.type = reader.get_int32();
        else if (reader.tag() == method.value)
          answer.value = reader.get_string();
        else if (reader.tag() == method.revision)
          answer.revision = reader.get_int64();
        else if (reader.tag() == method.modified_ms)
          answer.modified_ms = reader.get_int64();
        else if (reader.tag() == method.modified_ms + 1)
          answer.modified_counter = reader.get_uint32();
        else
          reader.skip();
      }
    } catch (const protozero::exception&) {
      return fail(ErrorCode::kDamaged, "the server's answer is not a protobuf message");
    }
    return read_compat(std::move(answer));
  }

  static PointAnswer read_v1_answer(Kind kind, protozero::pbf_reader reader) {
    const bool has_first = reader.next(1);  // proto3 leaves out a revision of 0
    if (kind == Kind::kPut)
      return {.done = true, .revision = Revision(has_first ? reader.get_int64() : 0)};
    PointAnswer answer{.done = has_first};
    if (answer.done && kind == Kind::kDelete) answer.done = reader.get_bool();
    if (!answer.done || kind == Kind::kDelete) return answer;
    protozero::pbf_reader entry = reader.get_message();
    if (entry.next(2)) answer.value = entry.get_string();
    if (entry.next(3)) answer.revision = Revision(entry.get_int64());
    return answer;
  }

  static Error error_of(const Call& call, uint32_t code) {
    constexpr int kUnavailable = 503, kInvalidArgument = 3, kUnimplemented = 12;
    if (call.http_status == kUnavailable)
      return {ErrorCode::kUnavailable, "the server answers with 503"};
    if (call.status < 0) {
      // A server closes a stream with this code only if it has not processed it.
      const bool is_refused = code == NGHTTP2_REFUSED_STREAM;
      return {is_refused ? ErrorCode::kUnavailable : ErrorCode::kUnknown,
              "the server has reset the request: " + std::string(nghttp2_http2_strerror(code))};
    }
    constexpr int kPermissionDenied = 7, kUnauthenticated = 16;
    if (call.status == kPermissionDenied) return {ErrorCode::kDenied, call.message};
    if (call.status == kUnauthenticated) return {ErrorCode::kUnauthenticated, call.message};
    const bool is_wrong = call.status == kInvalidArgument || call.status == kUnimplemented;
    return {
        is_wrong ? ErrorCode::kInvalid : ErrorCode::kUnknown,
        "the server answers with grpc-status " + std::to_string(call.status) + ": " + call.message};
  }

  // --- callbacks of nghttp2 ---

  static GrpcClient& self(void* user) { return *static_cast<GrpcClient*>(user); }
  static ssize_t read_request(nghttp2_session*, int32_t id, uint8_t* to, size_t room,
                              uint32_t* flags, nghttp2_data_source* from, void*) {
    Call& call = self(from->ptr).calls_[id];
    const size_t size = std::min(room, call.request.size() - call.sent);
    std::copy_n(call.request.data() + call.sent, size, to);
    call.sent += size;
    if (call.sent == call.request.size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }
  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                       size_t name_size, const uint8_t* value, size_t value_size, uint8_t,
                       void* user) {
    const std::string_view its(reinterpret_cast<const char*>(name), name_size);
    const std::string_view text(reinterpret_cast<const char*>(value), value_size);
    if (!its.starts_with("grpc-") && its != ":status") return 0;
    Call& call = self(user).calls_[frame->hd.stream_id];
    const auto read_number = [&](int& number) {
      std::from_chars(text.data(), text.data() + text.size(), number);
    };
    if (its == ":status") read_number(call.http_status);
    if (its == "grpc-status") read_number(call.status);
    if (its == "grpc-message") call.message = text;
    return 0;
  }
  static int on_chunk(nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size,
                      void* user) {
    self(user).calls_[id].reply.append(reinterpret_cast<const char*>(bytes), size);
    return 0;
  }
  static int on_close(nghttp2_session*, int32_t id, uint32_t code, void* user) {
    GrpcClient& client = self(user);
    const auto found = client.calls_.find(id);
    if (found == client.calls_.end()) return 0;
    client.answered(id, client.read_answer(found->second, code));
    client.calls_.erase(found);
    return 0;
  }

  const bool is_v1_;
  const std::string authority_;
  const std::string authorization_ = authorization();
  nghttp2_session* session_ = nullptr;
  std::unordered_map<int32_t, Call> calls_;  // by stream
};

}  // namespace

std::unique_ptr<PointClient> make_grpc_client(Host& host, const Options& options) {
  return std::make_unique<GrpcClient>(host, options, /*is_v1=*/false);
}

std::unique_ptr<PointClient> make_v1_client(Host& host, const Options& options) {
  return std::make_unique<GrpcClient>(host, options, /*is_v1=*/true);
}

}  // namespace kahuna::client
