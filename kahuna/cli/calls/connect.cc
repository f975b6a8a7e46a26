#include "kahuna/cli/calls/connect.h"

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"

namespace kahuna::cli {
namespace {

constexpr const char* kLocalEndpoints = "127.0.0.1:2073,127.0.0.1:2083,127.0.0.1:2093";
constexpr const char* kExitStatuses =
    "Exit status: 0 done; 1 no such key, or a condition did not hold; 2 wrong usage;\n"
    "3 not done (no node reachable, or no answer in time); 4 sent, outcome unknown;\n"
    "5 the answer could not be written to standard output; 6 credentials or a right are missing.";

void declare_credentials(Syntax& syntax, ClientSecurity::Settings& given) {
  const auto add = [&](const char* name, std::string& target, const char* help,
                       Takes takes = Takes::kPath) {
    Parameter& option = syntax.option(name, target, help, takes);
    option.section = "Security";
    option.has_variable = true;
    option.shows_default = false;
  };
  add("--tls-ca", given.files.authorities, "certificate of the CA to trust; turns TLS on");
  add("--tls-cert", given.files.certificate, "certificate whose CN names the user");
  add("--tls-key", given.files.key, "private key of --tls-cert");
  add("--user", given.user, "name of the user", Takes::kText);
  add("--password-file", given.password_file,
      "file with the password (none: KAHUNA_PASSWORD, or the terminal)", Takes::kPathOrStream);
  add("--token-file", given.token_file, "file with a token (none: KAHUNA_TOKEN)",
      Takes::kPathOrStream);
}

}  // namespace

ConnectArguments::ConnectArguments(const ConnectOptions* usual) : usual_(usual) {
  if (!usual) {
    endpoints_ = environment("KAHUNA_ENDPOINTS").value_or(kLocalEndpoints);
    given_.security.settings = client_security_of_environment();
    return;
  }
  given_ = *usual;
  timeout_ = std::to_string(usual->timeout.millis()) + "ms";
  for (const Address& endpoint : usual->endpoints)
    endpoints_ += (endpoints_.empty() ? "" : ",") + to_string(endpoint);
}

void ConnectArguments::declare(Syntax& syntax) {
  if (syntax.scope == Scope::kMachine) return;
  syntax.option("--endpoints", endpoints_, "HOST:PORT,… of some nodes").has_variable = true;
  syntax.option("--timeout", timeout_,
                "for the whole operation, retries included: seconds, or 500ms, 2m");
  syntax.option("--json", given_.json, "print JSON");
  if (syntax.scope == Scope::kKeys)
    syntax.option("--ephemeral", given_.ephemeral,
                  "keys and locks in memory only, which are lost when a node dies");
  declare_credentials(syntax, given_.security.settings);
  syntax.footer = kExitStatuses;
}

Result<ConnectOptions> ConnectArguments::check(const Syntax& syntax) const {
  if (syntax.scope == Scope::kMachine) return ConnectOptions();
  ConnectOptions options = given_;
  const ClientSecurity::Settings& security = given_.security.settings;
  options.has_endpoints_flag = syntax.find("--endpoints")->is_given;
  const bool is_variable = !options.has_endpoints_flag && environment("KAHUNA_ENDPOINTS");
  options.are_endpoints_guessed = !options.has_endpoints_flag && !is_variable &&
                                  (usual_ == nullptr || usual_->are_endpoints_guessed);
  const std::string where = is_variable ? "KAHUNA_ENDPOINTS" : "--endpoints";
  ASSIGN_OR_RETURN(options.endpoints,
                   read_endpoints(where, endpoints_, !security.files.authorities.empty()));
  if (options.endpoints.empty())
    return fail(ErrorCode::kInvalid, where + " names no node; write HOST:PORT,HOST:PORT,…");
  if (!usual_ || usual_->endpoints != options.endpoints)
    options.cluster = std::make_shared<ClusterId>();
  ASSIGN_OR_RETURN(options.timeout, read_duration("--timeout", timeout_));
  if (options.timeout <= Duration() || options.timeout > Duration::seconds(3600))
    return fail(ErrorCode::kInvalid, "--timeout must be above 0 and at most 3600 seconds");
  // The shell prompts for a password only once.
  if (usual_ && usual_->security.settings == security) return options;
  ASSIGN_OR_RETURN(options.security, load_client_security(security));
  return options;
}

}  // namespace kahuna::cli
