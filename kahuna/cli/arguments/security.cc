#include "kahuna/cli/arguments/security.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "kahuna/access/admin_command.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/console/files.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/typed.h"

namespace kahuna::cli {
namespace {

constexpr size_t kPemBytesMax = size_t{1} << 20, kSecretFileBytesMax = 4 * access::kSecretBytesMax;

Result<> check_pair(const TlsFiles& files, const std::string& flag) {
  if (files.certificate.empty() == files.key.empty()) return {};
  return fail(ErrorCode::kInvalid, flag + "-cert and " + flag + "-key go together: name both");
}

Result<std::string> read_pem_file(const std::string& path) {
  if (path.empty()) return "";
  ASSIGN_OR_RETURN(std::string text, console::read_text_file(path, kPemBytesMax));
  if (text.empty()) return fail(ErrorCode::kInvalid, path + " is empty; it must be in PEM format");
  return text;
}

Result<std::string> read_secret_text(const std::string& path, const std::string& prompt) {
  if (path != "-") return console::read_text_file(path, kSecretFileBytesMax);
  if (isatty(STDIN_FILENO) == 0) {
    ASSIGN_OR_RETURN(const std::string bytes, console::read_standard_input(kSecretFileBytesMax));
    return text::decode_text(bytes);
  }
  const char* typed = getpass((prompt + ": ").c_str());
  return typed ? typed : "";
}

Result<std::string> token_in(const std::string& where, std::string_view typed) {
  const Result<std::string_view> token = text::read_token(typed);
  if (!token) return fail(ErrorCode::kInvalid, where + ": " + token.error().text);
  return std::string(*token);
}

Result<std::string> find_secret(const ClientSecurity::Settings& settings) {
  if (!settings.token_file.empty()) {
    if (!settings.user.empty())
      return fail(ErrorCode::kInvalid, "a token names its user: leave out --user and KAHUNA_USER");
    ASSIGN_OR_RETURN(const std::string typed, read_secret_text(settings.token_file, "Token"));
    return token_in(settings.token_file, typed);
  }
  if (settings.user.empty()) {
    if (!settings.password_file.empty())
      return fail(ErrorCode::kInvalid, "--password-file needs --user");
    const std::optional<std::string> typed = environment("KAHUNA_TOKEN");
    return typed ? token_in("KAHUNA_TOKEN", *typed) : "";
  }
  const std::string prompt = "Password of " + settings.user;
  if (!settings.password_file.empty()) return read_secret(settings.password_file, prompt);
  if (const char* password = std::getenv("KAHUNA_PASSWORD"); password && *password) return password;
  if (isatty(STDIN_FILENO) != 0) return read_secret("-", prompt);
  return fail(ErrorCode::kInvalid,
              "--user needs a password: name --password-file, or set KAHUNA_PASSWORD");
}

Result<std::string> read_origin(std::string text) {
  if (text == "*") return text;
  std::ranges::transform(text, text.begin(), [](unsigned char c) { return std::tolower(c); });
  if (text.ends_with('/')) text.pop_back();
  const size_t scheme_end = text.find("://");
  if (scheme_end == 0 || scheme_end == std::string::npos || scheme_end + 3 == text.size() ||
      text.find_first_of("/*@?# ;", scheme_end + 3) != std::string::npos)
    return fail(ErrorCode::kInvalid, "--cors has '" + text +
                                         "'; write origins such as https://app.example.com or "
                                         "http://localhost:3000, with commas, or '*'");
  if ((text.starts_with("http:") && text.ends_with(":80")) ||
      (text.starts_with("https:") && text.ends_with(":443")))
    text.resize(text.rfind(':'));
  return text;
}

Result<> check_transitions(const ServerSecurity& settings) {
  if ((settings.is_tls_optional || settings.is_cert_shared) && settings.native.certificate.empty())
    return fail(ErrorCode::kInvalid,
                "--tls-optional and --tls-shared-cert need --tls-cert, --tls-key and --tls-ca");
  if (settings.is_tls_optional &&
      (settings.client_cert_auth || !settings.root_password_file.empty()))
    return fail(
        ErrorCode::kInvalid,
        "with --tls-optional any client could claim to be a node; run 'kahuna tls require', and "
        "leave that flag out when you add --root-password-file or --client-cert-auth");
  if (!settings.other_root_password_file.empty() && settings.root_password_file.empty())
    return fail(ErrorCode::kInvalid, "--other-root-password-file needs --root-password-file");
  return {};
}

Result<> read_allowed_lists(ServerSecurity& settings) {
  for (const std::string& part : parts_of(settings.cors)) {
    ASSIGN_OR_RETURN(settings.origins.emplace_back(), read_origin(part));
  }
  settings.hosts = parts_of(settings.host_whitelist);
  for (const std::string& host : settings.hosts)
    if (host != "*" && host.find_first_of("/*@?# ;") != std::string::npos)
      return fail(ErrorCode::kInvalid,
                  "--host-whitelist has '" + host +
                      "'; write whole host names such as kahuna.example.com, with commas, or '*'");
  if (settings.hosts.empty() && !settings.host_whitelist.empty())
    return fail(ErrorCode::kInvalid, "--host-whitelist has commas only, and names no host");
  return {};
}

}  // namespace

Result<tls::Pem> read_pem(const TlsFiles& files) {
  tls::Pem pem;
  ASSIGN_OR_RETURN(pem.certificate, read_pem_file(files.certificate));
  ASSIGN_OR_RETURN(pem.key, read_pem_file(files.key));
  ASSIGN_OR_RETURN(pem.authorities, read_pem_file(files.authorities));
  return pem;
}

Result<tls::Context> make_context(const TlsFiles& files, const tls::Pem& pem) {
  Result<tls::Context> context = tls::Context::create(pem);
  if (context) return context;
  std::string paths;
  for (const std::string& path : {files.certificate, files.key, files.authorities})
    if (!path.empty()) paths += (paths.empty() ? "" : ", ") + path;
  return fail(ErrorCode::kInvalid, paths + ": " + context.error().text);
}

Result<std::string> read_secret(const std::string& path, const std::string& prompt) {
  ASSIGN_OR_RETURN(std::string text, read_secret_text(path, prompt));
  // Blank lines around the password do not count. Blanks in its own line do.
  while (text.contains('\n') && text::trimmed(text.substr(text.rfind('\n'))).empty())
    text.resize(text.rfind('\n'));
  text.erase(0, text.find_first_not_of('\n'));
  if (!text.empty() && text.size() <= access::kSecretBytesMax && !text.contains('\n')) return text;
  return fail(ErrorCode::kInvalid, (path == "-" ? "standard input" : path) +
                                       ": a password is one line of 1 to " +
                                       std::to_string(access::kSecretBytesMax) + " bytes");
}

ClientSecurity::Settings client_security_of_environment() {
  const auto of = [](const char* name) { return environment(name).value_or(""); };
  return {.files = {of("KAHUNA_TLS_CERT"), of("KAHUNA_TLS_KEY"), of("KAHUNA_TLS_CA")},
          .user = of("KAHUNA_USER"),
          .password_file = of("KAHUNA_PASSWORD_FILE"),
          .token_file = of("KAHUNA_TOKEN_FILE")};
}

Result<ClientSecurity> load_client_security(const ClientSecurity::Settings& settings) {
  RETURN_IF_ERROR(check_pair(settings.files, "--tls"));
  // A name may hold a colon. Without a password, NAME:PASSWORD was probably meant.
  const bool has_password = !settings.password_file.empty() || environment("KAHUNA_PASSWORD");
  if (!settings.user.empty() &&
      (!access::check_user_name(settings.user) || (settings.user.contains(':') && !has_password)))
    return fail(
        ErrorCode::kInvalid,
        "--user takes a name alone; the password comes from --password-file or KAHUNA_PASSWORD");
  ClientSecurity security{.settings = settings, .credentials = {.user = settings.user}};
  if (settings.files != TlsFiles()) {
    if (settings.files.authorities.empty())
      return fail(
          ErrorCode::kInvalid,
          "--tls-cert needs --tls-ca: the certificate of the CA that has signed the servers'");
    ASSIGN_OR_RETURN(const tls::Pem pem, read_pem(settings.files));
    ASSIGN_OR_RETURN(tls::Context context, make_context(settings.files, pem));
    security.tls = std::make_shared<tls::Context>(std::move(context));
  }
  ASSIGN_OR_RETURN(security.credentials.secret, find_secret(settings));
  return security;
}

Result<ServerSecurity> check_server_security(ServerSecurity settings, bool is_alone) {
  const TlsFiles& native = settings.native;
  RETURN_IF_ERROR(check_pair(native, "--tls"));
  RETURN_IF_ERROR(check_pair(settings.http, "--http-tls"));
  RETURN_IF_ERROR(check_pair(settings.redis, "--redis-tls"));
  RETURN_IF_ERROR(check_pair(settings.etcd, "--etcd-tls"));
  if (native.certificate.empty() != native.authorities.empty())
    return fail(ErrorCode::kInvalid,
                "--tls-cert, --tls-key and --tls-ca go together: name all three, or none (also as "
                "KAHUNA_TLS_CA)");
  if (!settings.root_password_file.empty() && native.certificate.empty() && !is_alone)
    return fail(ErrorCode::kInvalid,
                "users need --tls-cert, --tls-key and --tls-ca in a cluster: without them any "
                "client could claim to be a node");
  if (settings.client_cert_auth && native.authorities.empty())
    return fail(ErrorCode::kInvalid,
                "--client-cert-auth needs --tls-cert, --tls-key and --tls-ca, whose CAs sign the "
                "certificates of clients");
  if (!settings.audit_prefixes.empty() && settings.root_password_file.empty())
    return fail(ErrorCode::kInvalid, "--audit-prefix needs users; add --root-password-file");
  RETURN_IF_ERROR(check_transitions(settings));
  RETURN_IF_ERROR(read_allowed_lists(settings));
  for (TlsFiles* port : {&settings.http, &settings.redis, &settings.etcd}) {
    if (port->certificate.empty()) *port = native;
    port->authorities = native.authorities;
  }
  for (const std::string& name : parts_of(settings.without_tls)) {
    RETURN_IF_ERROR(one_of("--without-tls", name, {"http", "redis", "etcd"}));
    // g++ 16 miscompiles `(condition ? a : b) = {}` for an aggregate.
    TlsFiles& port = name == "http"    ? settings.http
                     : name == "redis" ? settings.redis
                                       : settings.etcd;
    port = TlsFiles();
  }
  return settings;
}

}  // namespace kahuna::cli
