#include "kahuna/cli/server/server_verb.h"

#include "kahuna/cli/server/memory.h"
#include "kahuna/keyspace/messages.h"

namespace kahuna::cli {

template <std::integral T>
Parameter& ServerVerb::number(Syntax& syntax, std::string_view name, T& target,
                              Parameter::Range range, std::string_view help) {
  const int shift = name.contains("-mib") ? 20 : 0;
  numbers_.push_back({static_cast<uint64_t>(target) >> shift,
                      [&target, shift](uint64_t n) { target = static_cast<T>(n << shift); }});
  Parameter& option = syntax.option(name, numbers_.back().count, help);
  option.range = range;
  return option;
}

void ServerVerb::number(Syntax& syntax, std::string_view name, Duration& target,
                        Parameter::Range range, std::string_view help) {
  const Takes takes = name.ends_with("-s") ? Takes::kSeconds : Takes::kMillis;
  const int64_t unit_ms = takes == Takes::kSeconds ? 1000 : 1;
  numbers_.push_back({static_cast<uint64_t>(target.millis() / unit_ms),
                      [&target, unit_ms](int64_t n) { target = Duration::millis(n * unit_ms); }});
  syntax.option(name, numbers_.back().count, help, takes).range = range;
}

void ServerVerb::declare(Syntax& syntax) {
  syntax.verb("server", "run one node of a cluster", Scope::kMachine);
  syntax.option(
      "--config", config_,
      "TOML file with these settings ('-' becomes '_'); flags and environment override it",
      Takes::kPath);
  syntax.option("--name", options_.name, "this node's name, unique in the cluster");
  syntax.option("--data", options_.data, "directory that this node owns; created when missing",
                Takes::kPath);
  declare_listeners(syntax);
  declare_cluster(syntax);
  declare_timing(syntax);
  declare_storage(syntax);
  declare_security(syntax);
  number(syntax, "--memory-mib", options_.memory_bytes,
         {kMemoryMibMin, kMemoryMibMax, "half of the machine's memory"},
         "MiB of memory for this node; 0: half of the machine's or the container's, and more than "
         "half "
         "below 512");
  number(syntax, "--request-memory-mib", options_.request_memory_bytes,
         {32, 1'048'576, "its share of --memory-mib"},
         "MiB for the requests, replies and open transactions of all clients; 0: their share of "
         "--memory-mib");
  number(syntax, "--loops", options_.loops, {1, kLoopsMax, "one for every two cores"},
         "event loops, 1..64; 0: one for every two cores, and at most one for each GiB of "
         "--memory-mib and of the volume; may change at a restart");
  syntax.choice("--io", options_.io, {"uring", "epoll"}, "the I/O backend");
  syntax.choice("--log-level", options_.log_level, {"error", "warn", "info"},
                "for the log on stderr");
  syntax.option("--check", options_.checks_only, "check these settings, and start no node");
  for (Parameter& each : syntax.parameters) each.has_variable = true;
}

void ServerVerb::declare_listeners(Syntax& syntax) {
  syntax.option("--listen", raw_.listen, "HOST:PORT for clients and other nodes");
  syntax.option("--advertise", raw_.advertise,
                "HOST:PORT by which clients and other nodes reach this one (none: its own in "
                "--founders, or --listen); may change at a restart");
  syntax.option("--http", raw_.http, "HOST:PORT for HTTP clients (none: no such port)",
                Takes::kTextOrNone);
  syntax.option("--redis", raw_.redis, "HOST:PORT for Redis clients (none: no such port)",
                Takes::kTextOrNone);
  syntax.option("--redis-advertise", raw_.redis_advertise,
                "HOST:PORT that Sentinel replies name for this node (none: that of --redis)");
  syntax.option("--redis-sentinel", raw_.redis_sentinel,
                "HOST:PORT that is only a Sentinel, for StackExchange.Redis and Lettuce (none: no "
                "such port)",
                Takes::kTextOrNone);
  syntax.option("--redis-sentinel-advertise", raw_.redis_sentinel_advertise,
                "HOST:PORT that Sentinel replies name for that port (none: its own)");
  syntax.option("--redis-master-name", options_.redis_master_name,
                "the master name that Sentinel clients ask for");
  number(syntax, "--redis-leader-timeout-ms", options_.redis_leader_timeout, {1'000, 60'000},
         "milliseconds that a Redis command waits for a leader or for memory; a wait behind "
         "other clients does not count");
  syntax.option("--etcd", raw_.etcd, "HOST:PORT for etcd's clients (none: no such port)",
                Takes::kTextOrNone);
  syntax.option("--etcd-advertise", raw_.etcd_advertise,
                "URL by which etcd's clients reach this node (none: that of --etcd)");
  number(syntax, "--etcd-history", options_.etcd.history_seconds, {0, keyspace::kSecondsMax},
         "seconds of history that the keyspace 'default' keeps; 0: all, until a client compacts it")
      .type = Takes::kSeconds;
  number(syntax, "--etcd-progress-ms", options_.etcd.progress_interval, {10, 86'400'000},
         "milliseconds between progress notifications to an idle watch");
  number(syntax, "--etcd-port-offset", options_.etcd.port_offset, {0, 65'534},
         "number that is added to the ports of keyspaces, for several nodes on one host");
  syntax.option("--etcd-large-txns", options_.etcd.takes_large_txns,
                "an etcd transaction may have 100,000 operations and 80 MiB");
}

void ServerVerb::declare_cluster(Syntax& syntax) {
  syntax.option("--founders", raw_.founders,
                "NAME=HOST:PORT,… of the initial members, the same on each (none: this node "
                "alone); later starts use it only to find them");
  syntax.option("--join", raw_.join,
                "HOST:PORT,… of a cluster to join, if --data is empty; or 'wait', until 'kahuna "
                "members add' names this node; or 'founders', unless --founders lists it");
  syntax.option("--cluster-id", raw_.cluster_id,
                "id of an existing cluster, from 'kahuna doctor'; the node then founds no cluster, "
                "and serves no other");
  number(syntax, "--partitions", options_.partitions, {1, 16'384},
         "user partitions of a new cluster, 1..16384");
  number(syntax, "--replicas", options_.replicas, {1, 9, "a replica on every node"},
         "replicas of each partition of a new cluster, 1..9; 0: one on every node");
  syntax.option("--zone", options_.zone,
                "this node's rack or site; the replicas of a partition spread over zones",
                Takes::kTextOrNone);
  syntax.choice("--balance", raw_.balance, {"on", "off"},
                "replicas move to even out the nodes, and leaders gather or spread");
  number(syntax, "--split-mib", options_.placement.split_bytes, {0, 1'048'576},
         "MiB above which a partition is split; 0: never");
  number(syntax, "--split-requests-per-second", options_.placement.split_requests_per_second,
         {0, 100'000'000}, "load above which a partition is split; 0: never");
  number(syntax, "--merge-after-s", options_.placement.merge_after, {0, 604'800},
         "seconds after which a small idle partition is merged; 0: never");
  syntax.option("--hold-level", options_.holds_level,
                "allow a downgrade until 'kahuna level release'");
}

void ServerVerb::declare_timing(Syntax& syntax) {
  number(syntax, "--client-read-timeout-ms", options_.client_read_timeout, {1, 3'600'000},
         "milliseconds for the headers of a request over HTTP, and for each 4 KiB of its body or "
         "of a Redis command or native frame");
  syntax.alias("--http-patience-ms");
  number(syntax, "--request-timeout-ms", options_.request_timeout, {1, 300'000},
         "milliseconds for a leader transfer, and for a native request without a timeout; other "
         "protocols have their own timeouts");
  number(syntax, "--stop-delay-ms", options_.stop_delay, {0, 300'000},
         "milliseconds for which a stopping node reports itself unready and still serves, if a "
         "load balancer polls its readiness");
  number(syntax, "--slow-request-ms", options_.slow_request, {0, 300'000},
         "milliseconds above which a request is logged; 0: never");
  number(syntax, "--election-timeout-ms-min", options_.election_timeout_min, {1, 600'000},
         "shortest election timeout, in milliseconds");
  number(syntax, "--election-timeout-ms-max", options_.election_timeout_max, {1, 600'000},
         "longest election timeout, in milliseconds");
  number(syntax, "--heartbeat-ms", options_.heartbeat_interval, {1, 300'000},
         "milliseconds between a leader's heartbeats");
  syntax.choice(
      "--reads", options_.reads, {"quorum", "lease"},
      "how a leader confirms its leadership for a read. quorum contacts a "
      "majority each time. lease needs no message, but a failover waits for an election "
      "timeout. Avoid lease in a virtual machine that may be paused, migrated or restored: "
      "its clocks stop, so it may serve stale reads");
  number(syntax, "--clock-drift-ppm-max", options_.clock_drift_ppm_max, {1, 200'000},
         "largest drift of a node's monotonic clock, in parts per million; the same on all nodes; "
         "leases depend on it");
}

void ServerVerb::declare_storage(Syntax& syntax) {
  syntax.choice(
      "--engine", options_.engine, {"rocks", "memory"},
      "the storage engine; memory keeps all keys in memory, and its log and snapshots on disk");
  number(syntax, "--flush-mib", options_.flush_bytes, {1, 65'536},
         "MiB of writes after which the store is flushed; less with little memory or disk space");
  number(syntax, "--disk-reserve-mib", options_.disk_reserve_bytes, {0, 65'536},
         "MiB of the disk kept free for deletions, at most; 0: none");
  number(syntax, "--log-keep-mib", options_.log_keep_bytes, {0, 65'536},
         "MiB of each partition's log kept for lagging replicas; a replica further behind gets a "
         "snapshot");
  number(syntax, "--snapshot-mib-per-second", options_.snapshot_bytes_per_second, {1, 65'536},
         "MiB a second at which each event loop sends snapshots; up to 16 times as high when the "
         "log that "
         "is kept for their receivers gets full");
  number(syntax, "--scrub-mib-per-second", options_.scrub_bytes_per_second, {1, 65'536},
         "MiB a second at which a scrub reads the disk to find damage");
  number(syntax, "--scrub-interval-s", options_.scrub_interval, {0, 31'536'000},
         "seconds from the end of one scrub to the next; 0: only 'kahuna scrub' starts one");
  number(syntax, "--retention-s", options_.retention, {10, 31'536'000},
         "seconds for which keys can be read as they were (--as-of); the same on all nodes");
  number(syntax, "--revisions", options_.revisions, {1, 1'000'000},
         "revisions of each key that are kept beyond --retention-s, for 'kahuna history'");
  syntax.option("--backup-dir", options_.backup_dir,
                "directory for the backups that clients ask for over REST or gRPC", Takes::kPath);
  syntax.option("--backup-key-file", options_.backup_key_file,
                "file with the key that encrypts this node's backups", Takes::kPath);
}

void ServerVerb::declare_security(Syntax& syntax) {
  ServerSecurity& given = options_.security;
  const auto file = [&](const char* name, std::string& path, const char* help) {
    syntax.option(name, path, help, Takes::kPath);
  };
  file("--tls-cert", given.native.certificate,
       "this node's certificate (PEM), with OU=kahuna-node and its name as CN; turns TLS on for "
       "all ports");
  file("--tls-key", given.native.key, "private key of --tls-cert");
  file("--tls-ca", given.native.authorities,
       "certificates of the CAs that sign those of nodes and users");
  syntax.option("--tls-optional", given.is_tls_optional,
                "also take and make connections without TLS, until 'kahuna tls require'");
  syntax.option("--tls-shared-cert", given.is_cert_shared,
                "the CN of a node's certificate need not be its name, so nodes can share one");
  file("--http-tls-cert", given.http.certificate, "another certificate for the port of --http");
  file("--http-tls-key", given.http.key, "private key of --http-tls-cert");
  file("--redis-tls-cert", given.redis.certificate, "another certificate for the port of --redis");
  file("--redis-tls-key", given.redis.key, "private key of --redis-tls-cert");
  file("--etcd-tls-cert", given.etcd.certificate, "another certificate for the ports of --etcd");
  file("--etcd-tls-key", given.etcd.key, "private key of --etcd-tls-cert");
  syntax.option("--without-tls", given.without_tls,
                "any of http,redis,etcd: ports that stay without TLS", Takes::kTextOrNone);
  syntax.option("--client-cert-auth", given.client_cert_auth,
                "ports with TLS serve only clients whose certificate --tls-ca has signed");
  syntax.option("--cors", given.cors,
                "ORIGIN,… of other sites whose pages may use --http and --etcd, or '*' (none: no "
                "other site)");
  syntax.option("--host-whitelist", given.host_whitelist,
                "NAME,… that requests to --http and --etcd may have as Host, or '*' (none: local "
                "names on loopback, any name elsewhere)");
  file("--root-password-file", given.root_password_file,
       "file with the password of the user root; turns users on");
  file("--other-root-password-file", given.other_root_password_file,
       "file with a second password of root, while clients change over");
  file("--audit-log", given.audit_log, "file to which the audit log is appended (none: stderr)");
  syntax.option("--audit-prefix", given.audit_prefixes,
                "PREFIX,… whose reads and writes the audit log records (none: no such lines)");
  syntax.option("--insecure", given.is_insecure,
                "start although other machines can use a port without credentials");
}

Result<> ServerVerb::check() {
  for (const Number& each : numbers_) each.store(each.count);
  return check_server(raw_, options_);
}

}  // namespace kahuna::cli
