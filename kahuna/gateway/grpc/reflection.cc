// Server reflection: tools like grpcurl fetch the services and their messages, file by file.
#include <map>
#include <utility>

#include "kahuna/gateway/grpc/descriptors.h"
#include "kahuna/gateway/grpc/handlers.h"

namespace kahuna::gateway::grpc {
namespace {

// Numbers in google/protobuf/descriptor.proto.
constexpr Number kFileName = 1, kPackage = 2, kMessages = 4, kEnums = 5, kServices = 6;
constexpr Number kName = 1, kServiceMethods = 2, kNestedMessages = 3, kNestedEnums = 4;
// In reflection requests.
constexpr Number kByFileName = 3, kBySymbol = 4, kListServices = 7;

class Descriptors {
 public:
  Descriptors() {
    for (const std::string_view bytes : Fields(descriptor_set()).all(1)) add(bytes);
  }
  // Empty: there is no such file or symbol.
  std::string_view file(const std::string& name) const { return find(files_, name); }
  std::string_view file_with(const std::string& symbol) const { return find(symbols_, symbol); }
  const std::vector<std::string>& services() const { return services_; }

 private:
  using Index = std::map<std::string, std::string_view, std::less<>>;

  static std::string_view find(const Index& index, const std::string& name) {
    const auto found = index.find(name);
    return found == index.end() ? std::string_view() : found->second;
  }
  void add(std::string_view bytes) {
    const Fields file(bytes);
    files_[file.text(kFileName)] = bytes;
    const std::string package = file.text(kPackage);
    const std::string scope = package.empty() ? "" : package + ".";
    add_all(bytes, file, kMessages, scope);
    add_all(bytes, file, kEnums, scope);
    for (const std::string_view service : file.all(kServices)) {
      const std::string name = scope + Fields(service).text(kName);
      services_.push_back(name);
      symbols_[name] = bytes;
      add_all(bytes, Fields(service), kServiceMethods, name + ".");
    }
  }
  void add_all(std::string_view file, const Fields& holder, Number number,
               const std::string& scope) {
    for (const std::string_view bytes : holder.all(number)) {
      const Fields symbol(bytes);
      const std::string name = scope + symbol.text(kName);
      symbols_[name] = file;
      if (number != kMessages) continue;
      for (const Number nested : {kNestedMessages, kNestedEnums})
        for (const std::string_view inner : symbol.all(nested))
          symbols_[name + "." + Fields(inner).text(kName)] = file;
    }
  }

  Index files_, symbols_;
  std::vector<std::string> services_;
};

std::string reply_to(const Fields& request, std::string_view bytes) {
  static const Descriptors descriptors;
  Writer reply;
  reply.text(1, request.bytes(1)).message(2, bytes);
  if (request.optional_text(kListServices)) {
    Writer list;
    for (const std::string& name : descriptors.services())
      list.message(1, Writer().text(1, name).take());
    return reply.message(6, list.take()).take();
  }
  const auto name = request.optional_text(kByFileName), symbol = request.optional_text(kBySymbol);
  const std::string_view file = name     ? descriptors.file(*name)
                                : symbol ? descriptors.file_with(*symbol)
                                         : std::string_view();
  if (!file.empty()) return reply.message(4, Writer().message(1, file).take()).take();
  // No message here has extensions, so requests for them end here, too.
  const auto code = static_cast<int64_t>(Code::kNotFound);
  return reply
      .message(7, Writer().number(1, code).text(2, "there is no such symbol or file").take())
      .take();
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
