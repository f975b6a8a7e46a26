// `kahuna run`: a node runs a script file.

#include "kahuna/cli/arguments/script_source.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/script_outcome.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/client/scripts.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Run final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    // Scripts have their own commands for ephemeral keys.
    syntax.verb("run", "run a script next to the data, as one transaction, and print its result",
                Scope::kCluster);
    syntax.argument("file", file_, "the script; - reads it from stdin", Takes::kPathOrStream);
    syntax.rest("parameters", parameters_, "NAME=VALUE: the value of the script's @NAME");
    syntax.option("--check", check_,
                  "parse the script on a node, and print its hash; nothing is run");
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto text = read_script(file_);
    if (!text) return refused(text.error(), connect);
    const auto parameters = read_parameters(parameters_, *text);
    if (!parameters) return refused(parameters.error(), connect);
    const auto client = make_client(world, connect);
    if (check_) return check_script(world, *client, *text, connect);
    const auto outcome = ask<client::ScriptOutcome>(world, *client, [&](auto& its, auto done) {
      client::run_script(world.host(), its,
                         {.text = *text, .parameters = *parameters, .timeout = connect.timeout},
                         std::move(done));
    });
    if (!outcome) return failed(outcome.error(), connect);
    print_outcome(*outcome, connect.json ? Form::kJson : Form::kPlain);
    // A missing key has no message, as with `kahuna get`.
    const std::string reason = reason_of(*outcome);
    if (!reason.empty() && outcome->kind != client::ScriptOutcome::Kind::kDoesNotExist)
      console::print_error("kahuna: {}: {}\n", name_of_file(), one_message(reason));
    return status_of(*outcome);
  }

 private:
  std::string name_of_file() const { return file_ == "-" ? "standard input" : file_; }
  Error in_file(Error error) const {
    error.text = name_of_file() + ": " + error.text;
    return error;
  }

  // Prints `error` without its code.
  static int refused(const Error& error, const ConnectOptions& connect) {
    if (connect.json) print_json(error_fields(error));
    console::print_error("kahuna: {}\n", error.text);
    return status_of(error.code);
  }

  int check_script(World& world, client::Client& client, const std::string& text,
                   const ConnectOptions& connect) const {
    const auto hash = ask<std::string>(world, client, [&](auto& its, auto done) {
      client::prepare_script(its, text, std::nullopt, std::move(done), &print_warning);
    });
    if (!hash && hash.error().code == ErrorCode::kInvalid)
      return refused(in_file(hash.error()), connect);
    if (!hash) return failed(hash.error(), connect);
    const std::string digits = text::to_hex(*hash);
    connect.json ? print_json(Object().text("hash", digits)) : console::write(digits + "\n");
    return kSuccess;
  }

  std::string file_;
  std::vector<std::string> parameters_;
  bool check_ = false;
};

}  // namespace

std::shared_ptr<Verb> script_verb() {
  return std::make_shared<Run>();
}

}  // namespace kahuna::cli
