// The verbs about the program itself: `version` and `completion`.
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/output/version.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class VersionVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("version", "print the version, and that of RocksDB", Scope::kMachine);
  }
  int start(Program&, const ConnectOptions&) override {
    console::print("{}\n{}\n", version_line(), library_line());
    return kSuccess;
  }
};

class CompletionVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("completion", "print shell completion", Scope::kMachine);
    syntax.argument("shell", shell_, "bash", Takes::kText);
  }
  Result<> check() override { return one_of("the shell", shell_, {"bash"}); }
  int start(Program&, const ConnectOptions&) override {
    // Verbs and flags are read from the help, so that they cannot go out of date here.
    console::write(R"BASH(_kahuna() {
  local word=${COMP_WORDS[COMP_CWORD]} verb=${COMP_WORDS[1]}
  if [ "$COMP_CWORD" = 1 ]; then
    COMPREPLY=($(compgen -W "$("${COMP_WORDS[0]}" --help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\).*/\1/p')" -- "$word"))
  elif [[ $word == -* ]]; then
    COMPREPLY=($(compgen -W "$("${COMP_WORDS[0]}" "$verb" --help 2>/dev/null | grep -oE -- '--[a-z][a-z-]*')" -- "$word"))
  fi
}
complete -o default -F _kahuna kahuna
)BASH");
    return kSuccess;
  }

 private:
  std::string shell_;
};

}  // namespace

std::shared_ptr<Verb> version_verb() {
  return std::make_shared<VersionVerb>();
}
std::shared_ptr<Verb> completion_verb() {
  return std::make_shared<CompletionVerb>();
}

}  // namespace kahuna::cli
