// The commands that monitors and GUIs send: INFO, CONFIG and their like. The numbers are those of
// the node that answers, except for the keys.
#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/listing.h"
#include "kahuna/gateway/redis/info_text.h"
#include "kahuna/gateway/redis/maxmemory.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/sentinel/replies.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::redis {
namespace {

// Many clients send a plain INFO with each connection. It shows the numbers of this age.
constexpr Duration kInfoAgeMax = Duration::seconds(1);

node::Latencies all_endings(const node::Meter::Operation& command) {
  node::Latencies all;
  for (const node::Latencies& each : command.endings) all.add(each);
  return all;
}

void measure_node(Suspend s, ServerContext& context) {
  NodeFigures figures = await<NodeFigures>(s, [&](auto done) {
    context.cluster.service.collect_status(
        [done = std::move(done)](const node::NodeStatus& status) mutable {
          NodeFigures its{.memory_max = status.memory_bytes};
          for (const node::LoopStatus& part : status.parts) {
            const auto& [keys, operations, log, events, ephemeral] = part.counters.memory;
            its.memory +=
                keys + operations + log + events + ephemeral + part.counters.store.cache_bytes;
            its.store_bytes += part.counters.store_bytes;
            its.expired_keys += part.counters.expired_keys;
          }
          for (const node::Meter::Operation& each : status.operations)
            if (each.protocol == "redis") its.commands.push_back(each);
          done(std::move(its));
        });
  });
  figures.memory += context.cluster.service.budget()->used();
  if (const auto& measure = context.cluster.service.frontend_options().measure_process)
    figures.process = measure();
  for (const node::Meter::Operation& each : figures.commands)
    figures.command_count += all_endings(each).count();
  const NodeFigures& before = context.figures;
  figures.measured = context.cluster.host.clock->now();
  const int64_t passed_ms = (figures.measured - std::max(before.measured, context.began)).millis();
  figures.commands_per_second =
      (figures.command_count - std::min(before.command_count, figures.command_count)) * 1000 /
      static_cast<uint64_t>(std::max<int64_t>(passed_ms, 1));
  context.port->memory_peak = std::max(context.port->memory_peak.load(), figures.memory);
  context.figures_until = figures.measured + kInfoAgeMax;
  context.figures = std::move(figures);
}

uint64_t sum_of_loops(const PortState& port, LoopCounter PortCounters::* counter) {
  uint64_t sum = 0;
  for (const PortCounters& each : port.counters) sum += (each.*counter).get();
  return sum;
}

void add_memory(InfoText& out, const ServerContext& context, int database) {
  const NodeFigures& figures = context.figures;
  const node::Quota quota =
      quota_of_database(*context.cluster.service.view().quotas().get(), database);
  const uint64_t used = quota.bytes_max > 0 ? quota.used_bytes : figures.memory;
  const uint64_t resident = figures.process.resident_bytes;
  out.section("Memory");
  out.bytes("used_memory", used);
  out.bytes("used_memory_rss", resident);
  out.bytes("used_memory_peak", std::max(used, context.port->memory_peak.load()));
  out.line("mem_fragmentation_ratio",
           InfoText::decimal(static_cast<double>(resident) /
                             static_cast<double>(std::max<uint64_t>(figures.memory, 1))));
  out.bytes("maxmemory", quota.bytes_max > 0 ? quota.bytes_max : figures.memory_max);
  out.line("maxmemory_policy", node::policy_name(quota.policy));
  out.line("number_of_cached_scripts", context.port->scripts.size());
  out.section("Persistence");
  out.line("loading", context.cluster.service.view().is_open() ? 0 : 1);
  out.line("rdb_changes_since_last_save", 0);
  out.line("rdb_bgsave_in_progress", 0);
  out.line("aof_enabled", 1);
  out.line("aof_rewrite_in_progress", 0);
  out.line("aof_current_size", figures.store_bytes);
}

void add_statistics(InfoText& out, const ServerContext& context) {
  const NodeFigures& figures = context.figures;
  uint64_t errors = figures.command_count;
  for (const node::Meter::Operation& each : figures.commands) errors -= each.endings[0].count();
  out.section("Stats");
  out.line("total_connections_received", context.port->last_client);
  out.line("total_commands_processed", figures.command_count);
  out.line("instantaneous_ops_per_sec", figures.commands_per_second);
  out.line("total_net_input_bytes", sum_of_loops(*context.port, &PortCounters::received_bytes));
  out.line("total_net_output_bytes", sum_of_loops(*context.port, &PortCounters::sent_bytes));
  out.line("total_error_replies", errors);
  out.line("rejected_connections", context.port->refused_clients);
  out.line("expired_keys", figures.expired_keys);
  out.line("evicted_keys", context.cluster.service.view().quotas().get()->evicted_keys());
  out.line("keyspace_hits", sum_of_loops(*context.port, &PortCounters::hits));
  out.line("keyspace_misses", sum_of_loops(*context.port, &PortCounters::misses));
}

void add_work(InfoText& out, const NodeFigures& figures) {
  out.section("CPU");
  out.line("used_cpu_sys", InfoText::decimal(figures.process.system_seconds));
  out.line("used_cpu_user",
           InfoText::decimal(figures.process.cpu_seconds - figures.process.system_seconds));
  out.section("Commandstats", /*is_default=*/false);
  for (const node::Meter::Operation& each : figures.commands) {
    const node::Latencies all = all_endings(each);
    if (all.count() == 0 || each.name == "refused") continue;
    const uint64_t micros = all.nanos / 1000;
    out.line("cmdstat_" + each.name, "calls=" + std::to_string(all.count()) +
                                         ",usec=" + std::to_string(micros) +
                                         ",usec_per_call=" + std::to_string(micros / all.count()) +
                                         ".00,rejected_calls=0,failed_calls=" +
                                         std::to_string(all.count() - each.endings[0].count()));
  }
  out.section("Cluster");
  out.line("cluster_enabled", 0);
}

void add_keyspace(InfoText& out, const std::vector<DatabaseCounts>& counts) {
  for (size_t i = 0; i < counts.size(); ++i) {
    const auto& [keys, expiring, ttl_sum_ms] = counts[i];
    if (keys <= 0) continue;
    // The partitions count the expiring keys a moment after the snapshot.
    const int64_t expires = std::clamp<int64_t>(expiring, 0, keys);
    const double average_ms = expires > 0 ? ttl_sum_ms / static_cast<double>(expiring) : 0;
    out.line("db" + std::to_string(i),
             "keys=" + std::to_string(keys) + ",expires=" + std::to_string(expires) +
                 ",avg_ttl=" + std::to_string(static_cast<int64_t>(std::max(average_ms, 0.0))));
  }
}

// A plain INFO does not wait for a cluster that is down.
void refresh_counts(ServerContext& context) {
  const Time now = context.cluster.host.clock->now();
  if (now < context.counts_until) return;
  context.counts_until = Time::max();
  context.cluster.spawn("redis counts", [&context](Suspend s) {
    Scope scope{.s = s, .context = context};
    if (auto counts = count_databases(scope, {})) context.counts = *std::move(counts);
    context.counts_until = context.cluster.host.clock->now() + kInfoAgeMax;
    context.counted_keys.all();
  });
}

// Redis shows the classes in this order.
std::optional<std::string> events_setting(std::string_view flags) {
  constexpr std::string_view kOfAll = "g$lshzxetd";
  if (flags.find_first_not_of("Ag$lshzxetdnocKEm") != std::string_view::npos) return std::nullopt;
  const bool has_all =
      flags.contains('A') || std::ranges::all_of(kOfAll, [&](char c) { return flags.contains(c); });
  std::string setting = has_all ? "A" : "";
  for (const char flag : std::string(has_all ? "" : kOfAll) + "nocKEm")
    if (flags.contains(flag)) setting += flag;
  return setting;
}

Result<Reply> config_set(Args args, Scope& scope) {
  MaxmemoryChange maxmemory;
  std::optional<std::string> setting;
  for (size_t i = 2; i < args.size(); i += 2) {
    if (MaxmemoryChange::is_setting(args[i])) {
      if (auto refusal = maxmemory.add(args[i], args[i + 1])) return *std::move(refusal);
      continue;
    }
    if (!is_keyword(args[i], "notify-keyspace-events"))
      return Reply::error("ERR Unknown option or number of arguments for CONFIG SET - '" +
                          printable(args[i]) + "'");
    setting = events_setting(args[i + 1]);
    if (!setting)
      return Reply::error(
          "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Invalid "
          "event class character. Use 'Ag$lshzxeKEtmdn'.");
    if (setting->find_first_of("nocm") != std::string::npos)
      return Reply::error(
          "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Kahuna "
          "sends the classes of 'A', and none of 'n', 'm', 'o' and 'c'");
  }
  RETURN_IF_ERROR(maxmemory.apply(scope));
  if (setting) RETURN_IF_ERROR(scope.context.event_setting.write(scope.s, *setting));
  return Reply::ok();
}

Result<Reply> config_get(Args args, Scope& scope) {
  ServerContext& context = scope.context;
  const auto is_wanted = [&](std::string_view name) {
    return std::ranges::any_of(args.subspan(2),
                               [&](auto pattern) { return fits(lower_case(pattern), name); });
  };
  std::vector<std::pair<std::string_view, std::string>> settings{
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"databases", std::to_string(partition::kDatabases)},
      {"maxclients", std::to_string(context.limits.connections_max)},
      {"replica-read-only", "yes"},
      {"save", ""},
      {"timeout", "0"}};
  const bool shows_quota = is_wanted("maxmemory") || is_wanted("maxmemory-policy");
  const bool shows_events = is_wanted("notify-keyspace-events");
  if ((shows_quota || shows_events) && !context.cluster.service.view().is_open())
    return still_starting();
  if (shows_quota) {
    ASSIGN_OR_RETURN(const node::Quota quota, read_maxmemory(scope));
    settings.emplace_back("maxmemory", std::to_string(quota.bytes_max));
    settings.emplace_back("maxmemory-policy", node::policy_name(quota.policy));
  }
  if (shows_events) {
    RETURN_IF_ERROR(context.event_setting.read(scope.s));
    settings.emplace_back("notify-keyspace-events", context.event_setting.text());
  }
  Reply found{.kind = Reply::Kind::kMap};
  for (const auto& [name, value] : settings)
    if (is_wanted(name))
      found.items.insert(found.items.end(), {Reply::bulk(std::string(name)), Reply::bulk(value)});
  return found;
}

}  // namespace

