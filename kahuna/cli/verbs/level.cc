#include <algorithm>

#include "kahuna/cli/calls/roll_call.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class LevelVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb(
        "level",
        "show the cluster's level, hold it so that an upgrade can be rolled back, or release it",
        Scope::kCluster);
    syntax.optional("action", what_, "show (the default) | hold | release");
  }
  Result<> check() override {
    if (what_.empty()) what_ = "show";
    if (what_ == "show" || what_ == "hold" || what_ == "release") return {};
    return fail(ErrorCode::kInvalid, "usage: kahuna level show | hold | release");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    const Result<> done =
        what_ == "show" ? show(world, *client, connect) : change(world, *client, connect);
    return done ? kSuccess : failed(done.error(), connect);
  }

 private:
  static Result<> show(World& world, client::Client& client, const ConnectOptions& connect) {
    const RollCall call = call_roll(world, client, connect);
    if (const Error* refusal = call.version_error()) return fail(*refusal);
    Error error(ErrorCode::kUnavailable, "no node of a cluster serves; see 'kahuna status'");
    std::pair<uint64_t, bool> highest;  // a node may lag
    for (const RollCall::Node& node : call.nodes) {
      if (!node.text) error = node.text.error();
      if (!node.status["serving"].is_true()) continue;
      highest = std::max(highest,
                         {whole_number(node.status["level"]), node.status["level_held"].is_true()});
    }
    const auto [level, is_held] = highest;
    if (level == 0) return fail(error);
    if (connect.json)
      print_json(Object().number("level", level).truth("held", is_held));
    else
      console::print("level {}, {}\n", level, is_held ? "held" : "not held");
    return {};
  }

  Result<> change(World& world, client::Client& client, const ConnectOptions& connect) const {
    const auto reply = ask<client::WriteReply>(world, client, &client::Client::members,
                                               "level " + what_, std::nullopt);
    if (!reply) return fail(reply.error());
    if (!reply->done)
      return fail(ErrorCode::kUnavailable,
                  "the level or its hold has just changed; see 'kahuna level', and try again");
    if (connect.json)
      print_json(Object().truth("held", what_ == "hold"));
    else if (what_ == "hold")
      console::print("held: the level stays until 'kahuna level release'\n");
    else
      console::print("released: the level rises once all members know a higher one\n");
    return {};
  }

  std::string what_;
};

}  // namespace

std::shared_ptr<Verb> level_verb() {
  return std::make_shared<LevelVerb>();
}

}  // namespace kahuna::cli
