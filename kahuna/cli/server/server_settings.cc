#include "kahuna/cli/server/server_settings.h"

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/server/advertise.h"
#include "kahuna/cli/server/memory.h"
#include "kahuna/keyspace/messages.h"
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

Result<> check_placement(const RawServer& raw, ServerOptions& options) {
  if (raw.replicas > 9)
    return fail(ErrorCode::kInvalid, "--replicas must be 1..9, or 0 for a replica on every node");
  if (!raw.zone.empty()) RETURN_IF_ERROR(check_name("--zone", raw.zone));
  RETURN_IF_ERROR(one_of("--balance", raw.balance, {"on", "off"}));
  if (raw.split_mib > 1'048'576) return fail(ErrorCode::kInvalid, "--split-mib must be 0..1048576");
  if (raw.split_requests_per_second > 100'000'000)
    return fail(ErrorCode::kInvalid, "--split-requests-per-second must be 0..100000000");
  if (raw.merge_after_s > 604'800)
    return fail(ErrorCode::kInvalid, "--merge-after-s must be 0..604800");
  options.replicas = raw.replicas;
  options.zone = raw.zone;
  options.placement = {.balances = raw.balance == "on",
                       .little_bytes = uint64_t{32} << 20,
                       .split_bytes = raw.split_mib << 20,
                       .split_requests_per_second = raw.split_requests_per_second,
                       .merge_bytes = raw.merge_after_s > 0 ? uint64_t{256} << 10 : 0,
                       .merge_after = Duration::seconds(static_cast<int64_t>(raw.merge_after_s))};
  return {};
}

Result<EtcdOptions> check_etcd(const RawServer& raw) {
  if (raw.etcd_history > uint64_t(keyspace::kSecondsMax))
    return fail(ErrorCode::kInvalid, "--etcd-history must be 0..9000000000");
  if (raw.etcd_progress_ms < 10 || raw.etcd_progress_ms > 86'400'000)
    return fail(ErrorCode::kInvalid, "--etcd-progress-ms must be 10..86400000");
  if (raw.etcd_port_offset >= UINT16_MAX)
    return fail(ErrorCode::kInvalid, "--etcd-port-offset must be 0..65534");
  EtcdOptions etcd{.port_offset = uint16_t(raw.etcd_port_offset),
                   .history_seconds = int64_t(raw.etcd_history),
                   .progress_interval = Duration::millis(int64_t(raw.etcd_progress_ms))};
  if (!raw.etcd.empty()) {
    ASSIGN_OR_RETURN(etcd.listen, read_address("--etcd", raw.etcd, Port::kAny));
  }
  std::string_view url = raw.etcd_advertise;
  if (url.empty()) return etcd;
  if (!etcd.listen || !(url.starts_with("http://") || url.starts_with("https://")))
    return fail(ErrorCode::kInvalid,
                "--etcd-advertise is http://HOST:PORT or https://HOST:PORT, and needs --etcd");
  etcd.scheme = url.substr(0, url.find(':'));
  url.remove_prefix(url.find("//") + 2);
  if (url.ends_with('/')) url.remove_suffix(1);
  ASSIGN_OR_RETURN(etcd.advertise, read_address("--etcd-advertise", url));
  if (is_wildcard(etcd.advertise.host))
    return fail(ErrorCode::kInvalid, "--etcd-advertise must name a host that clients can reach");
  return etcd;
}

}  // namespace

