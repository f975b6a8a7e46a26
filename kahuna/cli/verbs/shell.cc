#include "kahuna/cli/verbs/shell.h"

#include <unistd.h>

#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/parse.h"
#include "kahuna/cli/shell/input.h"
#include "kahuna/cli/shell/prompt.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Shell final : public Verb {
 public:
  std::string_view name() const override { return "shell"; }
  std::string_view help() const override {
    return "run scripts and verbs, one after the other, from a prompt or from stdin";
  }
  std::vector<Argument> arguments() override { return {}; }
  std::vector<Flag> flags() override {
    return {
        {"--keep-going", "without a prompt: go on after a statement that failed", &keeps_going_}};
  }
  // Each statement chooses between durable and ephemeral keys itself.
  bool is_about_keys() const override { return false; }

  int run(World& world, const ConnectOptions& connect) override {
    console::reserve_standard_input(
        "the shell reads its statements from standard input: write the value itself, in quotes, or "
        "name a file");
    const std::vector<VerbInfo> verbs = list_verbs();
    const bool has_terminal = ::isatty(STDOUT_FILENO) == 1 || ::isatty(STDERR_FILENO) == 1;
    if (::isatty(STDIN_FILENO) == 1 && has_terminal) return run_prompt(world, connect, verbs);
    return run_input(world, connect, verbs, keeps_going_);
  }

 private:
  bool keeps_going_ = false;
};

}  // namespace

std::shared_ptr<Verb> shell_verb() {
  return std::make_shared<Shell>();
}

}  // namespace kahuna::cli
