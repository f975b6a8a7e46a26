#include "kahuna/client/frontends/grpc_client.h"

#include <algorithm>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>
#include <utility>

#include "kahuna/client/frontends/compat_answer.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/http/h2_client.h"
#include "runtime/bytes.h"

namespace kahuna::client {
namespace {

using gateway::http::H2Reply;
using Kind = PointRequest::Kind;

constexpr size_t kFrameHead = 5;  // of a gRPC message: a flag and its length
constexpr uint32_t kStreamWindow = uint32_t{4} << 20;
constexpr uint32_t kConnectionWindow = uint32_t{16} << 20;
constexpr int64_t kTimeoutMsMax = 99'999'999;  // as many digits as grpc-timeout takes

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

class GrpcClient final : public PointClient, private gateway::http::H2Client {
 public:
  GrpcClient(Host& host, const Options& options, bool is_v1)
      : PointClient(host, options, options.endpoints[options.entity % options.endpoints.size()],
                    "grpc"),
        H2Client({kStreamWindow, kConnectionWindow}),
        is_v1_(is_v1),
        authority_(to_string(endpoint())) {}

 private:
  bool offers(const PointRequest& request) const override {
    return !is_v1_ || !request.conditions || flags_of(*request.conditions) == 0;
  }

  int64_t request(const PointRequest& request) override {
    const std::string timeout =
        std::to_string(std::clamp<int64_t>(request.timeout.millis(), 1, kTimeoutMsMax)) + "m";
    const gateway::http::H2Request::Field fields[] = {{"grpc-timeout", timeout},
                                                      {"authorization", authorization_}};
    return start({.scheme = options().tls ? "https" : "http",
                  .path = is_v1_ ? kV1Paths[size_t(request.kind)] : method_of(request.kind).path,
                  .authority = authority_,
                  .is_grpc = true,
                  .headers = std::span(fields).first(authorization_.empty() ? 1 : 2),
                  .body = message(request),
                  .tag = uint8_t(request.kind)});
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
    bytes.replace(0, kFrameHead, gateway::grpc::frame_head(bytes.size() - kFrameHead));
    return bytes;
  }
  static void add_conditions(const SetOptions& conditions, protozero::pbf_writer& writer) {
    const uint32_t flags = flags_of(conditions);
    if (flags == 0) return;
    if (conditions.if_value) writer.add_bytes(6, *conditions.if_value);
    if (conditions.if_revision) writer.add_int64(7, conditions.if_revision->value());
    writer.add_uint32(8, flags);
  }

  void collect_output() override { append_output(output()); }

  Result<> read(ByteView bytes) override {
    if (!feed(as_text(bytes))) return fail(ErrorCode::kDamaged, "the server does not speak HTTP/2");
    if (!expects_input()) return fail(ErrorCode::kClosed, "the server has ended the connection");
    return {};
  }

  void forget(int64_t number) override { cancel(static_cast<int32_t>(number)); }
  void on_stream_close(H2Reply& reply) override { answered(reply.id, read_answer(reply)); }

  Answer read_answer(const H2Reply& reply) const {
    if (reply.grpc_status != 0) return fail(error_of(reply));
    const Method& method = method_of(Kind(reply.tag));
    CompatAnswer answer;
    try {
      const size_t head = std::min(kFrameHead, reply.body.size());
      if (head < kFrameHead) return fail(ErrorCode::kDamaged, "the server's answer is empty");
      protozero::pbf_reader reader(reply.body.data() + head, reply.body.size() - head);
      if (is_v1_) return read_v1_answer(Kind(reply.tag), reader);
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

  static Error error_of(const H2Reply& reply) {
    constexpr int kUnavailable = 503, kInvalidArgument = 3, kUnimplemented = 12;
    if (reply.status == kUnavailable)
      return {ErrorCode::kUnavailable, "the server answers with 503"};
    if (reply.grpc_status < 0)
      return {reply.is_refused() ? ErrorCode::kUnavailable : ErrorCode::kUnknown,
              "the server has reset the request: " + reply.close_reason()};
    constexpr int kPermissionDenied = 7, kUnauthenticated = 16;
    if (reply.grpc_status == kPermissionDenied) return {ErrorCode::kDenied, reply.grpc_message};
    if (reply.grpc_status == kUnauthenticated)
      return {ErrorCode::kUnauthenticated, reply.grpc_message};
    const bool is_wrong =
        reply.grpc_status == kInvalidArgument || reply.grpc_status == kUnimplemented;
    return {is_wrong ? ErrorCode::kInvalid : ErrorCode::kUnknown,
            "the server answers with grpc-status " + std::to_string(reply.grpc_status) + ": " +
                reply.grpc_message};
  }

  const bool is_v1_;
  const std::string authority_;
  const std::string authorization_ = authorization();
};

}  // namespace

std::unique_ptr<PointClient> make_grpc_client(Host& host, const Options& options) {
  return std::make_unique<GrpcClient>(host, options, /*is_v1=*/false);
}

std::unique_ptr<PointClient> make_v1_client(Host& host, const Options& options) {
  return std::make_unique<GrpcClient>(host, options, /*is_v1=*/true);
}

}  // namespace kahuna::client
