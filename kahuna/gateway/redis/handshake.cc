// Commands that clients send when they connect, and others that use no key.
#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/gateway/redis/context.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/node/auth/gate.h"

namespace kahuna::gateway::redis {
namespace {

// Clients choose their commands by it: from this version on there are SET … IFEQ and DELEX.
constexpr std::string_view kVersion = "8.4.0";

Reply text(std::string_view value) {
  return Reply::bulk(std::string(value));
}

Reply unknown_subcommand(std::string_view arg, std::string_view command) {
  return Reply::error("ERR unknown subcommand '" + printable(arg) + "'. Try " +
                      std::string(command) + " HELP.");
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
  return {text(command.name),
          Reply::integer(command.arity),
          Reply::list(std::move(flags)),
          Reply::integer(command.keys.first),
          Reply::integer(command.keys.last),
          Reply::integer(command.keys.first > 0 ? command.keys.step : 0)};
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
  client.name = std::move(name);
  return {
      .kind = Reply::Kind::kMap,
      .items = {text("server"), text("redis"), text("version"), text(kVersion), text("proto"),
                Reply::integer(static_cast<int64_t>(version)), text("id"),
                Reply::integer(static_cast<int64_t>(client.id)), text("mode"), text("standalone"),
                text("role"), text("master"), text("modules"), Reply::list({})}};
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

Reply select(Args args, Client&) {
  const std::optional<int64_t> number = read_integer(args[1]);
  if (!number) return not_an_integer();
  return *number == 0 ? Reply::ok() : Reply::error("ERR DB index is out of range");
}

Reply client(Args args, Client& client) {
  const std::string_view what = args[1];
  const size_t rest = args.size() - 2;
  const auto wrong = [&] { return wrong_arity("client|" + lower_case(what)); };
  if (is_keyword(what, "id"))
    return rest == 0 ? Reply::integer(static_cast<int64_t>(client.id)) : wrong();
  if (is_keyword(what, "getname")) {
    if (rest != 0) return wrong();
    return client.name.empty() ? Reply::nil() : text(client.name);
  }
  if (is_keyword(what, "setname")) {
    if (rest != 1) return wrong();
    if (!is_name(args[2])) return bad_name();
    client.name = args[2];
    return Reply::ok();
  }
  if (is_keyword(what, "setinfo")) {
    if (rest != 2) return wrong();
    if (!is_keyword(args[2], "lib-name") && !is_keyword(args[2], "lib-ver"))
      return Reply::error("ERR Unrecognized option '" + printable(args[2]) + "'");
    return is_name(args[3])
               ? Reply::ok()
               : Reply::error("ERR " + lower_case(args[2]) +
                              " cannot contain spaces, newlines or special characters.");
  }
  if (is_keyword(what, "help"))
    return Reply::list(
        {Reply::simple("CLIENT ID | GETNAME | SETNAME name | SETINFO option value")});
  return unknown_subcommand(what, "CLIENT");
}

Result<Reply> info(Suspend s, Args args, ServerContext& context) {
  const auto shows = [&](std::string_view section) {
    return args.size() == 1 || std::any_of(args.begin() + 1, args.end(), [&](std::string_view arg) {
             return is_keyword(arg, section) || is_keyword(arg, "default") ||
                    is_keyword(arg, "all") || is_keyword(arg, "everything");
           });
  };
  const bool is_open = context.cluster.service.is_open();
  const Duration up = context.cluster.host.clock->now() - context.began;
  std::string text;
  if (shows("server"))
    text += "# Server\r\nredis_version:" + std::string(kVersion) +
            "\r\nredis_mode:standalone\r\nserver_name:kahuna\r\nuptime_in_seconds:" +
            std::to_string(up.millis() / 1000) + "\r\n\r\n";
  if (shows("clients"))
    text += "# Clients\r\nconnected_clients:" + std::to_string(context.port->clients) + "\r\n\r\n";
  if (shows("persistence"))
    text += std::string("# Persistence\r\nloading:") + (is_open ? "0" : "1") + "\r\n\r\n";
  if (shows("replication")) text += "# Replication\r\nrole:master\r\nconnected_slaves:0\r\n\r\n";
  if (shows("cluster")) text += "# Cluster\r\ncluster_enabled:0\r\n\r\n";
  // All keys are counted: so the section appears only on explicit request.
  const auto is_keyspace = [](std::string_view arg) { return is_keyword(arg, "keyspace"); };
  if (is_open && std::any_of(args.begin() + 1, args.end(), is_keyspace)) {
    ASSIGN_OR_RETURN(const Reply count, dbsize(s, args, context));
    text += "# Keyspace\r\n";
    if (count.number > 0) text += "db0:keys=" + std::to_string(count.number) + "\r\n";
  }
  return Reply::bulk(std::move(text));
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
  if (is_keyword(args[1], "help"))
    return Reply::list({Reply::simple("COMMAND [COUNT | DOCS | LIST | INFO name …]")});
  return unknown_subcommand(args[1], "COMMAND");
}

Reply config(Args args, Client&) {
  if (!is_keyword(args[1], "get") || args.size() < 3) return unknown_subcommand(args[1], "CONFIG");
  constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kSettings{
      {{"databases", "1"}, {"replica-read-only", "yes"}, {"timeout", "0"}}};
  Reply found{.kind = Reply::Kind::kMap};
  for (const auto& [name, value] : kSettings)
    if (std::any_of(args.begin() + 2, args.end(), [&, setting = name](std::string_view pattern) {
          return fits(lower_case(pattern), setting);
        })) {
      found.items.push_back(text(name));
      found.items.push_back(text(value));
    }
  return found;
}

Reply time(Args, Client& client) {
  constexpr int64_t kMicros = 1'000'000;
  const int64_t now = client.context.cluster.host.clock->wall().nanos() / 1000;
  return Reply::list({text(std::to_string(now / kMicros)), text(std::to_string(now % kMicros))});
}

Reply cluster(Args, Client&) {
  return Reply::error("ERR This instance has cluster support disabled");
}

}  // namespace kahuna::gateway::redis
