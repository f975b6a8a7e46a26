// The port for HTTP against a client that sends arbitrary bytes, over a host in memory.
//
// Input: the first byte seeds the cuts and the pauses between them; the rest is what the client
// sends, in either version. The test checks that nothing crashes, and when the client has left, no
// request is left.
#include <memory>
#include <string>

#include "kahuna/gateway/server/server.h"
#include "runtime/check.h"
#include "runtime/random.h"
#include "tests/client/memory_host.h"

namespace kahuna::gateway::http {
namespace {

// Answers each request in another way, some before it is here.
class Reply final : public Exchange {
 public:
  Reply(size_t& open, const Head& head, std::shared_ptr<Response> response)
      : open_(++open), response_(std::move(response)), way_(head.path.size() % 4) {
    if (way_ == 1) response_->respond(404, {}, "nothing here");
    if (way_ == 2) response_->begin(200, {});
    if (way_ == 3) response_->pause_body();
  }
  ~Reply() override { --open_; }
  void on_body(ByteView bytes) override {
    response_->send(as_text(bytes));
    response_->resume_body();
  }
  void on_end() override {
    if (way_ == 2) return response_->end({{"grpc-status", "0"}});
    response_->respond(200, {}, std::string(100'000, 'x'));
  }
  std::optional<size_t> kept_bytes() const override {
    return way_ == 0 ? std::optional<size_t>(1) : std::nullopt;
  }

 private:
  size_t& open_;
  const std::shared_ptr<Response> response_;
  const size_t way_;
};

class Replies final : public Site {
 public:
  explicit Replies(size_t& open) : open_(open) {}
  std::unique_ptr<Exchange> open(Head head, std::shared_ptr<Response> response) override {
    return std::make_unique<Reply>(open_, head, std::move(response));
  }

 private:
  size_t& open_;
};

class Client final : public StreamHandler {
 public:
  void on_data(ByteView) override {}
  void on_writable() override {}
  void on_closed(Error) override {}
};

void check(std::string_view text, uint64_t seed) {
  testing::MemoryHost host;
  const Address address{"node", 8081};
  size_t open = 0;
  auto front = serve_http(host.host(), address, std::make_unique<Replies>(open));
  CHECK(front.has_value());
  Client client;
  std::unique_ptr<Stream> stream;
  host.connect(address, Duration::seconds(1), [&](Result<std::unique_ptr<Stream>> connected) {
    stream = std::move(*connected);
    stream->set_handler(&client);
  });
  host.settle();
  RandomStream cuts(seed, "fuzz.cuts");
  while (!text.empty()) {
    const size_t size = cuts.chance(1, 4) ? text.size() : cuts.between(1, text.size());
    stream->write(as_bytes(text.substr(0, size)));
    text.remove_prefix(size);
    host.settle();
    if (cuts.chance(1, 8)) host.advance(Duration::seconds(static_cast<int64_t>(cuts.below(40))));
  }
  if (cuts.chance(1, 4)) (*front)->close([] {});
  host.settle();
  stream.reset();
  host.settle();
  CHECK_EQ(open, 0u);
}

}  // namespace
}  // namespace kahuna::gateway::http

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  kahuna::gateway::http::check({reinterpret_cast<const char*>(data) + 1, size - 1}, data[0]);
  return 0;
}
