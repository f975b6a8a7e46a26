#include "kahuna/cli/server/server_settings.h"

#include <algorithm>
#include <charconv>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/server/advertise.h"
#include "runtime/address.h"

namespace kahuna::cli {
namespace {

Result<> read_join(const RawServer& raw, ServerOptions& options) {
  options.joins = !raw.join.empty();
  if (options.joins && !raw.founders.empty())
    return fail(ErrorCode::kInvalid,
                "--join and --founders exclude each other: a node founds a cluster or joins one. "
                "With --join founders, a node that --founders does not list joins them");
  ASSIGN_OR_RETURN(options.join, read_addresses("--join", raw.join == "wait" ? "" : raw.join));
  return {};
}

// So that all pods of a StatefulSet can have the same settings.
Result<> join_unless_founder(ServerOptions& options) {
  if (options.founders.empty())
    return fail(ErrorCode::kInvalid, "--join founders needs --founders");
  for (const auto& [name, address] : options.founders)
    if (name == options.name) return {};
  for (auto& [name, address] : std::exchange(options.founders, {}))
    options.join.push_back(std::move(address));
  options.joins = true;
  return {};
}

Result<> read_sentinel(const RawServer& raw, ServerOptions& options) {
  if (!raw.redis_sentinel.empty()) {
    if (!options.redis) return fail(ErrorCode::kInvalid, "--redis-sentinel needs --redis");
    ASSIGN_OR_RETURN(options.redis_sentinel,
                     read_address("--redis-sentinel", raw.redis_sentinel, Port::kAny));
  }
  if (raw.redis_sentinel_advertise.empty()) return {};
  ASSIGN_OR_RETURN(options.redis_sentinel_advertise,
                   read_address("--redis-sentinel-advertise", raw.redis_sentinel_advertise));
  if (options.redis_sentinel && !is_wildcard(options.redis_sentinel_advertise->host)) return {};
  return fail(ErrorCode::kInvalid,
              "--redis-sentinel-advertise must name a host that clients can reach, and needs "
              "--redis-sentinel");
}

Result<> read_redis(const RawServer& raw, ServerOptions& options) {
  if (!raw.redis.empty()) {
    ASSIGN_OR_RETURN(options.redis, read_address("--redis", raw.redis, Port::kAny));
  }
  RETURN_IF_ERROR(check_name("--redis-master-name", options.redis_master_name));
  if (raw.redis_advertise.empty()) return {};
  ASSIGN_OR_RETURN(options.redis_advertise, read_address("--redis-advertise", raw.redis_advertise));
  if (options.redis && !is_wildcard(options.redis_advertise->host)) return {};
  return fail(ErrorCode::kInvalid,
              "--redis-advertise must name a host that clients can reach, and needs --redis");
}

Result<> read_etcd(const RawServer& raw, EtcdOptions& etcd) {
  if (!raw.etcd.empty()) {
    ASSIGN_OR_RETURN(etcd.listen, read_address("--etcd", raw.etcd, Port::kAny));
  }
  std::string_view url = raw.etcd_advertise;
  if (url.empty()) return {};
  if (!etcd.listen || !(url.starts_with("http://") || url.starts_with("https://")))
    return fail(ErrorCode::kInvalid,
                "--etcd-advertise is http://HOST:PORT or https://HOST:PORT, and needs --etcd");
  etcd.scheme = url.substr(0, url.find(':'));
  url.remove_prefix(url.find("//") + 2);
  if (url.ends_with('/')) url.remove_suffix(1);
  ASSIGN_OR_RETURN(etcd.advertise, read_address("--etcd-advertise", url));
  if (is_wildcard(etcd.advertise.host))
    return fail(ErrorCode::kInvalid, "--etcd-advertise must name a host that clients can reach");
  return {};
}

Result<> read_cluster_id(std::string_view text, uint64_t& id) {
  if (text.empty()) return {};
  const auto [end, error] = std::from_chars(text.begin(), text.end(), id);
  if (error == std::errc() && end == text.end() && id != 0) return {};
  return fail(ErrorCode::kInvalid, "--cluster-id has '" + std::string(text) +
                                       "'; write the number that 'kahuna doctor cluster' prints");
}

Result<> read_members(const RawServer& raw, ServerOptions& options) {
  ASSIGN_OR_RETURN(options.founders, read_founders(raw.founders));
  // A list of unset variables, such as "$A,$B", must not found a cluster of one.
  if ((!raw.founders.empty() && options.founders.empty()) ||
      (!raw.join.empty() && parts_of(raw.join).empty()))
    return fail(ErrorCode::kInvalid, "--founders or --join has commas only, and names no node");
  RETURN_IF_ERROR(raw.join == "founders" ? join_unless_founder(options) : read_join(raw, options));
  if (!options.join.empty() && std::all_of(options.join.begin(), options.join.end(),
                                           [&](const Address& a) { return a == options.listen; }))
    return fail(ErrorCode::kInvalid,
                "--join names this node's own --listen " + raw.listen +
                    " only; name nodes of the cluster, or write --join wait and run 'kahuna "
                    "members add " +
                    raw.listen + "' at a member");
  if (options.founders.empty() && !options.joins)
    options.founders.emplace_back(options.name, options.listen);
  const bool listed =
      std::any_of(options.founders.begin(), options.founders.end(),
                  [&](const auto& founder) { return founder.first == options.name; });
  if (!listed && !options.joins) {
    return fail(ErrorCode::kInvalid, "--founders does not list this node's own name '" +
                                         options.name + "'; add " + options.name + "=" +
                                         raw.listen);
  }
  return {};
}

}  // namespace

Result<> check_server(const RawServer& raw, ServerOptions& options) {
  RETURN_IF_ERROR(check_name("--name", options.name));
  ASSIGN_OR_RETURN(options.listen, read_address("--listen", raw.listen, Port::kAny));
  if (!raw.advertise.empty()) {
    ASSIGN_OR_RETURN(options.advertise, read_address("--advertise", raw.advertise));
  }
  if (!raw.http.empty()) {
    ASSIGN_OR_RETURN(options.http, read_address("--http", raw.http, Port::kAny));
  }
  RETURN_IF_ERROR(read_redis(raw, options));
  RETURN_IF_ERROR(read_sentinel(raw, options));
  RETURN_IF_ERROR(read_etcd(raw, options.etcd));
  if (options.data.empty()) {
    return fail(
        ErrorCode::kInvalid,
        "--data is missing: the directory that this node owns, for example --data /var/lib/kahuna");
  }
  if (!options.backup_dir.empty() && (raw.http.empty() || options.backup_dir == "-"))
    return fail(ErrorCode::kInvalid, "--backup-dir names a directory, and needs --http");
  RETURN_IF_ERROR(read_members(raw, options));
  RETURN_IF_ERROR(read_cluster_id(raw.cluster_id, options.cluster_id));
  RETURN_IF_ERROR(check_addresses(options));
  ASSIGN_OR_RETURN(options.security,
                   check_server_security(options.security, options.founders.size() == 1));
  if (!options.zone.empty()) RETURN_IF_ERROR(check_name("--zone", options.zone));
  options.placement.balances = raw.balance == "on";
  options.placement.merge_bytes = options.placement.merge_after > Duration() ? 256 << 10 : 0;
  if (options.election_timeout_min < options.heartbeat_interval * 2 ||
      options.election_timeout_max <= options.election_timeout_min)
    return fail(ErrorCode::kInvalid,
                "timeouts must satisfy 2 x heartbeat <= election min < election max");
  return {};
}

}  // namespace kahuna::cli