void add_server(InfoText& out, const ServerContext& context, std::string_view mode) {
  const Clock& clock = context.cluster.service.view().agreed_clock();
  const auto up = static_cast<uint64_t>((clock.now() - context.began).millis() / 1000);
  out.section("Server");
  out.line("redis_version", kRedisVersion);
  out.line("redis_mode", mode);
  out.line("server_name", "kahuna");
  out.line("os", "Linux");
  out.line("arch_bits", 64);
  out.line("run_id", run_id_of(context.cluster.service.view().self()));
  out.line("tcp_port", context.port->number);
  out.line("server_time_usec", clock.wall().nanos() / 1000);
  out.line("uptime_in_seconds", up);
  out.line("uptime_in_days", up / (uint64_t{24} * 60 * 60));
  out.section("Clients");
  out.line("connected_clients", context.port->clients);
  out.line("maxclients", context.limits.connections_max);
  out.line("blocked_clients", context.port->blocked);
}

void needs_to_inform(Args args, const NeedRight& need) {
  if (InfoText(args.subspan(1)).names("keyspace")) need(access::Right::kRead, "", true);
}

void needs_to_configure(Args args, const NeedRight& need) {
  if (!is_keyword(args[1], "set")) return;
  const bool sets_quota = std::ranges::any_of(args, MaxmemoryChange::is_setting);
  need(sets_quota ? access::Right::kAdmin : access::Right::kWrite, "", true);
}

