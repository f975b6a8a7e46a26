// Parses the addresses of `kahuna server`, and validates settings that depend on each other.
#pragma once

#include "kahuna/cli/server/options.h"

namespace kahuna::cli {

// The settings whose text has another form than their member of ServerOptions.
struct RawServer {
  std::string listen = "127.0.0.1:2073", advertise, http, redis, redis_advertise, etcd,
              etcd_advertise;
  std::string redis_sentinel, redis_sentinel_advertise;
  std::string founders, join, cluster_id, balance = "on";
};

// Completes `options`. kInvalid says which setting to change, and to what.
Result<> check_server(const RawServer& raw, ServerOptions& options);

}  // namespace kahuna::cli
