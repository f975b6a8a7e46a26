#include "net/codec/http/exchange.h"

#include <algorithm>
#include <utility>

namespace kahuna::gateway::http {
namespace {

class Whole final : public Exchange {
 public:
  Whole(Head head, std::shared_ptr<Response> response, size_t bytes_max, OnWhole on_whole)
      : head_(std::move(head)),
        response_(std::move(response)),
        bytes_max_(bytes_max),
        on_whole_(std::move(on_whole)) {}

  void on_body(ByteView bytes) override {
    if (is_too_long_) return;
    is_too_long_ = body_.size() + bytes.size() > bytes_max_;
    if (!is_too_long_) {
      body_ += as_text(bytes);
      return;
    }
    std::string().swap(body_);
    response_->respond(413, {{"content-type", "text/plain"}},
                       "the request has more than " + std::to_string(bytes_max_) + " bytes\n");
  }
  void on_end() override {
    is_whole_ = true;
    if (!is_too_long_) on_whole_(std::move(head_), std::move(body_), std::move(response_));
  }
  std::optional<size_t> kept_bytes() const override {
    return is_whole_ || is_too_long_ ? std::nullopt : std::optional(body_.size());
  }

 private:
  Head head_;
  std::string body_;
  std::shared_ptr<Response> response_;
  const size_t bytes_max_;
  OnWhole on_whole_;
  bool is_too_long_ = false, is_whole_ = false;
};

}  // namespace

bool is_sendable(const Header& header) {
  return std::none_of(header.value.begin(), header.value.end(),
                      [](char c) { return c == '\r' || c == '\n' || c == '\0'; });
}

bool Head::expects_continue() const {
  return version >= 11 && std::ranges::equal((*this)["expect"], std::string_view("100-continue"),
                                             {}, [](char c) { return c | ' '; });
}

void Head::set_target(std::string_view target) {
  const size_t question = target.find('?');
  path = target.substr(0, question);
  query = question == target.npos ? std::string_view() : target.substr(question + 1);
}

std::unique_ptr<Exchange> collect(Head head, std::shared_ptr<Response> response, size_t bytes_max,
                                  OnWhole on_whole) {
  return std::make_unique<Whole>(std::move(head), std::move(response), bytes_max,
                                 std::move(on_whole));
}

}  // namespace kahuna::gateway::http
