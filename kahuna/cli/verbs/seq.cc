#include <fmt/format.h>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/json_listing.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/sequences.h"
#include "kahuna/console/output.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

using client::SequenceInfo;

class Seq final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("seq", "manage sequences, which issue unique numbers");
    syntax.argument("action", what_, "create | next | reserve | get | list | alter | delete");
    syntax.optional("name", name_, "the sequence; list: a prefix of the names", Takes::kBytes);
    syntax.optional("count", count_text_, "reserve: how many numbers");
    syntax.option("--cycle", cycle_,
                  "create, alter: wrap around to the other bound when the numbers run out");
    syntax.option("--no-cycle", no_cycle_, "alter: end at the bound");
    syntax.option("--gapless", gapless_,
                  "create, alter: leave no number out; each request is a write then");
    syntax.option("--no-gapless", no_gapless_, "alter: hand numbers to nodes in blocks");
    syntax.option("--start", start_, "create: the first number; alter: the next one (default: 1)");
    syntax.option(
        "--increment", increment_,
        "create, alter: from one number to the next; below 0 it counts down (default: 1)");
    syntax.option("--min", min_, "create, alter: the least number");
    syntax.option("--max", max_, "create, alter: the greatest number");
    syntax.option("--idempotency-key", idempotency_,
                  "next, reserve: a repeated request gets the same numbers within ten minutes",
                  Takes::kKey);
  }

  Result<> check() override {
    RETURN_IF_ERROR(one_of("the argument after 'seq'", what_,
                           {"create", "next", "reserve", "get", "list", "alter", "delete"}));
    if (name_.empty() && what_ != "list")
      return fail(ErrorCode::kInvalid, "write the sequence's name after '" + what_ + "'");
    if ((what_ == "reserve") == count_text_.empty())
      return fail(ErrorCode::kInvalid, what_ == "reserve"
                                           ? "write how many numbers after the sequence's name"
                                           : "'" + what_ + "' takes no number after the name");
    if (!count_text_.empty())
      RETURN_IF_ERROR(assign(count_, console::Setting::kNumber, count_text_, "the count"));
    const bool shapes = what_ == "create" || what_ == "alter";
    const bool has_shape = cycle_ || no_cycle_ || gapless_ || no_gapless_ || !start_.empty() ||
                           !increment_.empty() || !min_.empty() || !max_.empty();
    if (has_shape && !shapes)
      return fail(ErrorCode::kInvalid, "only create and alter take options of the sequence");
    if (!idempotency_.empty() && what_ != "next" && what_ != "reserve")
      return fail(ErrorCode::kInvalid, "--idempotency-key goes with next and reserve");
    if ((cycle_ && no_cycle_) || (gapless_ && no_gapless_))
      return fail(ErrorCode::kInvalid, "an option and its opposite were given");
    if (what_ == "alter" && !has_shape)
      return fail(ErrorCode::kInvalid, "write what to change, such as --start 1 or --max 99");
    RETURN_IF_ERROR(read(change_.next, "--start", start_));
    RETURN_IF_ERROR(read(change_.increment, "--increment", increment_));
    RETURN_IF_ERROR(read(change_.min, "--min", min_));
    RETURN_IF_ERROR(read(change_.max, "--max", max_));
    if (cycle_ || no_cycle_) change_.cycle = cycle_;
    if (gapless_ || no_gapless_) change_.gapless = gapless_;
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    if (what_ == "create") return create(world, connect);
    if (what_ == "next" || what_ == "reserve") return next(world, connect);
    if (what_ == "get") return get(world, connect);
    if (what_ == "list") return list(world, connect);
    const auto done = ask<bool>(world, connect, [&](auto& client, auto finish) {
      if (what_ == "alter") return client::alter_sequence(client, name_, change_, finish);
      client::delete_sequence(client, name_, finish);
    });
    if (!done) return failed(done.error(), connect);
    if (!*done) return missing(connect);
    if (connect.json) print_json(Object().truth("found", true));
    return kSuccess;
  }

 private:
  static Result<> read(std::optional<int64_t>& to, std::string_view name, const std::string& text) {
    if (text.empty()) return {};
    const Result<int64_t> number = text::read_integer(text);
    if (!number) return fail(ErrorCode::kInvalid, fmt::format("{}: {}", name, number.error().text));
    to = *number;
    return {};
  }

  int missing(const ConnectOptions& connect) const {
    if (connect.json)
      print_json(Object().truth("found", false));
    else
      console::print_error("kahuna: there is no sequence {}; 'kahuna seq create' makes one\n",
                           shell_word(name_));
    return kNegative;
  }

  int create(World& world, const ConnectOptions& connect) {
    const client::SequenceOptions options{.start = change_.next.value_or(1),
                                          .increment = change_.increment.value_or(1),
                                          .min = change_.min,
                                          .max = change_.max,
                                          .cycle = cycle_,
                                          .gapless = gapless_};
    const auto done = ask<bool>(world, connect, client::create_sequence, name_, options);
    if (!done) return failed(done.error(), connect);
    if (connect.json) print_json(Object().truth("created", *done));
    if (*done) return kSuccess;
    if (!connect.json) console::print_error("kahuna: there is a sequence of this name\n");
    return kNegative;
  }

  int next(World& world, const ConnectOptions& connect) {
    const auto found = ask<std::optional<client::Numbers>>(world, connect, client::next_numbers,
                                                           name_, count_, idempotency_);
    if (!found) return failed(found.error(), connect);
    if (!*found) return missing(connect);
    const client::Numbers& numbers = **found;
    if (connect.json)
      print_json(Object()
                     .truth("found", true)
                     .number("first", numbers.first)
                     .number("last", numbers.last)
                     .number("count", numbers.count));
    else if (what_ == "next")
      console::print("{}\n", numbers.first);
    else
      console::print("{} {}\n", numbers.first, numbers.last);
    return kSuccess;
  }

  int get(World& world, const ConnectOptions& connect) {
    const auto found =
        ask<std::optional<SequenceInfo>>(world, connect, client::show_sequence, name_);
    if (!found) return failed(found.error(), connect);
    if (!*found) return missing(connect);
    const SequenceInfo& info = **found;
    if (connect.json) {
      Object out;
      out.truth("found", true).number("increment", info.increment).number("min", info.min);
      out.number("max", info.max).truth("cycle", info.cycle).truth("gapless", info.gapless);
      print_json(info.exhausted ? out.null("next") : out.number("next", info.next));
      return kSuccess;
    }
    console::print(
        "{}; {} to {} in steps of {}{}{}\n",
        info.exhausted ? "no number is left" : fmt::format("the next number is {}", info.next),
        info.min, info.max, info.increment, info.cycle ? ", cycles" : "",
        info.gapless ? ", gapless" : "");
    return kSuccess;
  }

  int list(World& world, const ConnectOptions& connect) {
    const auto client = make_client(world, connect);
    std::string from;
    JsonListing listing(connect, "names");
    do {
      const auto page =
          ask<client::SequenceNames>(world, *client, client::list_sequences, name_, from);
      if (!page) return listing.fail_midway(page.error());
      for (const std::string& each : page->names) {
        if (connect.json)
          console::write(listing.next(Object().text_or_bytes("name", each)));
        else
          console::print("{}\n", console::listed(each));
      }
      from = page->next;
    } while (!from.empty());
    listing.finish();
    return kSuccess;
  }

  std::string what_, name_, count_text_, start_, increment_, min_, max_, idempotency_;
  bool cycle_ = false, no_cycle_ = false, gapless_ = false, no_gapless_ = false;
  uint64_t count_ = 1;
  client::SequenceChange change_;
};

}  // namespace

std::shared_ptr<Verb> seq_verb() {
  return std::make_shared<Seq>();
}

}  // namespace kahuna::cli
