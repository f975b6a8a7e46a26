#include "tests/gateway/http_world.h"

namespace kahuna::gateway::http {
namespace {

constexpr size_t kBodyBytesMax = 100'000;

class Echo final : public Exchange {
 public:
  Echo(SiteState& state, std::shared_ptr<Response> response)
      : state_(state), response_(std::move(response)) {
    ++state_.open;
    response_->begin(200, {{"content-type", "application/grpc"}});
  }
  ~Echo() override { --state_.open; }
  void on_body(ByteView bytes) override { response_->send(as_text(bytes)); }
  void on_end() override { response_->end({{"grpc-status", state_.trailer}}); }
  void on_taken() override { ++state_.taken; }
  void on_closing() override {
    ++state_.closing;
    response_->end({{"grpc-status", "14"}});
  }

 private:
  SiteState& state_;
  const std::shared_ptr<Response> response_;
};

class TestSite final : public Site {
 public:
  explicit TestSite(SiteState& state) : state_(state) {}
  std::unique_ptr<Exchange> open(Head head, std::shared_ptr<Response> response) override {
    state_.asked.push_back(head.method + " " + head.path);
    if (head.path == "/stream") {
      state_.answers.push_back(response);
      return std::make_unique<Echo>(state_, std::move(response));
    }
    return collect(
        std::move(head), std::move(response), kBodyBytesMax,
        [this](const Head& its, const std::string& body, std::shared_ptr<Response> back) {
          if (its.path == "/late") state_.charges.push_back(its.charge);
          if (its.path == "/late") return state_.late.push_back(std::move(back));
          if (its.path != "/hello") return back->respond(404, {}, "nothing here");
          back->respond(200, {}, "hello" + body);
        });
  }

 private:
  SiteState& state_;
};

}  // namespace

std::unique_ptr<Site> make_site(SiteState& state) {
  return std::make_unique<TestSite>(state);
}

}  // namespace kahuna::gateway::http
