#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/counters.h"
#include "kahuna/console/output.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

class Add final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("add", "add to the number that a key holds, and print the sum");
    syntax.argument("key", key_, "the key; without a value it counts as 0");
    syntax.argument("amount", text_, "a whole number, below 0 to subtract", Takes::kInteger);
  }

  Result<> check() override {
    ASSIGN_OR_RETURN(amount_, text::read_integer(text_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto reply =
        ask<client::AddReply>(world, connect, client::add, key_, amount_, std::nullopt);
    if (!reply) return failed(reply.error(), connect);
    if (connect.json)
      print_json(Object()
                     .number("value", reply->value)
                     .number("revision", reply->revision.value())
                     .number("stamp", reply->stamp.value())
                     .truth("replayed", reply->replayed));
    else
      console::print("{}\n", reply->value);
    return kSuccess;
  }

 private:
  std::string key_, text_;
  int64_t amount_ = 0;
};

}  // namespace

std::shared_ptr<Verb> add_verb() {
  return std::make_shared<Add>();
}

}  // namespace kahuna::cli
