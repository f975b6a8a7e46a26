// `kahuna tls`: shows how far a running cluster has turned TLS on, and ends the mixed state.
#include <fmt/format.h>

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/roll_call.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"
#include "kahuna/node/api/security.h"

namespace kahuna::cli {
namespace {

struct TlsState {
  std::string name, mode;  // off, optional, required, or unknown
  uint64_t plain_connections = 0;
  bool is_connected = false;  // to another member
};

Result<std::vector<TlsState>> survey_tls(World& world, const ConnectOptions& connect) {
  const RollCall call = call_roll(world, *make_client(world, connect), connect);
  if (const Error* error = call.version_error()) return fail(*error);
  if (call.members.empty() && !call.nodes.front().text)
    return fail(call.nodes.front().text.error());
  if (call.members.empty()) return fail(ErrorCode::kUnavailable, "no node of a cluster serves");
  std::vector<TlsState> states;
  for (const RollCall::Member& member : call.members) {
    TlsState& state = states.emplace_back(member.name, "unknown");
    for (const RollCall::Node& node : call.nodes) {
      const Json& status = node.status;
      for (const Json& peer : status["peers"].items)
        state.is_connected |= peer["name"].text == member.name && peer["connected"].is_true();
      if (status["node"].text != member.node) continue;
      state.plain_connections = whole_number(status["plain_connections"]);
      if (!status["tls"].text.empty()) state.mode = status["tls"].text;
    }
  }
  return states;
}

Result<> check_requirement(const std::vector<TlsState>& states, bool is_forced) {
  for (const TlsState& each : states) {
    if (each.mode == "off" || (each.mode == "unknown" && each.is_connected))
      return fail(ErrorCode::kInvalid,
                  each.name + " has no TLS; restart it with its certificate and --tls-optional");
    if (is_forced) continue;
    if (each.mode == "unknown")
      return fail(
          ErrorCode::kInvalid,
          each.name + " does not answer with TLS; start it with its certificate, or add --force");
    if (each.plain_connections > 0)
      return fail(ErrorCode::kInvalid,
                  fmt::format("{} has connections without TLS ({}); give their clients TLS, or add "
                              "--force to close them",
                              each.name, each.plain_connections));
  }
  return {};
}

class TlsVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("tls", "show which nodes take connections without TLS, or end that for good",
                Scope::kCluster);
    syntax.optional("action", what_, "show (the default) | require");
    syntax.option("--force", is_forced_,
                  "require: also if plain connections are open, or a member is down");
  }
  Result<> check() override {
    if (what_.empty()) what_ = "show";
    if (is_forced_ && what_ != "require")
      return fail(ErrorCode::kInvalid, "--force goes with 'tls require' only");
    return one_of("the argument after 'tls'", what_, {"show", "require"});
  }

  int run(World& world, const ConnectOptions& connect) override {
    const Result<> done = what_ == "show" ? show(world, connect) : require(world, connect);
    return done ? kSuccess : failed(done.error(), connect);
  }

 private:
  static Result<> show(World& world, const ConnectOptions& connect) {
    ASSIGN_OR_RETURN(const auto states, survey_tls(world, connect));
    std::vector<std::vector<std::string>> rows{{"NAME", "TLS", "PLAIN CONNECTIONS"}};
    std::vector<std::string> json;
    for (const TlsState& each : states) {
      rows.push_back({each.name, each.mode,
                      each.mode == "optional" ? std::to_string(each.plain_connections) : ""});
      json.push_back(Object()
                         .text("name", each.name)
                         .text("tls", each.mode)
                         .number("plain_connections", each.plain_connections)
                         .take());
    }
    connect.json ? print_json(Object().list("nodes", json)) : console::write(table(rows));
    return {};
  }

  Result<> require(World& world, const ConnectOptions& connect) const {
    if (!connect.security.tls)
      return fail(ErrorCode::kInvalid, "name the CA with --tls-ca, which shows that TLS works");
    ASSIGN_OR_RETURN(const auto states, survey_tls(world, connect));
    RETURN_IF_ERROR(check_requirement(states, is_forced_));
    RETURN_IF_ERROR(
        OperatorClient(world, connect)
            .edit(node::kTlsRequiredSetting, [](const std::string& /*before*/) { return "yes"; }));
    RETURN_IF_ERROR(await_nodes(world, connect));
    connect.json
        ? print_json(Object().truth("done", true))
        : console::print("TLS is required; leave out --tls-optional at the next restart\n");
    return {};
  }

  static Result<> await_nodes(World& world, const ConnectOptions& connect) {
    const Clock& clock = *world.host().clock;
    for (const Time deadline = clock.now() + connect.timeout;;
         run_for(world, Duration::millis(100))) {
      ASSIGN_OR_RETURN(const auto states, survey_tls(world, connect));
      const auto late = std::ranges::find(states, "optional", &TlsState::mode);
      if (late == states.end()) return {};
      if (clock.now() >= deadline)
        return fail(ErrorCode::kUnknown, "the requirement is recorded, but " + late->name +
                                             " has not applied it yet; see 'kahuna tls'");
    }
  }

  std::string what_;
  bool is_forced_ = false;
};

}  // namespace

std::shared_ptr<Verb> tls_verb() {
  return std::make_shared<TlsVerb>();
}

}  // namespace kahuna::cli
