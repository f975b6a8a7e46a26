#include "kahuna/gateway/redis/sentinel_port.h"

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/info_text.h"

namespace kahuna::gateway::redis {
namespace {

Result<Reply> info_of_sentinel(Args args, Scope& scope) {
  ServerContext& context = scope.context;
  InfoText out(args.subspan(1));
  add_server(out, context, "sentinel");
  out.section("Sentinel");
  out.line("sentinel_masters", 1);
  out.line("sentinel_tilt", 0);
  if (!out.shows("sentinel") || !context.cluster.service.view().is_open()) return out.take();
  const SentinelView view = context.sentinel.view(scope.s);
  if (view.master)
    out.line("master0", "name=" + view.name +
                            ",status=ok,address=" + to_string(view.serving.at(view.master).redis) +
                            ",slaves=" + std::to_string(view.serving.size() - 1) +
                            ",sentinels=" + std::to_string(view.members));
  return out.take();
}

Result<Reply> role_of_sentinel(Args, Scope& scope) {
  return Reply::list(
      {Reply::bulk("sentinel"), Reply::list({Reply::bulk(scope.context.sentinel.options().name)})});
}

}  // namespace

std::vector<Command> sentinel_port_commands(const Commands& all) {
  std::vector<Command> rows;
  for (const char* name :
       {"sentinel", "info", "role", "ping", "hello", "auth", "client", "client|list", "client|kill",
        "command", "subscribe", "psubscribe", "unsubscribe", "punsubscribe", "quit"}) {
    Command& row = rows.emplace_back(*all.find(name));
    if (row.name == "info") row.run_in_scope = info_of_sentinel;
    if (row.name == "role") row.run_in_scope = role_of_sentinel;
    // Its subscribers get only the events of the Sentinel.
    if (row.control == Control::kSubscribe) row.needs = nullptr;
  }
  return rows;
}

}  // namespace kahuna::gateway::redis
