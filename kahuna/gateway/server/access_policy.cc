#include "kahuna/gateway/server/access_policy.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "kahuna/access/users.h"
#include "kahuna/gateway/server/json_response.h"
#include "kahuna/node/auth/gate.h"
#include "net/codec/grpc/responder.h"
#include "net/codec/tls_checks.h"

namespace kahuna::gateway::http {
namespace {

// "Example.com.:80" has "example.com", and "[::1]:80" has "[::1]".
std::string host_name_in(std::string_view authority) {
  const size_t colon = authority.rfind(':');
  if (!authority.ends_with(']')) authority = authority.substr(0, colon);
  if (authority.ends_with('.')) authority.remove_suffix(1);
  std::string name(authority);
  for (char& c : name)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return name;
}

// No DNS server decides where these lead. Browsers read digits and dots as an address.
bool is_fixed_host(std::string_view name) {
  return name.find_first_not_of("0123456789.") == std::string_view::npos || name.starts_with('[') ||
         name == "localhost" || name.ends_with(".localhost");
}

bool is_grpc_call(const Head& head) {
  return head.version == 20 && grpc::is_grpc(head);
}

bool is_health_probe(const Head& head) {
  const std::string_view first = std::string_view(head.path).substr(0, head.path.find('/', 1));
  return first == "/livez" || first == "/readyz" || first == "/health" || first == "/healthz" ||
         first == "/grpc.health.v1.Health";
}

bool is_cross_origin(const Head& head) {
  const std::string_view site = head["sec-fetch-site"], origin = head["origin"];
  if (site == "cross-site" || site == "same-site")  // a link to the dashboard may be followed
    return head.method != "GET" || head["sec-fetch-mode"] != "navigate" || !origin.empty();
  if (origin.empty() || site == "same-origin") return false;
  // A proxy may have changed Host. Another origin needs a preflight to send any of these headers.
  if (!head["kahuna-dashboard"].empty()) return false;
  const size_t scheme_end = origin.find("://");
  if (scheme_end == std::string_view::npos) return true;
  const std::string_view authority = origin.substr(scheme_end + 3);
  return authority != head["host"] && authority != head["x-forwarded-host"];
}

// Adds the headers that let a page read the response.
class CorsResponse final : public Response {
 public:
  CorsResponse(std::shared_ptr<Response> response, Headers cors)
      : response_(std::move(response)), cors_(std::move(cors)) {}

  void begin(int status, Headers headers) override {
    std::string names;
    for (const Header& header : headers) names += (names.empty() ? "" : ", ") + header.name;
    headers.push_back({"access-control-expose-headers", std::move(names)});
    std::ranges::move(cors_, std::back_inserter(headers));
    response_->begin(status, std::move(headers));
  }
  void send(std::string_view bytes) override { response_->send(bytes); }
  void end(Headers trailers) override { response_->end(std::move(trailers)); }
  void abort() override { response_->abort(); }
  size_t unsent_bytes() const override { return response_->unsent_bytes(); }
  bool is_open() const override { return response_->is_open(); }
  void pause_body() override { response_->pause_body(); }
  void resume_body() override { response_->resume_body(); }
  void set_open_ended() override { response_->set_open_ended(); }

 private:
  const std::shared_ptr<Response> response_;
  Headers cors_;
};

class PolicySite final : public Site {
 public:
  PolicySite(std::unique_ptr<Site> site, AccessPolicy policy, node::Gate& gate)
      : site_(std::move(site)),
        policy_(std::move(policy)),
        gate_(gate),
        checks_host_(policy_.hosts.empty() ? policy_.is_plain_loopback
                                           : std::ranges::count(policy_.hosts, "*") == 0) {
    for (const auto* list : {&policy_.hosts, &policy_.own_hosts})
      std::ranges::transform(*list, std::back_inserter(known_hosts_), host_name_in);
  }

