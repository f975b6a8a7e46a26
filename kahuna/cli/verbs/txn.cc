
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/txn_text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

using client::Step;
using Found = client::PlanReply::Found;

constexpr size_t kTextBytesMax = size_t{512}
                                 << 20;  // the largest transaction, with each byte escaped

class Txn final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("txn", "run several steps as one transaction, if its conditions hold");
    syntax.optional(
        "file", file_,
        "conditions, steps, and steps for else, an empty line after each part; without a "
        "file they are read from stdin",
        Takes::kPathOrStream);
  }

  int run(World& world, const ConnectOptions& connect) override {
    Result<client::Plan> parsed = read();
    if (!parsed) {
      const bool is_unreadable = status_of(parsed.error().code) != kUsage;
      return failed(
          {is_unreadable ? ErrorCode::kInvalid : parsed.error().code, parsed.error().text},
          connect);
    }
    const auto plan = std::make_shared<const client::Plan>(*std::move(parsed));
    if (plan->conditions.empty() && !plan->otherwise.empty())
      console::print_error(
          "kahuna: the steps for else never run, as there is no condition; they begin after the "
          "second empty line\n");
    const auto client = make_client(world, connect);
    const auto reply = ask<client::PlanReply>(world, *client, [&](auto& its, auto done) {
      client::carry_out_shared(world.host(), its, plan, connect.timeout, std::move(done));
    });
    if (!reply) return failed(reply.error(), connect);
    const std::vector<Step>& steps = reply->held ? plan->then : plan->otherwise;
    connect.json ? print_json(to_json(*reply, steps)) : print(*reply, steps);
    return reply->held ? kSuccess : kNegative;
  }

 private:
  Result<client::Plan> read() const {
    const bool is_stdin = file_.empty() || file_ == "-";
    ASSIGN_OR_RETURN(const std::string bytes, is_stdin ? console::read_standard_input(kTextBytesMax)
                                                       : console::read_file(file_, kTextBytesMax));
    ASSIGN_OR_RETURN(const std::string text, text::decode_text(bytes));
    return read_plan(text);
  }

  // As etcdctl prints it.
  static void print(const client::PlanReply& reply, const std::vector<Step>& steps) {
    console::print("{}\n", reply.held ? "SUCCESS" : "FAILURE");
    for (size_t i = 0; i < reply.results.size() && i < steps.size(); ++i) {
      const Found& found = reply.results[i];
      console::write("\n");
      if (steps[i].what == Step::What::kPut) console::write("OK\n");
      if (steps[i].what == Step::What::kDelete) console::print("{}\n", found.done ? 1 : 0);
      if (steps[i].what == Step::What::kGet && found.done) {
        console::write(console::listed(steps[i].key) + "\n");
        console::write(console::listed_value(found.value.value) + "\n");
      }
    }
  }

  static Object to_json(const client::PlanReply& reply, const std::vector<Step>& steps) {
    std::vector<std::string> results;
    for (size_t i = 0; i < reply.results.size() && i < steps.size(); ++i) {
      const Found& found = reply.results[i];
      const Step::What what = steps[i].what;
      Object out;
      out.text_or_bytes("key", steps[i].key);
      if (what == Step::What::kPut) out.text("step", "put");
      if (what == Step::What::kDelete) out.text("step", "del").truth("deleted", found.done);
      if (what == Step::What::kGet) out.text("step", "get").truth("found", found.done);
      if (what == Step::What::kGet && found.done) out.text_or_bytes("value", found.value.value);
      // Keys that the transaction has written itself come without a revision.
      if (found.value.revision.value() >= 0)
        out.number("revision", found.value.revision.value())
            .append(version_fields(found.value.version));
      out.append(expiry_fields(found.ttl, found.lease));
      results.push_back(out.take());
    }
    Object out;
    out.truth("succeeded", reply.held).append(version_fields(reply.version));
    return out.truth("replayed", reply.replayed).list("results", std::move(results));
  }

  std::string file_;
};

}  // namespace

std::shared_ptr<Verb> txn_verb() {
  return std::make_shared<Txn>();
}

}  // namespace kahuna::cli
