#include "kahuna/client/watch.h"

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

using client::Event;

std::string_view name_of(Event::What what) {
  switch (what) {
    case Event::What::kPut: return "put";
    case Event::What::kDelete: return "delete";
    case Event::What::kExpire: return "expire";
  }
  return "put";
}

class Watch final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("watch", "print changes of keys as they happen");
    syntax.argument("key", key_, "the key, or a prefix of keys");
    syntax.option("--prefix", options_.prefix, "all keys with this prefix");
    syntax.option("--progress", progress_,
                  "also print a progress token periodically while nothing changes");
    syntax.option(
        "--from", options_.from,
        "resume after this token, which --json prints, or after this version (default: now)");
    syntax.option("--count", count_text_, "exit after this many events; 0 = never");
  }
  Result<> check() override {
    uint64_t number = 0;
    if (assign(number, console::Setting::kNumber, options_.from, "") && number >= 1'000'000'000 &&
        Timestamp(number) <= kTimelineBegins)
      return fail(ErrorCode::kInvalid, "--from takes a token or a version, and no Unix time");
    return assign(count_, console::Setting::kNumber, count_text_, "--count");
  }

  int run(World& world, const ConnectOptions& connect) override {
    std::optional<int> status;
    const auto client = make_client(world, connect);
    uint64_t left = count_ == 0 ? UINT64_MAX : count_;
    const auto end = [&](int with) {
      if (!status) status = with;
      world.stop();
    };
    options_.tokens = connect.json;
    options_.on_outage = [&](const Error& error) {
      if (!connect.json)
        console::print_error("kahuna: the watch waits for the cluster: {}\n", error.text);
    };
    const client::Watch watch(
        *client, key_, options_,
        [&](const std::vector<Event>& events, const std::string& token) {
          for (const Event& event : events) {
            if (left == 0) break;
            print(event, connect.json);
            if (--left == 0) end(kSuccess);
          }
          if (events.empty() && progress_) print_progress(token, connect.json);
          console::flush();
        },
        [&](const Error& error) { end(failed(error, connect)); });
    while (!status) world.run();
    return *status;
  }

 private:
  static void print(const Event& event, bool json) {
    const bool has_value = event.what == Event::What::kPut && !event.is_value_omitted;
    if (json) {
      Object out;
      out.text("event", name_of(event.what)).text_or_bytes("key", event.key);
      if (event.is_value_omitted) out.truth("value_omitted", true);
      if (has_value) out.text_or_bytes("value", event.value);
      out.number("revision", event.revision.value()).append(version_fields(event.version));
      print_json(out.text("token", event.token));
    } else {
      console::print("{}\t{}{}{}\n", name_of(event.what), console::listed(event.key),
                     has_value ? "\t" : "", console::listed_value(event.value));
    }
  }
  static void print_progress(const std::string& token, bool json) {
    if (json)
      print_json(Object().text("event", "progress").text("token", token));
    else
      console::print("progress\t{}\n", token);
  }

  std::string key_, count_text_ = "0";
  client::WatchOptions options_;
  uint64_t count_ = 0;
  bool progress_ = false;
};

}  // namespace

std::shared_ptr<Verb> watch_verb() {
  return std::make_shared<Watch>();
}

}  // namespace kahuna::cli
