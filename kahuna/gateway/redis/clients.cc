#include "kahuna/gateway/redis/clients.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/protocol/text.h"

namespace kahuna::gateway::redis {
namespace {

// An empty text and the number 0 match every connection.
struct KillFilter {
  uint64_t id = 0, age_seconds = 0;
  std::string address, user, type;
  uint64_t own = 0;  // ClientConnection::id of the sender
  bool skips_own = true;

  bool matches(const Client& client, Time now) const {
    const std::string_view its_user =
        client.record->user.empty() ? std::string_view("default") : client.record->user;
    const bool is_subscriber = client.subscriber->subscriptions() > 0;
    return (id == 0 || client.id == id) && (address.empty() || client.address == address) &&
           (user.empty() || its_user == user) &&
           (type.empty() || type == (is_subscriber ? "pubsub" : "normal")) &&
           std::cmp_greater_equal((now - client.since).millis() / 1000, age_seconds) &&
           !(skips_own && client.record->id == own);
  }
};

const node::ClientConnection* connection_of(const Scope& scope) {
  const std::shared_ptr<MemoryCharge>& charge = scope.s.charge();
  return charge ? node::ClientConnection::of(charge->client()) : nullptr;
}

// Returns the reply for a wrong option.
std::optional<Reply> read_option(std::string_view name, std::string_view value,
                                 KillFilter& filter) {
  const std::optional<int64_t> number = read_integer(value);
  if (is_keyword(name, "id")) {
    if (!number || *number <= 0) return Reply::error("ERR client-id should be greater than 0");
    filter.id = static_cast<uint64_t>(*number);
  } else if (is_keyword(name, "maxage")) {
    if (!number || *number <= 0) return Reply::error("ERR maxage should be greater than 0");
    filter.age_seconds = static_cast<uint64_t>(*number);
  } else if (is_keyword(name, "addr") && !value.empty()) {
    filter.address = value;
  } else if (is_keyword(name, "user") && !value.empty()) {
    filter.user = value;
  } else if (is_keyword(name, "type")) {
    filter.type = lower_case(value);
    if (std::ranges::count(std::array{"normal", "pubsub", "master", "replica", "slave"},
                           filter.type) == 0)
      return Reply::error("ERR Unknown client type '" + printable(value) + "'");
  } else if (is_keyword(name, "skipme") && (is_keyword(value, "yes") || is_keyword(value, "no"))) {
    filter.skips_own = is_keyword(value, "yes");
  } else {
    return syntax_error();
  }
  return std::nullopt;
}

Reply entry_of(const node::SlowRequest& slow) {
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  std::vector<Reply> command{Reply::bulk(slow.operation)};
  if (!slow.key.empty()) command.push_back(Reply::bulk(slow.key));
  return Reply::list({Reply::integer(static_cast<int64_t>(slow.number)),
                      Reply::integer(slow.ended.nanos() / kNanosPerSecond),
                      Reply::integer(slow.took.micros()), Reply::list(std::move(command)),
                      Reply::bulk(slow.address), Reply::bulk(slow.client_name)});
}

}  // namespace

Result<Reply> client_kill(Args args, Scope& scope) {
  // A transaction may run on another node, and more than once.
  if (scope.txn) return Reply::error("ERR CLIENT KILL inside MULTI is not allowed");
  const bool is_old_form = args.size() == 3;
  KillFilter filter;
  if (is_old_form) filter = {.address = std::string(args[2]), .skips_own = false};
  if (is_old_form ? args[2].empty() : args.size() % 2 != 0) return syntax_error();
  for (size_t i = 2; !is_old_form && i < args.size(); i += 2)
    if (std::optional<Reply> refusal = read_option(args[i], args[i + 1], filter))
      return *std::move(refusal);
  const node::ClientConnection* own = connection_of(scope);
  Packer notice = make_notice(Notice::kKill);
  notice.number(filter.id).number(filter.age_seconds).text(filter.address).text(filter.user);
  notice.text(filter.type).number(own ? own->id : 0).number(filter.skips_own ? 1 : 0);
  const std::vector<node::Response> killed = scope.context.notices.ask(
      scope.s, {scope.context.cluster.service.view().self()}, notice.bytes);
  if (!killed[0].ok()) return fail(killed[0].error);
  if (!is_old_form) return Reply::integer(std::ssize(killed[0].value));
  return killed[0].value.empty() ? Reply::error("ERR No such client") : Reply::ok();
}

// The answer has one byte for each closed connection.
void serve_kills(ServerContext& context) {
  const auto kill = [&context](Unpacker& in, Packer& out) {
    const KillFilter filter{.id = in.number(),
                            .age_seconds = in.number(),
                            .address = std::string(in.text()),
                            .user = std::string(in.text()),
                            .type = std::string(in.text()),
                            .own = in.number(),
                            .skips_own = in.number() != 0};
    for (const auto& [id, client] : context.clients) {
      if (!client->record || !filter.matches(*client, context.cluster.host.clock->now())) continue;
      // The sender gets its reply first.
      client->record->id == filter.own ? client->subscriber->close()
                                       : client->subscriber->disconnect();
      out.bytes += '.';
    }
  };
  context.notices.on(Notice::kKill, kill, &context.port->loops);
}

void needs_for_slowlog(Args args, const NeedRight& need) {
  if (is_keyword(args[1], "reset")) need(access::Right::kAdmin, "", true);
}

Result<Reply> slowlog(Args args, Scope& scope) {
  constexpr int64_t kUsualCount = 10;
  node::SlowLog& log = scope.context.cluster.service.meter().slow_log();
  if (is_keyword(args[1], "reset") && args.size() == 2) {
    log.clear("redis");
    return Reply::ok();
  }
  const bool is_admin =
      !scope.grants || access::right_on(*scope.grants, "") == access::Right::kAdmin;
  const node::ClientConnection* own = connection_of(scope);
  std::vector<node::SlowRequest> all = log.latest();
  std::erase_if(all, [&](const node::SlowRequest& each) {
    const bool is_own =
        own && !own->user.empty() && each.user == own->user && !each.is_user_deleted;
    return each.protocol != "redis" || !(is_admin || is_own);
  });
  if (is_keyword(args[1], "len") && args.size() == 2) return Reply::integer(std::ssize(all));
  if (!is_keyword(args[1], "get") || args.size() > 3)
    return other_subcommand(args, {"GET [count]", "LEN", "RESET"});
  const std::optional<int64_t> count = args.size() == 3 ? read_integer(args[2]) : kUsualCount;
  if (!count || *count < -1) return Reply::error("ERR count should be greater than or equal to -1");
  if (*count >= 0) all.resize(std::min(all.size(), static_cast<size_t>(*count)));
  std::vector<Reply> entries;
  entries.reserve(all.size());
  for (const node::SlowRequest& each : all) entries.push_back(entry_of(each));
  return Reply::list(std::move(entries));
}

std::string logged_key(const Command* command, Args args) {
  if (!command) return "";
  if (command->name == "keys") return std::string(args[1]);
  for (size_t i = 2; command->name == "scan" && i + 1 < args.size(); i += 2)
    if (is_keyword(args[i], "match")) return std::string(args[i + 1]);
  std::optional<std::string_view> first;
  each_key(*command, args, [&first](std::string_view key) { first = first.value_or(key); });
  return std::string(first.value_or(""));
}

}  // namespace kahuna::gateway::redis
