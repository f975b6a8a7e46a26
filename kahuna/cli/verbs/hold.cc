#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Hold final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("hold", "keep all versions since a time readable, and print that time for --as-of");
    syntax.argument("name", name_, "the hold's name; reusing a name moves the hold");
    syntax.option("--release", release_, "end the hold");
    syntax.option("--ttl", ttl_text_, "the hold expires after this time, up to 7d");
    syntax.option(
        "--as-of", as_of_,
        "since this time: 10m (ago), 2026-12-21T08:30:00Z, or a version; without it, now");
  }
  Result<> check() override {
    if (!as_of_.empty()) RETURN_IF_ERROR(read_moment("--as-of", as_of_));
    if (release_ && !as_of_.empty())
      return fail(ErrorCode::kInvalid, "--release ends a hold by its name; leave out --as-of");
    ASSIGN_OR_RETURN(ttl_, read_duration("--ttl", ttl_text_));
    if (ttl_ >= Duration::millis(1)) return {};
    return fail(ErrorCode::kInvalid, "--ttl must be 1ms or more; --release ends a hold");
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (connect.ephemeral)
      return failed({ErrorCode::kInvalid, "ephemeral keys have no snapshots to hold"}, connect);
    const auto client = make_client(world, connect);
    Timestamp at;
    if (!release_) {
      const auto since = resolve(world, *client, as_of_.empty() ? "0s" : as_of_);
      if (!since) return failed(since.error(), connect);
      at = *since;
    }
    if (!as_of_.empty()) {
      // The cluster would record a hold even for an expired or future time, but refuses a read there.
      const auto readable = ask<client::Listing>(world, *client, [&](auto& target, auto done) {
        client::list(target, "", {.at = at, .limit = 1}, done);
      });
      if (!readable) return failed(readable.error(), connect);
    }
    const auto reply = ask<client::WriteReply>(world, *client, client::hold, name_, at,
                                               release_ ? Duration() : ttl_, false, std::nullopt);
    if (!reply) return failed(reply.error(), connect);
    if (connect.json)
      print_json(Object().truth("done", reply->done).append(version_fields(at)));
    else if (!release_)
      console::print("{}\n", at.value());
    else if (!reply->done)
      console::print_error("kahuna: nothing is held under this name\n");
    return reply->done ? kSuccess : kNegative;
  }

 private:
  std::string name_, ttl_text_ = "1h", as_of_;
  Duration ttl_;
  bool release_ = false;
};

}  // namespace

std::shared_ptr<Verb> hold_verb() {
  return std::make_shared<Hold>();
}

}  // namespace kahuna::cli