Result<Reply> info(Args args, Scope& scope) {
  ServerContext& context = scope.context;
  const Clock& clock = *context.cluster.host.clock;
  const bool is_open = context.cluster.service.view().is_open();
  InfoText out(args.subspan(1));
  if (!is_open && out.names("keyspace")) return still_starting();
  if (is_open &&
      (out.shows("memory") || out.shows("stats") || out.shows("cpu") ||
       out.shows("commandstats", false)) &&
      (args.size() > 1 || clock.now() >= context.figures_until))
    measure_node(scope.s, context);
  add_server(out, context, "standalone");
  add_memory(out, context, scope.database);
  add_statistics(out, context);
  add_replication(out, scope);
  add_work(out, context.figures);
  out.section("Keyspace");
  if (!is_open || !out.shows("keyspace") ||
      (scope.grants && access::right_on(*scope.grants, "") < access::Right::kRead))
    return out.take();
  if (scope.txn) {
    ASSIGN_OR_RETURN(const auto counts, count_databases(scope, all_databases()));
    add_keyspace(out, counts);
    return out.take();
  }
  if (out.names("keyspace")) {
    ASSIGN_OR_RETURN(context.counts, count_databases(scope, {}));
  } else {
    constexpr Duration kCountsWait = Duration::millis(200);
    if (args.size() > 1 && context.counts_until != Time::max()) context.counts_until = Time();
    refresh_counts(context);
    if (context.counts_until == Time::max())
      context.counted_keys.wait(scope.s, clock.now() + kCountsWait);
  }
  add_keyspace(out, context.counts);
  return out.take();
}

Result<Reply> config(Args args, Scope& scope) {
  if (is_keyword(args[1], "get") && args.size() >= 3) return config_get(args, scope);
  if (is_keyword(args[1], "set") && args.size() >= 4 && args.size() % 2 == 0)
    return config_set(args, scope);
  return other_subcommand(
      args, {"GET pattern [pattern ...]", "SET maxmemory bytes", "SET maxmemory-policy policy",
             "SET notify-keyspace-events classes"});
}

// A write is on a majority before its reply. Redis has no replicas here.
Reply wait(Args args, Client&) {
  return read_integer(args[1]) && read_integer(args[2]) ? Reply::integer(0) : not_an_integer();
}

// LATENCY and MODULE have nothing to show.
Reply latency(Args args, Client&) {
  if (is_keyword(args[1], "latest")) return Reply::list({});
  if (is_keyword(args[1], "histogram")) return {.kind = Reply::Kind::kMap};
  return other_subcommand(args, {"HISTOGRAM", "LATEST"});
}

Reply module(Args args, Client&) {
  return is_keyword(args[1], "list") ? Reply::list({}) : other_subcommand(args, {"LIST"});
}

}  // namespace kahuna::gateway::redis