Result<ServerOptions> check_server(const RawServer& raw) {
  ServerOptions options;
  RETURN_IF_ERROR(check_name("--name", raw.name));
  options.name = raw.name;
  ASSIGN_OR_RETURN(options.listen, read_address("--listen", raw.listen, Port::kAny));
  if (!raw.advertise.empty()) {
    ASSIGN_OR_RETURN(options.advertise, read_address("--advertise", raw.advertise));
  }
  if (!raw.http.empty()) {
    ASSIGN_OR_RETURN(options.http, read_address("--http", raw.http, Port::kAny));
  }
  if (!raw.redis.empty()) {
    ASSIGN_OR_RETURN(options.redis, read_address("--redis", raw.redis, Port::kAny));
  }
  ASSIGN_OR_RETURN(options.etcd, check_etcd(raw));
  if (raw.data.empty()) {
    return fail(
        ErrorCode::kInvalid,
        "--data is missing: the directory that this node owns, for example --data /var/lib/kahuna");
  }
  options.data = raw.data;
  if (!raw.backup_dir.empty() && (raw.http.empty() || raw.backup_dir == "-"))
    return fail(ErrorCode::kInvalid, "--backup-dir names a directory, and needs --http");
  options.backup_dir = raw.backup_dir;
  options.backup_key_file = raw.backup_key_file;
  for (const std::string& part : parts_of(raw.founders)) {
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return fail(ErrorCode::kInvalid,
                  "--founders has '" + part +
                      "'; write NAME=HOST:PORT,NAME=HOST:PORT,… the same on every node");
    }
    const std::string name(console::trimmed(std::string_view(part).substr(0, equals)));
    RETURN_IF_ERROR(check_name("--founders", name));
    ASSIGN_OR_RETURN(Address address, read_address("--founders", part.substr(equals + 1)));
    for (const auto& [other_name, other] : options.founders) {
      if (other_name == name || other == address) {
        return fail(ErrorCode::kInvalid, "--founders names '" + part + "' twice");
      }
    }
    options.founders.emplace_back(name, std::move(address));
  }
  // A list of unset variables, such as "$A,$B", must not found a cluster of one.
  if ((!raw.founders.empty() && options.founders.empty()) ||
      (!raw.join.empty() && parts_of(raw.join).empty()))
    return fail(ErrorCode::kInvalid, "--founders or --join has commas only, and names no node");
  RETURN_IF_ERROR(raw.join == "founders" ? join_unless_founder(options) : read_join(raw, options));
  if (!options.join.empty() && std::all_of(options.join.begin(), options.join.end(),
                                           [&](const Address& a) { return a == options.listen; }))
    return fail(ErrorCode::kInvalid,
                "--join names this node's own --listen " + raw.listen +
                    " only; name nodes of the cluster, or write --join wait and have 'kahuna "
                    "members add " +
                    raw.listen + "' sent to it");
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
  RETURN_IF_ERROR(check_addresses(options));
  ASSIGN_OR_RETURN(options.security,
                   check_server_security(raw.security, options.founders.size() == 1));
  if (raw.partitions < 1 || raw.partitions > 16'384) {
    return fail(ErrorCode::kInvalid, "--partitions must be 1..16384");
  }
  options.partitions = raw.partitions;
  RETURN_IF_ERROR(check_placement(raw, options));
  if (raw.loops > kLoopsMax) {
    return fail(ErrorCode::kInvalid, "--loops must be 1..64, or 0 for one on each core");
  }
  options.loops = raw.loops;
  RETURN_IF_ERROR(one_of("--engine", raw.engine, {"rocks", "memory"}));
  RETURN_IF_ERROR(one_of("--io", raw.io, {"uring", "epoll"}));
  RETURN_IF_ERROR(one_of("--reads", raw.reads, {"quorum", "lease"}));
  RETURN_IF_ERROR(one_of("--log-level", raw.log_level, {"error", "warn", "info"}));
  options.engine = raw.engine;
  options.io = raw.io;
  options.log_level = raw.log_level;
  options.reads = raw.reads;
  if (raw.clock_drift_ppm_max < 1 || raw.clock_drift_ppm_max > 200'000) {
    return fail(ErrorCode::kInvalid, "--clock-drift-ppm-max must be 1..200000");
  }
  options.clock_drift_ppm_max = static_cast<uint32_t>(raw.clock_drift_ppm_max);
  if (raw.memory_mib != 0 && (raw.memory_mib < kMemoryMibMin || raw.memory_mib > kMemoryMibMax)) {
    return fail(ErrorCode::kInvalid,
                "--memory-mib must be 256..16777216, or 0 for half of the machine's memory");
  }
  if ((raw.request_memory_mib != 0 && raw.request_memory_mib < 32) ||
      raw.request_memory_mib > 1'048'576) {
    return fail(ErrorCode::kInvalid,
                "--request-memory-mib must be 32..1048576, or 0 for its share of --memory-mib");
  }
  if (raw.http_patience_ms < 1 || raw.http_patience_ms > 3'600'000) {
    return fail(ErrorCode::kInvalid, "--http-patience-ms must be 1..3600000");
  }
  if (raw.request_timeout_ms < 1 || raw.request_timeout_ms > 300'000) {
    return fail(ErrorCode::kInvalid, "--request-timeout-ms must be 1..300000");
  }
  if (raw.slow_request_ms > 300'000) {
    return fail(ErrorCode::kInvalid, "--slow-request-ms must be 0..300000");
  }
  if (raw.heartbeat_ms < 1 || raw.election_timeout_ms_min / 2 < raw.heartbeat_ms ||
      raw.election_timeout_ms_max <= raw.election_timeout_ms_min ||
      raw.election_timeout_ms_max > 600'000) {
    return fail(
        ErrorCode::kInvalid,
        "timeouts must satisfy 1 <= heartbeat, 2 x heartbeat <= election min < election max "
        "<= 600000 ms");
  }
  if (raw.flush_mib < 1 || raw.flush_mib > 65'536) {
    return fail(ErrorCode::kInvalid, "--flush-mib must be 1..65536");
  }
  if (raw.disk_reserve_mib > 65'536) {
    return fail(ErrorCode::kInvalid, "--disk-reserve-mib must be 0..65536");
  }
  if (raw.log_keep_mib > 65'536) {
    return fail(ErrorCode::kInvalid, "--log-keep-mib must be 0..65536");
  }
  if (raw.snapshot_mib_per_second < 1 || raw.snapshot_mib_per_second > 65'536) {
    return fail(ErrorCode::kInvalid, "--snapshot-mib-per-second must be 1..65536");
  }
  if (raw.scrub_mib_per_second < 1 || raw.scrub_mib_per_second > 65'536) {
    return fail(ErrorCode::kInvalid, "--scrub-mib-per-second must be 1..65536");
  }
  if (raw.scrub_interval_s > 31'536'000) {
    return fail(ErrorCode::kInvalid, "--scrub-interval-s must be 0..31536000");
  }
  if (raw.retention_s < 10 || raw.retention_s > 31'536'000) {
    return fail(ErrorCode::kInvalid, "--retention-s must be 10..31536000");
  }
  if (raw.revisions < 1 || raw.revisions > 1'000'000) {
    return fail(ErrorCode::kInvalid, "--revisions must be 1..1000000");
  }
  const auto millis = [](uint64_t n) { return Duration::millis(static_cast<int64_t>(n)); };
  options.memory_bytes = raw.memory_mib << 20;
  options.request_memory_bytes = raw.request_memory_mib << 20;
  options.http_patience = millis(raw.http_patience_ms);
  options.request_timeout = millis(raw.request_timeout_ms);
  options.slow_request = millis(raw.slow_request_ms);
  options.election_timeout_min = millis(raw.election_timeout_ms_min);
  options.election_timeout_max = millis(raw.election_timeout_ms_max);
  options.heartbeat_interval = millis(raw.heartbeat_ms);
  options.flush_bytes = raw.flush_mib << 20;
  options.disk_reserve_bytes = raw.disk_reserve_mib << 20;
  options.log_keep_bytes = raw.log_keep_mib << 20;
  options.snapshot_bytes_per_second = raw.snapshot_mib_per_second << 20;
  options.scrub_bytes_per_second = raw.scrub_mib_per_second << 20;
  options.holds_level = raw.hold_level;
  options.scrub_interval = Duration::seconds(static_cast<int64_t>(raw.scrub_interval_s));
  options.retention = Duration::seconds(static_cast<int64_t>(raw.retention_s));
  options.revisions = static_cast<uint32_t>(raw.revisions);
  return options;
}

}  // namespace kahuna::cli
