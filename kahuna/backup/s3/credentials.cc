#include "kahuna/backup/s3/credentials.h"

#include <fmt/format.h>

#include <cerrno>
#include <fstream>
#include <system_error>

#include "kahuna/backup/s3/dates.h"
#include "kahuna/backup/s3/refusal.h"
#include "kahuna/backup/s3/xml.h"
#include "kahuna/text/json.h"
#include "kahuna/text/typed.h"

namespace kahuna::backup::s3 {
namespace {

constexpr std::time_t kRenewalLeadSeconds = 300, kRenewalRetrySeconds = 30,
                      kDefaultLifeSeconds = 900;
constexpr Duration kFetchTimeout = Duration::seconds(10);
constexpr size_t kTokenBytesMax = 64 << 10;

Result<std::string> read_token_file(const std::string& path, std::string_view variable) {
  std::string bytes(kTokenBytesMax, '\0');
  std::ifstream file(path, std::ios::binary);
  // The error leaves out the path, since the variable may hold the token by mistake.
  if (!file)
    return fail(ErrorCode::kIo, fmt::format("cannot open the file in {}: {}", variable,
                                            std::generic_category().message(errno)));
  file.read(bytes.data(), kTokenBytesMax);
  bytes.resize(static_cast<size_t>(file.gcount()));
  const std::string_view token = text::trimmed(bytes);
  if (token.empty() || !file.eof() || !is_header_value(token))
    return fail(ErrorCode::kIo,
                fmt::format("the file in {} must hold a token on one line", variable));
  return std::string(token);
}

// `token` is the secret in the request.
Result<std::string> fetch_body(const HttpRequest& request, const HttpOptions& options,
                               const std::string& token) {
  ASSIGN_OR_RETURN(HttpResponse response, send_http(request, options));
  if (response.is_cut) return fail(ErrorCode::kUnavailable, "the response was cut short");
  if (response.is_success()) return std::move(response.body);
  const Xml error = parse_xml(response.body)["Error"];
  const std::string& code = error["Code"].text;
  const bool is_transient =
      response.is_transient() || code == "IDPCommunicationError" || code == "Throttling";
  return fail(is_transient ? ErrorCode::kUnavailable : ErrorCode::kIo,
              request.url.authority + " answers " + quote_error(response.status, error, {token}));
}

// STS answers in XML and the others in JSON, with the same names but the token's.
Result<IssuedCredentials> credentials_in(const auto& document, std::string_view token_name) {
  const auto field = [&](std::string_view name) {
    return std::string(text::trimmed(document[name].text));
  };
  const Credentials found{field("AccessKeyId"), field("SecretAccessKey"), field(token_name)};
  if (found.key_id.empty() || found.secret.empty() || !is_header_value(found.key_id + found.token))
    return fail(ErrorCode::kIo, "the response holds no credentials");
  return IssuedCredentials{found, parse_iso_date(field("Expiration"))};
}

Result<IssuedCredentials> fetch_json(const HttpRequest& request, const HttpOptions& options,
                                     const std::string& token) {
  ASSIGN_OR_RETURN(const std::string body, fetch_body(request, options, token));
  return credentials_in(text::parse_json(body).value_or(text::Json()), "Token");
}

Result<IssuedCredentials> assume_role(const WebIdentity& identity, const HttpOptions& options) {
  ASSIGN_OR_RETURN(const std::string token,
                   read_token_file(identity.token_file, "AWS_WEB_IDENTITY_TOKEN_FILE"));
  const std::string form = encode_query({{"Action", "AssumeRoleWithWebIdentity"},
                                         {"Version", "2011-06-15"},
                                         {"RoleArn", identity.role_arn},
                                         {"RoleSessionName", identity.session_name},
                                         {"WebIdentityToken", token}});
  const HttpRequest request{
      "POST", identity.sts, {{"content-type", "application/x-www-form-urlencoded"}}, form};
  ASSIGN_OR_RETURN(const std::string body, fetch_body(request, options, token));
  return credentials_in(parse_xml(body)["AssumeRoleWithWebIdentityResult"]["Credentials"],
                        "SessionToken");
}

Result<IssuedCredentials> call_container(const ContainerEndpoint& endpoint,
                                         const HttpOptions& options) {
  std::string token = endpoint.token;
  if (!endpoint.token_file.empty()) {
    ASSIGN_OR_RETURN(
        token, read_token_file(endpoint.token_file, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
  }
  HttpRequest request{"GET", endpoint.url};
  if (!token.empty()) request.headers["authorization"] = token;
  return fetch_json(request, options, token);
}

// IMDSv2: a session token, the role's name, and then its credentials.
Result<IssuedCredentials> call_metadata_service(const Url& service, const HttpOptions& options) {
  HttpRequest request{"PUT", service, {{"x-aws-ec2-metadata-token-ttl-seconds", "300"}}};
  request.url.path += "/latest/api/token";
  ASSIGN_OR_RETURN(const std::string session, fetch_body(request, options, ""));
  const std::string token(text::trimmed(session));
  if (token.empty() || !is_header_value(token))
    return fail(ErrorCode::kIo, "the response holds no session token");
  request = {"GET", service, {{"x-aws-ec2-metadata-token", token}}};
  request.url.path += "/latest/meta-data/iam/security-credentials/";
  ASSIGN_OR_RETURN(const std::string roles, fetch_body(request, options, token));
  request.url.path += text::trimmed(std::string_view(roles).substr(0, roles.find('\n')));
  return fetch_json(request, options, token);
}

Result<IssuedCredentials> explained(Result<IssuedCredentials> result, std::string_view source,
                                    std::string_view advice) {
  if (!result)
    result.error().text =
        fmt::format("no credentials from {}: {}; check {}", source, result.error().text, advice);
  return result;
}

}  // namespace

Result<IssuedCredentials> fetch_credentials(const CredentialSource& source, HttpOptions options) {
  if (options.timeout == Duration()) options.timeout = kFetchTimeout;
  if (const auto* identity = std::get_if<WebIdentity>(&source))
    return explained(assume_role(*identity, options), "the web identity",
                     "the token, AWS_ROLE_ARN and the role's trust policy");
  // A proxy would see the secrets, and would reach the agent of its own machine.
  options.may_use_proxy = false;
  if (const auto* endpoint = std::get_if<ContainerEndpoint>(&source))
    return explained(call_container(*endpoint, options), "the container endpoint",
                     "the variables AWS_CONTAINER_*");
  if (const auto* role = std::get_if<InstanceRole>(&source))
    return explained(call_metadata_service(role->metadata_service, options), "the instance role",
                     "that the instance has a role, and a hop limit of 2 for a container");
  return IssuedCredentials{std::get<Credentials>(source)};
}

Result<Credentials> CredentialCache::get(std::time_t now, const Fetch& fetch) {
  const std::scoped_lock lock(mutex_);
  if (current_ && now < renews_) return *current_;
  const Result<IssuedCredentials> issued = fetch();
  if (issued) {
    current_ = issued->credentials;
    expires_ = issued->expires.value_or(now + kDefaultLifeSeconds);
    renews_ = std::max(expires_ - kRenewalLeadSeconds, now + (expires_ - now) / 2);
  } else if (current_ && now < expires_) {
    renews_ = std::min(expires_, now + kRenewalRetrySeconds);
  } else {
    return fail(issued.error());
  }
  return *current_;
}

void CredentialCache::discard(const Credentials& refused) {
  const std::scoped_lock lock(mutex_);
  if (current_ == refused) current_.reset();
}

}  // namespace kahuna::backup::s3
