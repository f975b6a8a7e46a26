#include "kahuna/cli/import/source_url.h"

#include <cstdlib>

#include "kahuna/backup/s3/http.h"
#include "kahuna/backup/s3/url.h"

namespace kahuna::cli {
namespace {

Result<std::shared_ptr<const tls::Context>> source_context(TlsFiles files) {
  if (files.certificate.empty() != files.key.empty())
    return fail(ErrorCode::kInvalid, "give both --source-tls-cert and --source-tls-key");
  if (files.authorities.empty()) files.authorities = backup::s3::system_ca_bundle();
  ASSIGN_OR_RETURN(const tls::Pem pem, read_pem(files));
  ASSIGN_OR_RETURN(tls::Context context, make_context(files, pem));
  return std::make_shared<const tls::Context>(std::move(context));
}

}  // namespace

void SourceArguments::declare(Syntax& syntax) {
  const auto file = [&](std::string_view name, std::string& target, std::string_view help,
                        Takes takes = Takes::kPath) {
    syntax.option(name, target, help, takes).section = "A server as the source";
  };
  file("--source-password-file", password_file,
       "file with the password of the Redis (none: that of the URL, or REDISCLI_AUTH)",
       Takes::kPathOrStream);
  file("--source-tls-ca", tls.authorities,
       "the authorities of its certificate (none: the system's)");
  file("--source-tls-cert", tls.certificate, "a certificate for a Redis that requires one");
  file("--source-tls-key", tls.key, "private key of --source-tls-cert");
}

Result<follow::SourceOptions> SourceArguments::read(std::string_view url) const {
  const size_t scheme_end = url.find("://");
  const bool has_tls = url.starts_with("rediss:") || url.starts_with("valkeys:");
  std::string_view rest = url.substr(scheme_end + 3);
  follow::SourceOptions source;
  if (const size_t at = rest.rfind('@'); at != std::string_view::npos) {
    const size_t colon = std::min(rest.find(':'), at);
    source.user = backup::s3::percent_decoded(rest.substr(0, colon), false);
    if (colon < at)
      source.password = backup::s3::percent_decoded(rest.substr(colon + 1, at - colon - 1), false);
    rest.remove_prefix(at + 1);
  }
  const size_t path = std::min(rest.find_first_of("/?#"), rest.size());
  if (const std::string_view tail = rest.substr(path); !tail.empty() && tail != "/" && tail != "/0")
    return fail(ErrorCode::kInvalid,
                "the URL must end with the host or the port: the import takes all databases");
  std::string host(rest.substr(0, path));
  if (!host.contains(':') || host.ends_with(']')) host += ":6379";
  const Result<Address> address = parse_address(host);
  if (!address)
    return fail(ErrorCode::kInvalid,
                "the URL must be redis://[USER@]HOST[:PORT], or rediss:// for TLS");
  source.address = *address;
  if (!password_file.empty()) {
    ASSIGN_OR_RETURN(source.password, read_secret(password_file, "Password of the Redis: "));
  } else if (const char* usual = std::getenv("REDISCLI_AUTH"); usual && source.password.empty()) {
    source.password = usual;
  }
  if (!source.user.empty() && source.password.empty())
    return fail(ErrorCode::kInvalid,
                "the URL names a user without a password; add --source-password-file, or write "
                "redis://:PASSWORD@HOST");
  if (has_tls) {
    ASSIGN_OR_RETURN(source.tls, source_context(tls));
  } else if (!tls.authorities.empty() || !tls.certificate.empty()) {
    return fail(ErrorCode::kInvalid, "a source with TLS has a URL that begins with rediss://");
  }
  return source;
}

}  // namespace kahuna::cli
