#include "kahuna/protocol_clients/redis_client.h"

#include <charconv>
#include <initializer_list>
#include <utility>

#include "kahuna/protocol_clients/point_client.h"
#include "runtime/bytes.h"

namespace kahuna::client {
namespace {

// A server's answer (RESP2) to a command on one key.
struct RedisAnswer {
  char type = '-';  // + - : $
  std::string text;
  bool is_null = false;
};

// Takes one reply off the front. False: it is incomplete. `damaged`: its type is unknown.
bool read_answer(std::string_view input, size_t& at, RedisAnswer& answer, bool& damaged) {
  const size_t end = input.find("\r\n", at);
  if (end == std::string::npos) return false;
  answer = {.type = input[at], .text = std::string(input.substr(at + 1, end - at - 1))};
  if (answer.type != '$') {
    damaged = answer.type != '+' && answer.type != '-' && answer.type != ':';
    at = end + 2;
    return true;
  }
  int64_t size = 0;
  const char* last = answer.text.data() + answer.text.size();
  damaged = std::from_chars(answer.text.data(), last, size).ptr != last || size < -1;
  if (damaged) return true;
  answer.is_null = size < 0;
  const size_t bytes = size < 0 ? 0 : static_cast<size_t>(size) + 2;
  if (input.size() - end - 2 < bytes) return false;
  answer.text = size < 0 ? "" : std::string(input.substr(end + 2, static_cast<size_t>(size)));
  at = end + 2 + bytes;
  return true;
}

// Kahuna says with these codes that nothing was done (kahuna/gateway/redis/cluster/cluster.h).
Error error_of(const std::string& text) {
  const std::string message = "the server says: " + text;
  if (text.starts_with("ERR outcome unknown")) return {ErrorCode::kUnknown, message};
  for (const std::string_view again : {"TRYAGAIN", "CLUSTERDOWN", "LOADING", "ERR max number of"})
    if (text.starts_with(again)) return {ErrorCode::kUnavailable, message};
  if (text.starts_with("NOPERM")) return {ErrorCode::kDenied, message};
  if (text.starts_with("NOAUTH") || text.starts_with("WRONGPASS"))
    return {ErrorCode::kUnauthenticated, message};
  return {ErrorCode::kInvalid, message};
}

class RedisClient final : public PointClient {
 public:
  RedisClient(Host& host, const Options& options)
      : PointClient(host, options, options.endpoints[options.entity % options.endpoints.size()],
                    "redis") {
    const auto& [user, secret] = options.credentials;
    if (options.credentials.empty()) return;
    user.empty() ? write({"AUTH", secret}) : write({"AUTH", user, secret});
    answered_ = kAuth;
  }

 private:
  static constexpr int64_t kAuth = -1;  // the number of that command

  bool offers(const PointRequest& request) const override {
    const SetOptions* its = request.conditions;
    if (!its) return true;
    // IFEQ needs an existing value, and a command takes only one condition.
    return !its->if_revision && its->if_value != "" &&
           its->if_exists + its->if_absent + its->if_value.has_value() <= 1;
  }
  int64_t request(const PointRequest& request) override {
    switch (request.kind) {
      case PointRequest::Kind::kGet: write({"GET", request.key}); break;
      case PointRequest::Kind::kExists: write({"EXISTS", request.key}); break;
      case PointRequest::Kind::kDelete: write({"DEL", request.key}); break;
      case PointRequest::Kind::kPut: {
        const SetOptions none;
        const SetOptions& its = request.conditions ? *request.conditions : none;
        if (its.if_value)
          write({"SET", request.key, request.value, "IFEQ", *its.if_value});
        else if (its.if_exists || its.if_absent)
          write({"SET", request.key, request.value, its.if_exists ? "XX" : "NX"});
        else
          write({"SET", request.key, request.value});
      }
    }
    return sent_++;
  }
  void write(std::initializer_list<std::string_view> arguments) {
    output() += "*" + std::to_string(arguments.size()) + "\r\n";
    for (const std::string_view word : arguments) {
      output() += "$" + std::to_string(word.size()) + "\r\n";
      output() += word;
      output() += "\r\n";
    }
  }

  Result<> read(ByteView bytes) override {
    input_ += as_text(bytes);
    size_t at = 0;
    RedisAnswer answer;
    bool damaged = false;
    while (answered_ < sent_ && read_answer(input_, at, answer, damaged)) {
      if (damaged) return fail(ErrorCode::kDamaged, "the server does not speak Redis' protocol");
      const int64_t number = answered_++;
      if (number == kAuth && answer.type == '-') return fail(error_of(answer.text));
      if (answer.type == '-')
        answered(number, fail(error_of(answer.text)));
      else if (answer.is_null || (answer.type == ':' && answer.text == "0"))
        answered(number, PointAnswer{});
      else
        answered(number, PointAnswer{.done = true, .value = std::move(answer.text)});
    }
    input_.erase(0, at);
    return {};
  }

  std::string input_;
  int64_t sent_ = 0, answered_ = 0;  // replies arrive in request order
};

}  // namespace

std::unique_ptr<PointClient> make_redis_client(Host& host, const Options& options) {
  return std::make_unique<RedisClient>(host, options);
}

}  // namespace kahuna::client
