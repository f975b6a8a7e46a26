#include "kahuna/gateway/redis/sentinel/replies.h"

#include <utility>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/bytes.h"

namespace kahuna::gateway::redis {
namespace {

using InstanceFields = std::vector<std::pair<std::string, std::string>>;

Reply describe_instance(const SentinelView& view, NodeId node, std::string name,
                        InstanceFields fields, Address NodePorts::* port = &NodePorts::redis) {
  const Address& address = view.serving.at(node).*port;
  fields.insert(fields.begin(), {{"name", std::move(name)},
                                 {"ip", address.host},
                                 {"port", std::to_string(address.port)},
                                 {"runid", run_id_of(node)}});
  fields.emplace_back("down-after-milliseconds", std::to_string(kMasterDownAfter.millis()));
  Reply map{.kind = Reply::Kind::kMap};
  for (const auto& [field, value] : fields)
    map.items.insert(map.items.end(), {Reply::bulk(field), Reply::bulk(value)});
  return map;
}

Reply describe_master(const SentinelView& view) {
  return describe_instance(view, view.master, view.name,
                           {{"flags", "master"},
                            {"role-reported", "master"},
                            {"num-slaves", std::to_string(view.serving.size() - 1)},
                            {"num-other-sentinels", std::to_string(view.members - 1)},
                            {"quorum", std::to_string((view.members / 2) + 1)}});
}

Reply list_replicas(const SentinelView& view) {
  Reply list = Reply::list({});
  if (!view.master) return list;
  const Address& master = view.serving.at(view.master).redis;
  for (const auto& [node, ports] : view.serving)
    if (node != view.master)
      list.items.push_back(describe_instance(view, node, to_string(ports.redis),
                                             {{"flags", "slave"},
                                              {"master-link-status", "ok"},
                                              {"master-host", master.host},
                                              {"master-port", std::to_string(master.port)}}));
  return list;
}

Reply list_sentinels(const SentinelView& view) {
  Reply list = Reply::list({});
  for (const auto& [node, ports] : view.serving)
    if (node != view.self)
      list.items.push_back(describe_instance(view, node, run_id_of(node), {{"flags", "sentinel"}},
                                             &NodePorts::sentinel));
  return list;
}

// None: there is no such subcommand.
std::optional<Reply> reply_about_master(std::string_view verb, const SentinelView& view) {
  if (verb == "replicas" || verb == "slaves") return list_replicas(view);
  if (verb == "sentinels") return list_sentinels(view);
  if (verb != "master" && verb != "ckquorum") return std::nullopt;
  if (!view.master)
    return Reply::error("NOQUORUM this node reaches no majority or no master; try another");
  if (verb == "master") return describe_master(view);
  return Reply::simple("OK " + std::to_string(view.serving.size()) + " usable Sentinels");
}

}  // namespace

std::string run_id_of(NodeId node) {
  return std::string(24, '0') + hex_digits(node.value(), 16);
}

// Without a master, the replies are those that make clients ask their next Sentinel.
Reply sentinel_reply(Args args, const SentinelView& view) {
  const std::string verb = lower_case(args[1]);
  if (args.size() == 2 && verb == "myid") return Reply::bulk(run_id_of(view.self));
  if (args.size() == 2 && verb == "masters")
    return view.master ? Reply::list({describe_master(view)}) : Reply::list({});
  if (args.size() == 3 && verb == "get-master-addr-by-name") {
    if (!view.master || args[2] != view.name) return {.kind = Reply::Kind::kNilList};
    const Address& master = view.serving.at(view.master).redis;
    return Reply::list({Reply::bulk(master.host), Reply::bulk(std::to_string(master.port))});
  }
  if (std::optional<Reply> reply = reply_about_master(verb, view); reply && args.size() == 3) {
    if (args[2] == view.name) return *std::move(reply);
    return Reply::error("ERR No such master with that name; --redis-master-name is " + view.name);
  }
  return other_subcommand(
      args, {"CKQUORUM name", "GET-MASTER-ADDR-BY-NAME name", "MASTER name", "MASTERS", "MYID",
             "REPLICAS name", "SENTINELS name", "SLAVES name"});
}

}  // namespace kahuna::gateway::redis