  std::unique_ptr<Exchange> open(Head head, std::shared_ptr<Response> response) override {
    if (checks_host_ && !has_known_host(head))
      return refuse(head, *response, "foreign-host",
                    "this port does not answer for the host " + access::shown(head["host"]) +
                        "; add that name to --host-whitelist");
    if (is_cross_origin(head)) {
      Headers cors = allow_origin(head);
      if (cors.empty())
        return refuse(head, *response, "foreign-origin",
                      "a page of another origin sent this request; to allow it, add " +
                          (head["origin"].empty() ? "its origin" : access::shown(head["origin"])) +
                          " to --cors");
      if (head.method == "OPTIONS") return serve_preflight(head, *response, std::move(cors));
      response = std::make_shared<CorsResponse>(std::move(response), std::move(cors));
    }
    if (policy_.needs_certificate && !tls::has_peer_certificate(*head.stream) &&
        !is_health_probe(head))
      return refuse(head, *response, "bad-tls",
                    "this node has --client-cert-auth: present a client certificate");
    return site_->open(std::move(head), std::move(response));
  }

 private:
  bool has_known_host(const Head& head) const {
    if (is_grpc_call(head)) return true;
    const std::string name = host_name_in(head["host"]);
    if (is_fixed_host(name) || std::ranges::count(known_hosts_, name) > 0) return true;
    if (is_health_probe(head)) return true;
    // A name without a dot cannot be registered.
    return policy_.hosts.empty() && (!name.contains('.') || is_proxied(head));
  }

  // Empty: the origin is not allowed. A browser adds its user's password or certificate to a
  // request. Only listed origins may use those, so the head shows Admission which kind this is.
  Headers allow_origin(Head& head) const {
    const std::string origin(head["origin"]);
    const bool is_listed = std::ranges::count(policy_.origins, origin) > 0;
    if (!is_listed && std::ranges::count(policy_.origins, "*") == 0) return {};
    std::erase_if(head.headers, [is_listed](const Header& header) {
      return header.name == "sec-fetch-site" || (is_listed && header.name == "origin");
    });
    if (is_listed)
      return {{"access-control-allow-origin", origin},
              {"access-control-allow-credentials", "true"},
              {"vary", "origin"}};
    head.headers.push_back({"sec-fetch-site", "cross-site"});
    return {{"access-control-allow-origin", "*"}};
  }

  static std::unique_ptr<Exchange> serve_preflight(const Head& head, Response& response,
                                                   Headers cors) {
    cors.push_back({"access-control-allow-methods", "GET, HEAD, POST, PUT, DELETE"});
    cors.push_back(
        {"access-control-allow-headers", std::string(head["access-control-request-headers"])});
    cors.push_back({"access-control-max-age", "600"});
    response.respond(200, std::move(cors), "");
    return std::make_unique<DiscardedBody>();
  }

  std::unique_ptr<Exchange> refuse(const Head& head, Response& response, std::string_view action,
                                   const std::string& text) {
    gate_.audit.write_refusal({.action = action,
                               .protocol = policy_.port_name,
                               .from = head.stream->peer().host,
                               .text = text});
    if (is_grpc_call(head)) {
      grpc::refuse(response, grpc::Code::kPermissionDenied, text);
    } else if (gate_.has_users() && head.method != "GET" &&
               head["sec-fetch-site"].ends_with("-site")) {
      // As Admission answers it: a browser's credentials do not count here. Bearer opens no prompt.
      http::refuse(response, 401, text, {{"www-authenticate", R"(Bearer realm="Kahuna")"}});
    } else {
      http::refuse(response, 403, text);
    }
    return std::make_unique<DiscardedBody>();
  }

  const std::unique_ptr<Site> site_;
  const AccessPolicy policy_;
  node::Gate& gate_;
  const bool checks_host_;
  std::vector<std::string> known_hosts_;
};

}  // namespace

// A page cannot choose HTTP/1.0, nor set Via or Sec-Fetch-*. It can set the other headers of
// proxies, so they count only if no browser sent the request, or a page with https did: a browser
// sends Sec-Fetch-* to no other host name.
bool is_proxied(const Head& head) {
  if (head.version == 10 || !head["via"].empty()) return true;
  bool is_forwarded = false, is_from_browser = head["user-agent"].starts_with("Mozilla/");
  for (const Header& header : head.headers) {
    const std::string& name = header.name;
    is_forwarded |= name == "forwarded" || name == "x-real-ip" || name.starts_with("x-forwarded-");
    is_from_browser |= name == "accept-language" || name == "origin";
  }
  return is_forwarded && (!is_from_browser || !head["sec-fetch-mode"].empty());
}

std::unique_ptr<Site> with_policy(std::unique_ptr<Site> site, AccessPolicy policy,
                                  node::Gate& gate) {
  return std::make_unique<PolicySite>(std::move(site), std::move(policy), gate);
}

}  // namespace kahuna::gateway::http
