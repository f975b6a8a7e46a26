#include "kahuna/cli/shell/shell.h"

#include <unistd.h>

#include "kahuna/cli/shell/input.h"
#include "kahuna/cli/shell/prompt.h"
#include "kahuna/console/files.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class Shell final : public Verb {
 public:
  explicit Shell(ListVerbs list) : list_(list) {}
  void declare(Syntax& syntax) override {
    // Each statement chooses between durable and ephemeral keys itself.
    syntax.verb("shell", "run scripts and verbs, one after the other, from a prompt or from stdin",
                Scope::kCluster);
    syntax.option("--keep-going", keeps_going_,
                  "without a prompt: continue after a statement that failed");
  }

  int run(World& world, const ConnectOptions& connect) override {
    console::reserve_standard_input(
        "the shell reads its statements from standard input: write the value itself, in quotes, or "
        "name a file");
    const std::vector<VerbInfo> verbs = list_();
    const bool has_terminal = ::isatty(STDOUT_FILENO) == 1 || ::isatty(STDERR_FILENO) == 1;
    if (::isatty(STDIN_FILENO) == 1 && has_terminal) return run_prompt(world, connect, verbs);
    return run_input(world, connect, verbs, keeps_going_);
  }

 private:
  ListVerbs list_;
  bool keeps_going_ = false;
};

}  // namespace

std::shared_ptr<Verb> make_shell(ListVerbs list) {
  return std::make_shared<Shell>(list);
}

}  // namespace kahuna::cli
