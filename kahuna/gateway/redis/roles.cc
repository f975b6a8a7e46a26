// The commands with which clients find the master: SENTINEL and ROLE.
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/info_text.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/sentinel/replies.h"

namespace kahuna::gateway::redis {
namespace {

// majority_check.h
bool shows_cut_off(Scope& scope) {
  if (!scope.context.port->is_cut_off) return false;
  if (Client* client = scope.context.client_of(scope)) client->has_seen_cut_off = true;
  return true;
}

Reply replica_role(const Address& master, const char* link) {
  return Reply::list({Reply::bulk("slave"), Reply::bulk(master.host), Reply::integer(master.port),
                      Reply::bulk(link), Reply::integer(0)});
}

}  // namespace

Result<Reply> sentinel(Args args, Scope& scope) {
  using enum SentinelQuestions::Response;
  ServerContext& context = scope.context;
  const SentinelView view = context.sentinel.view(scope.s);
  if (view.master && (is_keyword(args[1], "replicas") || is_keyword(args[1], "slaves")))
    context.sentinel.notify_replicas(scope.s, view);
  Client* client = context.client_of(scope);
  if (client && is_keyword(args[1], "get-master-addr-by-name")) {
    const auto response = client->questions.on_question(
        client->library, view.master == view.self && view.serving.size() > 1);
    if (response == kNoMaster) return Reply{.kind = Reply::Kind::kNilList};
    if (response == kAfterDelay)
      scope.s.sleep_until(context.cluster.host.clock->now() + SentinelQuestions::kDelay);
  }
  return sentinel_reply(args, view);
}

Result<Reply> role(Args, Scope& scope) {
  SentinelMonitor& monitor = scope.context.sentinel;
  if (shows_cut_off(scope)) return replica_role(monitor.options().advertise, "connect");
  if (const std::optional<Address> master = monitor.master_of_replica(scope.s))
    return replica_role(*master, "connected");
  return Reply::list({Reply::bulk("master"), Reply::integer(0), Reply::list({})});
}

// Plain clients read this role, so it does not follow the Sentinels.
void add_replication(InfoText& out, Scope& scope) {
  out.section("Replication");
  const bool is_cut_off = out.shows("replication") && shows_cut_off(scope);
  out.line("role", is_cut_off ? "slave" : "master");
  if (is_cut_off) out.line("master_link_status", "down");
  out.line("connected_slaves", 0);
}

}  // namespace kahuna::gateway::redis
