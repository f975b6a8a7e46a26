#include "kahuna/main/protection.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>

#include "kahuna/access/secrets.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/output/expiry_text.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/typed.h"
#include "net/codec/tls_checks.h"
#include "net/codec/tls_optional.h"
#include "net/sockets.h"

namespace kahuna {
namespace {

bool is_on_loopback(const Address& address) {
  const auto found = net::resolve_blocking(address, false);
  return found && std::ranges::all_of(*found, [](const auto& each) {
           const std::string host = net::to_address(each).host;
           return host.starts_with("127.") || host == "::1";
         });
}

// A node both accepts and dials its peers.
Result<> verify_for_both_sides(const tls::Context& own, const tls::Context& peer, WallTime now) {
  RETURN_IF_ERROR(tls::verify_as(own, tls::Side::kServer, peer, now));
  return tls::verify_as(own, tls::Side::kClient, peer, now);
}

std::string plain_http_refusal() {
  const std::string text = "this port speaks TLS: use https://\n";
  return "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-length: " +
         std::to_string(text.size()) + "\r\n\r\n" + text;
}

}  // namespace

Result<> check_closed(const cli::ServerOptions& options) {
  const cli::ServerSecurity& settings = options.security;
  if (settings.is_insecure || !settings.root_password_file.empty()) return {};
  struct Listener {
    const char* flag;
    std::optional<Address> address;
    const cli::TlsFiles& files;
  };
  for (const auto& [flag, address, files] :
       {Listener{"--listen", options.listen, settings.native},
        {"--http", options.http, settings.http},
        {"--redis", options.redis, settings.redis},
        {"--redis-sentinel", options.redis_sentinel, settings.redis},
        {"--etcd", options.etcd.listen, settings.etcd}}) {
    const bool needs_certificate =
        settings.client_cert_auth && !files.certificate.empty() && !settings.is_tls_optional;
    // A name without an address opens no port, and its own error says more.
    if (!address || needs_certificate || !net::resolve_blocking(*address, false) ||
        is_on_loopback(*address))
      continue;
    return fail(
        ErrorCode::kInvalid,
        std::string(flag) + " " + to_string(*address) +
            " would let other machines read and write all keys without credentials. Turn "
            "users on with --root-password-file (docs/guides/security.md). Or keep the port "
            "open, as up to 0.5.0: set KAHUNA_INSECURE=1, or add --insecure");
  }
  return {};
}

Protection::Protection(Host& host, const cli::ServerOptions& options, cli::Log& log,
                       ServerOutput& output)
    : host_(host),
      options_(options),
      log_(log),
      output_(output),
      native_{"native", options.listen, options.security.native},
      http_{"http", options.http, options.security.http},
      redis_{"redis", options.redis, options.security.redis},
      etcd_{"etcd", options.etcd.listen, options.security.etcd} {}

Result<> Protection::open() {
  const cli::ServerSecurity& settings = options_.security;
  if (!settings.audit_log.empty()) RETURN_IF_ERROR(output_.open_audit_log(settings.audit_log));
  for (const std::string& file : {settings.root_password_file, settings.other_root_password_file}) {
    if (file.empty()) continue;
    ASSIGN_OR_RETURN(const std::string password, cli::read_secret(file, "Password of root"));
    if (const std::string flaw = text::password_flaw(password); !flaw.empty())
      log_.warn("root-password", {{"text", file + ": " + flaw}});
    root_password_hash_ += access::hash_password(password);
  }
  std::vector<Port*> secured;
  for (Port* port : {&native_, &http_, &redis_, &etcd_}) {
    if (!port->address) continue;
    if (!port->files.certificate.empty()) {
      port->context = std::make_shared<tls::Context>();
      RETURN_IF_ERROR(adopt(*port, cli::read_pem(port->files)));
      warn_of_expiry(*port);
      secured.push_back(port);
    }
    warn_if_open(*port);
  }
  if (!secured.empty()) look_later(secured);
  return {};
}

node::Security Protection::of_node() {
  const cli::ServerSecurity& settings = options_.security;
  return {.tls = native_.context,
          .root_password_hash = root_password_hash_,
          .on_audit = [this](const node::AuditLine& line) { audit(line); },
          .plain = settings.is_tls_optional ? std::make_shared<tls::PlainPolicy>() : nullptr,
          .is_cert_shared = settings.is_cert_shared,
          .audited_prefixes = cli::parts_of(settings.audit_prefixes)};
}

gateway::http::AccessPolicy Protection::policy_of(const Port& port) const {
  const cli::ServerSecurity& settings = options_.security;
  std::array<char, HOST_NAME_MAX + 1> machine{};
  ::gethostname(machine.data(), HOST_NAME_MAX);
  return {.port_name = port.name,
          .origins = settings.origins,
          .hosts = settings.hosts,
          .own_hosts = {machine.data(), port.address->host, options_.listen.host,
                        options_.advertise.value_or(Address()).host, options_.etcd.advertise.host},
          .is_plain_loopback =
              (!port.context || settings.is_tls_optional) && is_on_loopback(*port.address),
          .needs_certificate = port.context && settings.client_cert_auth};
}

gateway::http::MakeSite Protection::around(gateway::http::MakeSite make_site) const {
  return [make_site = std::move(make_site), policy = policy_of(http_)](Host& host, Fibers& fibers,
                                                                       node::FrontendApi& service) {
    return gateway::http::with_policy(make_site(host, fibers, service), policy, service.gate());
  };
}

node::OpenFrontend Protection::around_http(node::OpenFrontend open) const {
  return node::with_tls(std::move(open), "http", http_.context, plain_http_refusal());
}

node::OpenFrontend Protection::around_etcd(node::OpenFrontend open) const {
  return node::with_tls(std::move(open), "etcd", etcd_.context, plain_http_refusal());
}

node::OpenFrontend Protection::around_redis(node::OpenFrontend open) const {
  return node::with_tls(std::move(open), "redis", redis_.context,
                        "-ERR this port speaks TLS: use rediss:// or --tls\r\n");
}

Result<> Protection::adopt(Port& port, const Result<tls::Pem>& pem) {
  if (!pem) return fail(pem.error());
  ASSIGN_OR_RETURN(tls::Context context, cli::make_context(port.files, *pem));
  const std::string& path = port.files.certificate;
  if (!context.is_valid_at(host_.clock->wall()))
    return fail(ErrorCode::kInvalid,
                path + " has expired, or is not valid yet; renew it, or set the clock");
  // Ports that share the node's files accept or refuse them together.
  if (port.files == native_.files) RETURN_IF_ERROR(check_for_peers(port, context));
  if (port.context->native() && !tls::is_usable_as(context, tls::Side::kServer))
    return fail(ErrorCode::kInvalid,
                path + " is not for servers; issue it with extendedKeyUsage=serverAuth");
  if (&port == &http_ || &port == &etcd_) context.offer_http();
  // Kubernetes probes present no certificate, so on that port the AccessPolicy requires it instead.
  if (options_.security.client_cert_auth && &port != &http_) tls::require_peer_certificate(context);
  port.passes_peers = verify_for_both_sides(context, context, host_.clock->wall()).has_value();
  port.context->replace(std::move(context));
  port.pem = *pem;
  port.next_warning = {};
  return {};
}

// The node's own CAs stand in for those of its peers. Peers may trust others, so a certificate that
// fails this check only gets a warning unless it would replace one that passes.
Result<> Protection::check_for_peers(const Port& port, const tls::Context& context) {
  const std::string& path = port.files.certificate;
  const bool is_shared = options_.security.is_cert_shared;
  if (is_shared && (!context.subject().is_node || context.subject().name.empty()))
    return fail(ErrorCode::kInvalid, path +
                                         " is not a node's certificate: its subject must have OU=" +
                                         std::string(tls::kNodeUnit) + " and a CN");
  if (!is_shared && (!context.subject().is_node || context.subject().name != options_.name))
    return fail(ErrorCode::kInvalid,
                path + " is not this node's certificate: its subject must have OU=" +
                    std::string(tls::kNodeUnit) + " and CN=" + options_.name +
                    "; nodes that share a certificate need --tls-shared-cert");
  const WallTime now = host_.clock->wall();
  const tls::Context& earlier = *port.context;
  const bool is_reload = earlier.native() != nullptr;
  const Result<> verified = verify_for_both_sides(context, context, now);
  if (verified) {
    if (is_reload && &port == &native_ && !verify_for_both_sides(context, earlier, now))
      log_.warn("tls-ca-replaced",
                {{"text", path + " has a CA that this node did not trust before; peers refuse it "
                                 "until their --tls-ca has that CA"}});
    return {};
  }
  const bool has_usages = tls::is_usable_as(context, tls::Side::kServer) &&
                          tls::is_usable_as(context, tls::Side::kClient);
  const std::string text =
      "peers would refuse " + path + " (" + verified.error().text + "); " +
      (has_usages ? "add its CA to " + port.files.authorities +
                        " on all nodes, and append its intermediate certificates to it"
                  : "issue it with extendedKeyUsage=serverAuth,clientAuth");
  const bool has_peers = options_.joins || options_.founders.size() > 1;
  if (is_reload ? port.passes_peers : has_peers && !has_usages)
    return fail(ErrorCode::kInvalid, text);
  if (&port == &native_) log_.warn("tls-unfit", {{"text", text}});
  return {};
}

// One job reads all files, so a hung file system takes only one thread from the store.
void Protection::look_later(const std::vector<Port*>& ports) {
  host_.clock->call_at(host_.clock->now() + kLookInterval, [this, ports] {
    std::vector<cli::TlsFiles> files;
    for (const Port* port : ports) files.push_back(port->files);
    const auto pems = std::make_shared<std::vector<Result<tls::Pem>>>();
    host_.offload->run(
        [pems, files] {
          for (const cli::TlsFiles& each : files) pems->push_back(cli::read_pem(each));
        },
        [this, ports, pems] {
          for (size_t i = 0; i < ports.size(); ++i) {
            consider(*ports[i], (*pems)[i]);
            warn_of_expiry(*ports[i]);
          }
          look_later(ports);
        });
  });
}

void Protection::consider(Port& port, const Result<tls::Pem>& pem) {
  const std::string before = std::exchange(port.last_error, {});
  // An unchanged certificate that has expired gets its warning, too.
  if (pem && *pem == port.pem && port.context->is_valid_at(host_.clock->wall())) return;
  const Result<> adopted = adopt(port, pem);
  if (adopted) return log_.info("tls-reloaded", {{"port", port.name}});
  port.last_error = adopted.error().text;
  if (port.last_error != before)
    log_.warn("tls-not-reloaded", {{"port", port.name}, {"text", port.last_error}});
}

void Protection::warn_of_expiry(Port& port) {
  const Time now = host_.clock->now();
  if (now < port.next_warning) return;
  for (const tls::Expiry& expiry : port.context->expiries()) {
    if (!cli::is_near(expiry, host_.clock->wall())) continue;
    port.next_warning = now + Duration::seconds(int64_t{24} * 3600);
    log_.warn("certificate-expires",
              {{"port", port.name},
               {"text", cli::expiry_text(port.files.certificate, expiry, host_.clock->wall()) +
                            "; renew it, see docs/guides/security.md"}});
  }
}

void Protection::warn_if_open(const Port& port) {
  const bool has_users = !root_password_hash_.empty();
  const bool knows_clients = has_users || options_.security.client_cert_auth;
  if ((port.context && knows_clients) || is_on_loopback(*port.address)) return;
  const std::string lacks = port.context ? "users or --client-cert-auth"
                            : has_users  ? "TLS"
                                         : "TLS and without users";
  log_.warn("unprotected", {{"port", port.name},
                            {"address", to_string(*port.address)},
                            {"text", "other machines reach this port without " + lacks +
                                         "; see docs/guides/security.md"}});
}

void Protection::audit(const node::AuditLine& line) {
  const std::string text = cli::log_line(host_.clock->wall(), cli::Level::kInfo, "audit",
                                         {{"action", std::string(line.action)},
                                          {"user", line.user},
                                          {"protocol", std::string(line.protocol)},
                                          {"door", std::string(line.protocol)},
                                          {"from", line.from},
                                          {"text", line.text}}) +
                           "\n";
  output_.audit(text);
}

}  // namespace kahuna
