// Commands that clients send when they connect, and others that use no key.
#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/node/auth/gate.h"

namespace kahuna::gateway::redis {
namespace {

Reply text(std::string_view value) {
  return Reply::bulk(std::string(value));
}

// On a node without users, as on a Redis without passwords, this user may name any password.
bool may_enter(std::string_view user) {
  return user == "default";
}

bool is_name(std::string_view name) {
  return std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
}
Reply bad_name() {
  return Reply::error("ERR Client names cannot contain spaces, newlines or special characters.");
}

std::vector<Reply> describe(const Command& command) {
  std::vector<Reply> flags;
  if (command.run) flags.push_back(Reply::simple(command.writes ? "write" : "readonly"));
  if (command.timeout_at != 0) flags.push_back(Reply::simple("blocking"));
  Keys keys = command.keys;
  if (keys.is_counted || keys.find) {
    flags.push_back(Reply::simple("movablekeys"));
    keys.first = keys.last = keys.has_destination ? 1 : 0;
  }
  if (keys.has_destination) keys.first = 1;
  return {text(command.name),
          Reply::integer(command.arity),
          Reply::list(std::move(flags)),
          Reply::integer(keys.first),
          Reply::integer(keys.last),
          Reply::integer(keys.first > 0 ? keys.step : 0)};
}

}  // namespace

Reply wrong_password() {
  return Reply::error("WRONGPASS invalid username-password pair or user is disabled.");
}

Reply hello(Args args, Client& client) {
  Version version = client.version;
  if (args.size() > 1) {
    const std::optional<int64_t> wanted = read_integer(args[1]);
    if (!wanted) return Reply::error("ERR Protocol version is not an integer or out of range");
    if (*wanted != 2 && *wanted != 3) return Reply::error("NOPROTO unsupported protocol version");
    version = *wanted == 3 ? Version::kResp3 : Version::kResp2;
  }
  std::string name = client.name;
  for (size_t i = 2; i < args.size();) {
    const size_t left = args.size() - i - 1;
    if (is_keyword(args[i], "auth") && left >= 2) {
      // With users, the connection has checked the credentials (rights.cc).
      if (!client.context.cluster.service.gate().has_users() && !may_enter(args[i + 1]))
        return wrong_password();
      i += 3;
    } else if (is_keyword(args[i], "setname") && left >= 1) {
      if (!is_name(args[i + 1])) return bad_name();
      name = args[i + 1];
      i += 2;
    } else {
      return Reply::error("ERR Syntax error in HELLO option '" + printable(args[i]) + "'");
    }
  }
  client.version = version;
  client.set_name(name);
  const bool is_sentinel = client.subscriber->is_of_sentinel;
  Reply reply{.kind = Reply::Kind::kMap,
              .items = {text("server"), text("redis"), text("version"), text(kRedisVersion),
                        text("proto"), Reply::integer(static_cast<int64_t>(version)), text("id"),
                        Reply::integer(static_cast<int64_t>(client.id)), text("mode"),
                        text(is_sentinel ? "sentinel" : "standalone")}};
  if (!is_sentinel) reply.items.insert(reply.items.end(), {text("role"), text("master")});
  reply.items.insert(reply.items.end(), {text("modules"), Reply::list({})});
  return reply;
}

Reply auth(Args args, Client&) {
  if (args.size() > 3) return syntax_error();
  if (args.size() == 2)
    return Reply::error(
        "ERR AUTH <password> called without any password configured for the default user. Are you "
        "sure your configuration is correct?");
  return may_enter(args[1]) ? Reply::ok() : wrong_password();
}

Reply ping(Args args, Client&) {
  if (args.size() > 2) return wrong_arity("ping");
  return args.size() == 2 ? text(args[1]) : Reply::simple("PONG");
}

Reply echo(Args args, Client&) {
  return text(args[1]);
}

Reply select(Args args, Client& client) {
  const std::optional<int64_t> number = read_integer(args[1]);
  if (!number) return not_an_integer();
  if (*number < 0 || *number >= partition::kDatabases)
    return Reply::error("ERR DB index is out of range");
  client.database = static_cast<int>(*number);
  return Reply::ok();
}

Reply client(Args args, Client& client) {
  const std::string verb = lower_case(args[1]);
  const size_t rest = args.size() - 2;
  if (verb == "id" && rest == 0) return Reply::integer(static_cast<int64_t>(client.id));
  if (verb == "info" && rest == 0)
    return {.kind = Reply::Kind::kVerbatim, .text = "txt:" + describe(client)};
  if (verb == "getname" && rest == 0) return client.name.empty() ? Reply::nil() : text(client.name);
  if (verb == "setname" && rest == 1) {
    if (!is_name(args[2])) return bad_name();
    client.set_name(args[2]);
    return Reply::ok();
  }
  if (verb == "setinfo" && rest == 2) {
    const bool is_of_name = is_keyword(args[2], "lib-name");
    if (!is_of_name && !is_keyword(args[2], "lib-ver"))
      return Reply::error("ERR Unrecognized option '" + printable(args[2]) + "'");
    if (!is_name(args[3]))
      return Reply::error("ERR " + lower_case(args[2]) +
                          " cannot contain spaces, newlines or special characters.");
    (is_of_name ? client.library : client.library_version) = printable(args[3]);
    return Reply::ok();
  }
  // Kahuna evicts no clients.
  if ((verb == "no-evict" || verb == "no-touch") && rest == 1) {
    const bool is_on = is_keyword(args[2], "on");
    if (!is_on && !is_keyword(args[2], "off")) return syntax_error();
    if (verb == "no-touch") client.is_no_touch = is_on;
    return Reply::ok();
  }
  return other_subcommand(
      args, {"GETNAME", "ID", "INFO", "KILL filter value [...]", "LIST", "NO-EVICT ON|OFF",
             "NO-TOUCH ON|OFF", "SETINFO option value", "SETNAME name"});
}

void needs_to_list_clients(Args, const NeedRight& need) {
  need(access::Right::kAdmin, "", true);
}

// The clients of this node.
Result<Reply> client_list(Args args, Scope& scope) {
  if (args.size() > 2) return syntax_error();
  const std::vector<node::Response> own = scope.context.notices.ask(
      scope.s, {scope.context.cluster.service.view().self()}, make_notice(Notice::kClients).bytes);
  if (!own[0].ok()) return fail(own[0].error);
  return Reply{.kind = Reply::Kind::kVerbatim, .text = "txt:" + own[0].value};
}

std::string describe(const Client& client) {
  const Duration age = client.context.cluster.host.clock->now() - client.since;
  const Subscriber& subscriber = *client.subscriber;
  return "id=" + std::to_string(client.id) + " addr=" + client.address + " name=" + client.name +
         " age=" + std::to_string(age.millis() / 1000) +
         " flags=" + (subscriber.subscriptions() > 0 ? "P" : "N") +
         " db=" + std::to_string(client.database) +
         " sub=" + std::to_string(subscriber.names(ChannelKind::kPlain).size()) +
         " psub=" + std::to_string(subscriber.names(ChannelKind::kPattern).size()) +
         " ssub=" + std::to_string(subscriber.names(ChannelKind::kShard).size()) +
         " cmd=" + std::string(client.last_command ? client.last_command->name : "NULL") +
         " user=" +
         (client.record && !client.record->user.empty() ? client.record->user : "default") +
         " resp=" + std::to_string(static_cast<int>(client.version)) +
         " lib-name=" + client.library + " lib-ver=" + client.library_version + "\n";
}

Reply command(Args args, Client& client) {
  const std::vector<Command>& all = client.context.commands.all();
  std::vector<Reply> items;
  if (args.size() == 1) {
    for (const Command& each : all) items.push_back(Reply::list(describe(each)));
    return Reply::list(std::move(items));
  }
  if (is_keyword(args[1], "count")) return Reply::integer(static_cast<int64_t>(all.size()));
  // There are no descriptions; clients work without them.
  if (is_keyword(args[1], "docs")) return {.kind = Reply::Kind::kMap};
  if (is_keyword(args[1], "list")) {
    for (const Command& each : all) items.push_back(text(each.name));
    return Reply::list(std::move(items));
  }
  if (is_keyword(args[1], "info")) {
    for (const std::string_view name : args.subspan(2)) {
      const Command* found = client.context.commands.find(name);
      items.push_back(found ? Reply::list(describe(*found)) : Reply{.kind = Reply::Kind::kNilList});
    }
    return Reply::list(std::move(items));
  }
  if (is_keyword(args[1], "getkeys") && args.size() > 2) {
    const Args requested = args.subspan(2);
    const Command* found = client.context.commands.find(requested[0]);
    if (!found) return Reply::error("ERR Invalid command specified");
    if (found->keys.first == 0) return Reply::error("ERR The command has no key arguments");
    if (!found->takes(requested.size()))
      return Reply::error("ERR Invalid number of arguments specified for command");
    each_key(*found, requested, [&](std::string_view key) { items.push_back(text(key)); });
    return Reply::list(std::move(items));
  }
  return other_subcommand(
      args, {"COUNT", "DOCS", "GETKEYS command [arg ...]", "INFO [name ...]", "LIST"});
}

Reply time(Args, Client& client) {
  constexpr int64_t kMicros = 1'000'000;
  const int64_t now = client.context.cluster.service.view().agreed_clock().wall().nanos() / 1000;
  return Reply::list({text(std::to_string(now / kMicros)), text(std::to_string(now % kMicros))});
}

Reply cluster(Args, Client&) {
  return Reply::error("ERR This instance has cluster support disabled");
}

}  // namespace kahuna::gateway::redis
