// The options of `kahuna server`, with their defaults.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/cli/arguments/security.h"
#include "kahuna/placement/policy.h"
#include "runtime/host.h"

namespace kahuna::cli {

struct EtcdOptions {
  std::optional<Address> listen;  // none: no listener for etcd's protocol
  std::string scheme;             // of `advertise`; empty: --etcd-advertise is not given
  Address advertise;
  uint16_t port_offset = 0;
  bool takes_large_txns = false;
  int64_t history_seconds = 3600;
  Duration progress_interval = Duration::seconds(600);
};

struct ServerOptions {
  std::string name = "n1";
  Address listen;
  std::optional<Address> advertise;  // where others reach it; none: see advertise.h
  std::optional<Address> http;       // none: no listener for HTTP
  std::optional<Address> redis;      // none: no listener for Redis' protocol
  std::optional<Address> redis_advertise;
  std::optional<Address> redis_sentinel,
      redis_sentinel_advertise;  // a port that is only a Sentinel
  std::string redis_master_name = "mymaster";
  Duration redis_leader_timeout = Duration::millis(2'500);
  std::string data;
  std::vector<std::pair<std::string, Address>> founders;
  bool joins = false;         // a cluster that exists; then there are no founders
  std::vector<Address> join;  // its nodes; none: this node waits to be added
  uint64_t cluster_id = 0;    // 0: any
  size_t partitions = 16;
  size_t replicas = 3;  // 0: one on every node
  std::string zone;
  std::string backup_dir;  // empty: no backups over HTTP
  std::string backup_key_file;
  placement::Policy placement{.gathers = true,
                              .little_bytes = uint64_t{32} << 20,
                              .split_bytes = uint64_t{512} << 20,
                              .split_requests_per_second = 20'000};
  size_t loops = 0;              // event loops, each with a thread; 0: cores.h decides
  std::string engine = "rocks";  // rocks | memory
  std::string io = "uring";      // uring | epoll
  std::string reads = "quorum";  // quorum | lease
  uint32_t clock_drift_ppm_max = 1000;
  size_t memory_bytes = 0, request_memory_bytes = 0;  // 0: the default (memory.h)
  Duration client_read_timeout = Duration::seconds(30);
  Duration request_timeout = Duration::seconds(10);
  Duration election_timeout_min = Duration::millis(500);
  Duration election_timeout_max = Duration::millis(1000);
  Duration heartbeat_interval = Duration::millis(100);
  size_t flush_bytes = size_t{64} << 20;
  uint64_t disk_reserve_bytes = uint64_t{1} << 30;
  size_t log_keep_bytes = size_t{64} << 20;
  Duration stop_delay = Duration::seconds(2);
  size_t snapshot_bytes_per_second = size_t{16} << 20;
  size_t scrub_bytes_per_second = size_t{16} << 20;
  Duration scrub_interval = Duration::seconds(86'400);  // zero: never by itself
  bool holds_level = false;
  bool checks_only = false;                      // the settings; the node does not start
  Duration slow_request = Duration::seconds(1);  // the log names those that take longer; zero: none
  Duration retention = Duration::seconds(600);
  uint32_t revisions = 16;
  std::string log_level = "info";
  ServerSecurity security;
  EtcdOptions etcd;
};

}  // namespace kahuna::cli
