// The settings of `kahuna server`: their raw form, and its validation.
#pragma once

#include <cstdint>
#include <string>

#include "kahuna/cli/options.h"
#include "runtime/error.h"

namespace kahuna::cli {

struct RawServer {
  std::string config, name = "n1", listen = "127.0.0.1:2073", advertise, http, redis, data,
                      founders, join;
  uint64_t partitions = 16;
  uint64_t replicas = 3;
  std::string zone, balance = "on";
  std::string backup_dir, backup_key_file;
  uint64_t split_mib = 512, split_requests_per_second = 20'000, merge_after_s = 600;
  uint64_t loops = 0;
  std::string engine = "rocks", io = "uring", reads = "quorum", log_level = "info";
  uint64_t clock_drift_ppm_max = 1000;
  uint64_t memory_mib = 0, request_memory_mib = 0;  // 0: the default
  uint64_t http_patience_ms = 30'000;
  uint64_t slow_request_ms = 1'000;
  uint64_t request_timeout_ms = 10'000, election_timeout_ms_min = 500,
           election_timeout_ms_max = 1'000, heartbeat_ms = 100, flush_mib = 64, log_keep_mib = 64,
           snapshot_mib_per_second = 16, scrub_mib_per_second = 16, scrub_interval_s = 86'400,
           disk_reserve_mib = 1024, retention_s = 600, revisions = 16;
  bool hold_level = false;
  ServerSecurity security;
  std::string etcd, etcd_advertise;
  uint64_t etcd_history = 3600, etcd_progress_ms = 600'000, etcd_port_offset = 0;
};

// kInvalid says which setting to change, and to what.
Result<ServerOptions> check_server(const RawServer& raw);

}  // namespace kahuna::cli
