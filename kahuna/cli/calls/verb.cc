#include "kahuna/cli/calls/verb.h"

#include <algorithm>

#include "kahuna/cli/arguments/command_line.h"
#include "kahuna/cli/arguments/defaults.h"

namespace kahuna::cli {
namespace {

Result<ConnectOptions> check_verb(Verb& verb, const Syntax& syntax,
                                  const ConnectArguments& common) {
  RETURN_IF_ERROR(refuse_misspelt_variables(syntax));
  ASSIGN_OR_RETURN(ConnectOptions connect, common.check(syntax));
  RETURN_IF_ERROR(syntax.check());
  RETURN_IF_ERROR(verb.check());
  RETURN_IF_ERROR(verb.check_common(connect));
  return connect;
}

}  // namespace

VerbInfo describe_verb(MakeVerb make) {
  const std::shared_ptr<Verb> verb = make();
  ConnectArguments common(nullptr);
  Syntax syntax;
  verb->declare(syntax);
  common.declare(syntax);
  VerbInfo info{syntax.name, {"--help", "--help-all"}, make};
  for (const Parameter& each : syntax.parameters)
    if (each.is_option() && !each.section.empty()) info.flags.push_back(each.name);
  return info;
}

std::vector<std::string> names_of(const std::vector<VerbInfo>& verbs) {
  std::vector<std::string> names;
  for (const VerbInfo& verb : verbs) names.push_back(verb.name);
  return names;
}

std::expected<Invocation, int> parse(const std::vector<VerbInfo>& verbs,
                                     const std::vector<std::string>& words,
                                     const ConnectOptions* usual) {
  // An error is printed as JSON even if the command line cannot be parsed.
  const bool json =
      (usual && usual->json) || std::ranges::find(words, "--json") < std::ranges::find(words, "--");
  ConnectArguments common(usual);
  std::vector<std::shared_ptr<Verb>> made;
  std::vector<Syntax> syntaxes(verbs.size());
  for (size_t i = 0; i < verbs.size(); ++i) {
    made.emplace_back(verbs[i].make())->declare(syntaxes[i]);
    common.declare(syntaxes[i]);
  }
  const auto called = read_command_line(syntaxes, words, json);
  if (!called) return std::unexpected(called.error());
  const Result<ConnectOptions> connect = check_verb(*made[*called], syntaxes[*called], common);
  if (!connect) return std::unexpected(refuse_command_line(connect.error(), json));
  return Invocation{made[*called], *connect};
}

}  // namespace kahuna::cli
