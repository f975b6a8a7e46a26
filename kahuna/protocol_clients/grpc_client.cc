#include "kahuna/protocol_clients/grpc_client.h"

#include <algorithm>
#include <protozero/pbf_writer.hpp>
#include <utility>

#include "kahuna/protocol_clients/compat_answer.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "net/codec/http/h2_client.h"
#include "runtime/bytes.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::client {
namespace {

using gateway::grpc::Fields;
using gateway::http::H2Reply;
using SetRequest = pb::TrySetKeyValueRequest;
using Kind = PointRequest::Kind;

constexpr size_t kFrameHead = 5;  // of a gRPC message: a flag and its length
constexpr uint32_t kStreamWindow = uint32_t{4} << 20;
constexpr uint32_t kConnectionWindow = uint32_t{16} << 20;
constexpr int64_t kTimeoutMsMax = 99'999'999;  // as many digits as grpc-timeout takes

template <class Out>
CompatAnswer compat_answer(const Fields& reply) {
  CompatAnswer answer{.type = reply.small(Out::kType),
                      .revision = reply.number(Out::kRevision),
                      .modified_ms = reply.number(Out::kLastModifiedPhysical),
                      .modified_counter = reply.number(Out::kLastModifiedCounter)};
  if constexpr (requires { Out::kValue; }) answer.value = reply.text(Out::kValue);
  return answer;
}

struct Method {
  std::string_view path;
  CompatAnswer (*read)(const Fields& reply);
};
constexpr Method kMethods[] = {
    {"/KeyValuer/TrySetKeyValue", compat_answer<pb::TrySetKeyValueResponse>},
    {"/KeyValuer/TryDeleteKeyValue", compat_answer<pb::TryDeleteKeyValueResponse>},
    {"/KeyValuer/TryGetKeyValue", compat_answer<pb::TryGetKeyValueResponse>},
    {"/KeyValuer/TryExistsKeyValue", compat_answer<pb::TryExistsKeyValueResponse>}};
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
    // The four requests of an API have the key under one number, and those of v1 `ephemeral` too.
    writer.add_string(is_v1_ ? v1pb::PutRequest::kKey : SetRequest::kKey, request.key.data(),
                      request.key.size());
    if (is_v1_) {
      if (request.kind == Kind::kPut)
        writer.add_bytes(v1pb::PutRequest::kValue, request.value.data(), request.value.size());
      if (options().ephemeral) writer.add_bool(v1pb::PutRequest::kEphemeral, true);
    } else if (request.kind == Kind::kPut) {
      writer.add_bytes(SetRequest::kValue, request.value.data(), request.value.size());
      if (request.conditions) add_conditions(*request.conditions, writer);
      writer.add_int32(SetRequest::kDurability, durability);
    } else if (request.kind == Kind::kDelete) {
      writer.add_int32(pb::TryDeleteKeyValueRequest::kDurability, durability);
    } else {
      writer.add_int64(pb::TryGetKeyValueRequest::kRevision, -1);  // the latest revision
      writer.add_int32(pb::TryGetKeyValueRequest::kDurability, durability);
    }
    bytes.replace(0, kFrameHead, gateway::grpc::frame_head(bytes.size() - kFrameHead));
    return bytes;
  }
  static void add_conditions(const SetOptions& conditions, protozero::pbf_writer& writer) {
    const uint32_t flags = flags_of(conditions);
    if (flags == 0) return;
    if (conditions.if_value) writer.add_bytes(SetRequest::kCompareValue, *conditions.if_value);
    if (conditions.if_revision)
      writer.add_int64(SetRequest::kCompareRevision, conditions.if_revision->value());
    writer.add_uint32(SetRequest::kFlags, flags);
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
    if (reply.body.size() < kFrameHead)
      return fail(ErrorCode::kDamaged, "the server's answer is empty");
    const Fields fields(std::string_view(reply.body).substr(kFrameHead));
    if (!fields.is_valid()) return malformed();
    const auto kind = Kind(reply.tag);
    return is_v1_ ? read_v1_answer(kind, fields) : read_compat(method_of(kind).read(fields));
  }

  static Answer read_v1_answer(Kind kind, const Fields& reply) {
    if (kind == Kind::kPut)
      return PointAnswer{.done = true,
                         .revision = Revision(reply.number(v1pb::WriteResponse::kRevision))};
    if (kind == Kind::kDelete) return PointAnswer{reply.flag(v1pb::DeleteResponse::kDeleted)};
    if (!reply.has_message(v1pb::GetResponse::kEntry)) return PointAnswer();
    const Fields entry(reply.bytes(v1pb::GetResponse::kEntry));
    if (!entry.is_valid()) return malformed();
    return PointAnswer{true, entry.text(v1pb::Entry::kValue),
                       Revision(entry.number(v1pb::Entry::kRevision))};
  }

  static Answer malformed() {
    return fail(ErrorCode::kDamaged, "the server's answer is no protobuf message");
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
