// Server reflection: tools like grpcurl fetch the services and their messages, file by file.
#include <utility>

#include "kahuna/gateway/grpc/descriptors.h"
#include "kahuna/gateway/grpc/handlers.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

std::string reply_to(const Fields& request, std::string_view bytes) {
  using In = reflectionpb::Request;
  using Out = reflectionpb::Response;
  Writer reply, inner;
  reply.text(Out::kValidHost, request.bytes(In::kHost)).message(Out::kOriginalRequest, bytes);
  if (request.has_message(In::kListServices)) {
    for (const Symbol& symbol : symbols())
      if (symbol.kind == Symbol::Kind::kService)
        inner.message(reflectionpb::Services::kService,
                      Writer().text(reflectionpb::Service::kName, symbol.name).take());
    return reply.message(Out::kListServicesResponse, inner.take()).take();
  }
  const bool is_file = request.has_message(In::kFileByFilename);
  const auto name = request.bytes(is_file ? In::kFileByFilename : In::kFileContainingSymbol);
  for (const Symbol& symbol : symbols()) {
    if (symbol.name != name || (symbol.kind == Symbol::Kind::kFile) != is_file) continue;
    inner.message(reflectionpb::Files::kFileDescriptorProto, symbol.file);
    return reply.message(Out::kFileDescriptorResponse, inner.take()).take();
  }
  // No message here has extensions, so requests for them end here, too.
  inner.number(reflectionpb::Error::kErrorCode, static_cast<int64_t>(Code::kNotFound))
      .text(reflectionpb::Error::kErrorMessage, "there is no such symbol or file");
  return reply.message(Out::kErrorResponse, inner.take()).take();
}

class Reflection final : public Handler {
 public:
  explicit Reflection(std::shared_ptr<Responder> responder) : responder_(std::move(responder)) {}

  void on_message(Message message) override {
    responder_->send(reply_to(Fields(message.bytes), message.bytes));
  }
  void on_half_close() override { responder_->finish(Code::kOk); }
  void on_closing() override { responder_->finish(Code::kOk); }
  bool is_full() const override { return responder_->unsent_bytes() > Responder::kReplyBytesMax; }

 private:
  const std::shared_ptr<Responder> responder_;
};

}  // namespace

std::shared_ptr<Handler> handle_reflection(std::shared_ptr<Responder> responder) {
  responder->open();
  return std::make_shared<Reflection>(std::move(responder));
}

}  // namespace kahuna::gateway::grpc
