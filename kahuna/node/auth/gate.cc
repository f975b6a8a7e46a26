#include "kahuna/node/auth/gate.h"

#include <algorithm>

#include "kahuna/node/auth/caller.h"
#include "kahuna/node/routing/service.h"
#include "net/codec/tls_optional.h"

namespace kahuna::node {
namespace {

// Empty: the handshake is genuine.
std::string forgery_in(const Hello& hello, const Certified& certified,
                       const std::vector<HelloMember>& members, bool is_shared) {
  if (certified.name.empty()) return "has presented no certificate";
  if (!certified.is_node) return "its certificate lacks OU=" + std::string(tls::kNodeUnit);
  if (certified.name != hello.name && !is_shared)
    return "its certificate names " + access::shown(certified.name);
  for (const HelloMember& member : members)
    if (member.node == hello.node && member.name != hello.name)
      return "uses the id of " + access::shown(member.name);
  return {};
}

// These commands consist of ordinary reads and writes, so their clients announce them.
void note_bulk_write(Call&& call) {
  const std::string& command = call.request.argument();
  const bool is_undo = command.starts_with("undo ");
  Response response{.answer = Answer::kDone};
  if (const auto& caller = call.request.caller; caller && is_undo) {
    if (Result<> allowed = caller->may_administer(access::shown(command)); !allowed)
      response = {.error = std::move(allowed.error())};
  } else if (caller) {
    caller->note(command.starts_with("export")    ? "export"
                 : command.starts_with("delete ") ? "prefix-deleted"
                                                  : "import",
                 access::shown(command));
  }
  call.done(std::move(response));
}

}  // namespace

Gate::Gate(Host& host, const Security& security, Meta* meta, Service& service,
           Directory::Connected connected)
    : audit(*host.clock, security),
      passwords(*host.offload, *security.password_cache),
      directory(host, meta, service, std::move(connected), !security.root_password_hash.empty()),
      keyspaces(host, service),
      connections(service.connections()),
      host_(host),
      security_(security),
      users_(service.activity().users) {
  service.links().gate = this;
  service.handlers().add(kUsersRequest, {.permission = partition::Permission::kUsers,
                                         .runs_on = Place::kAnyNode,
                                         .on_every_loop = true,
                                         .has_deadline = false,
                                         .serve = [this](Call&& call) {
                                           serve(std::move(call.request), std::move(call.done));
                                         }});
  service.handlers().add(kAuditRequest, {.permission = partition::Permission::kSignedIn,
                                         .runs_on = Place::kAnyNode,
                                         .on_every_loop = true,
                                         .has_deadline = false,
                                         .serve = note_bulk_write});
  service.handlers().add(kUsersRecordRequest, {.permission = partition::Permission::kAdmin,
                                               .runs_on = Place::kMetaLeader,
                                               .sender = Sender::kNode,
                                               .effect = Effect::kWrites,
                                               .reads_meta = true,
                                               .serve = [this, &service](Call&& call) {
                                                 service.write_meta(
                                                     call, directory.command(call.request));
                                               }});
}

Host& Gate::native_host() {
  if (!security_.tls) return host_;
  if (const auto made = hosts_.find("native"); made != hosts_.end()) return made->second.host();
  const Hello hello{.role = wire::Role::Node,
                    .boots = {Boot()},
                    .refused = "this port speaks TLS; name the CA's certificate with --tls-ca",
                    .refused_code = ErrorCode::kUnauthenticated};
  std::string frame;
  codec::append_frame(frame, codec::FrameKind::kHello, as_bytes(encode_hello(hello)));
  return secured_host(host_, "native", security_.tls, std::move(frame));
}

const tls::SecuredHost* Gate::native_tls() {
  return &native_host() == &host_ ? nullptr : &hosts_.find("native")->second;
}

Host& Gate::secured_host(Host& plain, std::string_view frontend,
                         std::shared_ptr<const tls::Context> context, std::string plain_refusal) {
  tls::Serving serving{
      std::move(plain_refusal), [this, frontend](const Address& from, const std::string& why) {
        audit.write_refusal(
            {.action = "bad-tls", .protocol = frontend, .from = from.host, .text = why});
      }};
  return hosts_
      .emplace(
          std::piecewise_construct, std::tuple(frontend),
          std::forward_as_tuple(plain, std::move(context), std::move(serving), security_.plain))
      ->second.host();
}

bool Gate::is_audited(std::string_view name, bool is_prefix) const {
  return std::ranges::any_of(security_.audited_prefixes, [&](const std::string& prefix) {
    return name.starts_with(prefix) || (is_prefix && prefix.starts_with(name));
  });
}

bool Gate::is_tls_optional() const {
  return security_.plain && security_.plain->is_allowed();
}

void Gate::describe(Health& health) const {
  health.is_tls_optional = is_tls_optional();
  health.plain_connections = security_.plain ? security_.plain->accepted() : 0;
  health.are_users_drafted = !has_users() && !directory.users().is_empty();
}

Result<> Gate::authenticate_node(const Hello& hello, const codec::FrameConnection& connection,
                                 const std::vector<HelloMember>& members) {
  if (!security_.tls && !has_users()) return {};
  if (is_tls_optional() && !has_users() && connection.certified().name.empty()) return {};
  const std::string forgery =
      forgery_in(hello, connection.certified(), members, security_.is_cert_shared);
  if (forgery.empty()) return {};
  const std::string text =
      "the peer claims to be node " + access::shown(hello.name) + ", but " + forgery;
  audit.write_refusal({.action = "forged-node",
                       .protocol = "native",
                       .from = connection.peer().host,
                       .text = text});
  return fail(ErrorCode::kDenied, text);
}

void Gate::serve(Request&& request, Directory::Answered done) {
  // The node that a client calls decides, not the client.
  if (auto sent = access::decode_admin_command(request.command.body)) {
    sent->is_draft = !has_users();
    sent->now_ms = directory.wall_ms();
    request.command.body = access::encode(*sent);
  }
  auto on_answer = [caller = request.caller,
                    action = access::decode_admin_command(request.command.body),
                    done = std::move(done)](Response&& response) mutable {
    if (caller && response.answer == Answer::kDone &&
        action->what != access::AdminCommand::What::kCompare)
      caller->note("users-changed", access::describe(*action));
    done(std::move(response));
  };
  directory.serve(std::move(request), std::move(on_answer));
}

OpenFrontend with_tls(OpenFrontend open, std::string_view frontend,
                      std::shared_ptr<const tls::Context> context, std::string plain_refusal) {
  if (!context) return open;
  return [=](Host& host, Fibers& fibers, FrontendApi& service) {
    return open(service.gate().secured_host(host, frontend, context, plain_refusal), fibers,
                service);
  };
}

}  // namespace kahuna::node
