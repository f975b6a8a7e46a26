#include <fmt/core.h>

#include <cctype>
#include <cstdlib>
#include <utility>

#include "sim/etcd/codec.h"

namespace kahuna::sim::etcd {
namespace {

class JsonCodec final : public Codec {
 public:
  explicit JsonCodec(std::string host) : host_(std::move(host)) {}

  void begin(std::string_view path, std::string_view json) override {
    output_ = fmt::format("POST {} HTTP/1.1\r\nhost: {}\r\ncontent-length: {}\r\n\r\n{}", path,
                          host_, json.size(), json);
    head_.clear();
  }
  void write(std::string& output) override { output += std::exchange(output_, {}); }

  Progress read(std::string_view bytes, std::string& body) override {
    input_ += bytes;
    if ((head_.empty() && !read_head()) || !read_body(body)) return Progress::kIncomplete;
    // A node whose clock leaps gives up on a request that has not arrived whole.
    return head_.starts_with("http/1.1 408") ? Progress::kNotExecuted : Progress::kComplete;
  }
  bool is_reusable() const override { return !head_.contains("connection: close"); }
  bool is_grpc() const override { return false; }

 private:
  // Each returns false while more bytes must come.
  bool read_head() {
    const size_t end = input_.find("\r\n\r\n");
    if (end == std::string::npos) return false;
    head_ = input_.substr(0, end);
    for (char& letter : head_) letter = char(std::tolower(uint8_t(letter)));
    input_.erase(0, end + 4);
    return true;
  }

  bool read_body(std::string& body) {
    constexpr std::string_view kLength = "content-length:";
    if (const size_t at = head_.find(kLength); at != std::string::npos) {
      if (input_.size() < std::strtoul(&head_[at + kLength.size()], nullptr, 10)) return false;
      body = std::exchange(input_, {});
      return true;
    }
    while (input_.contains("\r\n")) {
      const size_t start = input_.find("\r\n") + 2;
      const size_t size = std::strtoul(input_.c_str(), nullptr, 16);
      if (input_.size() < start + size + 2) break;
      body.append(input_, start, size);
      input_.erase(0, start + size + 2);
      if (size == 0) return true;
    }
    return false;
  }

  const std::string host_;
  std::string output_, input_, head_;  // the head in lower case
};

}  // namespace

std::unique_ptr<Codec> make_json_codec(std::string host) {
  return std::make_unique<JsonCodec>(std::move(host));
}

}  // namespace kahuna::sim::etcd
