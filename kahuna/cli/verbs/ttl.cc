// Verbs that change when a key expires.
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

int change(World& world, const ConnectOptions& connect, const std::string& key,
           std::optional<Duration> ttl) {
  const auto reply =
      ask<client::WriteReply>(world, connect, client::extend, key, ttl, std::nullopt);
  if (!reply) return failed(reply.error(), connect);
  if (connect.json)
    print_json(write_fields(*reply));
  else if (!reply->done)
    console::print_error("kahuna: there is no such key\n");
  return reply->done ? kSuccess : kNegative;
}

class Extend final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("extend", "set a key's time to live, counted from now");
    syntax.argument("key", key_, "the key");
    syntax.argument("ttl", text_, "500ms, 30s, 10m, 2h or 7d");
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(ttl_, read_duration("the time to live", text_));
    if (ttl_ >= Duration::millis(1)) return {};
    return fail(ErrorCode::kInvalid,
                "the time to live must be 1ms or more; 'kahuna persist' ends it");
  }
  int run(World& world, const ConnectOptions& connect) override {
    return change(world, connect, key_, ttl_);
  }

 private:
  std::string key_, text_;
  Duration ttl_;
};

class Persist final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("persist", "remove a key's time to live");
    syntax.argument("key", key_, "the key");
  }
  int run(World& world, const ConnectOptions& connect) override {
    return change(world, connect, key_, std::nullopt);
  }

 private:
  std::string key_;
};

}  // namespace

std::shared_ptr<Verb> extend_verb() {
  return std::make_shared<Extend>();
}
std::shared_ptr<Verb> persist_verb() {
  return std::make_shared<Persist>();
}

}  // namespace kahuna::cli
