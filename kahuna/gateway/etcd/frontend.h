// The etcd frontend. It serves gRPC and JSON on one port, and opens a further port for each
// keyspace that has one.
#pragma once

#include <functional>
#include <string>

#include "kahuna/gateway/server/access_policy.h"
#include "kahuna/node/api/frontend.h"
#include "net/codec/http/limits.h"

namespace kahuna::gateway::etcd {

struct Options {
  Address listen;
  // The member list names this scheme and address. An empty host and the port 0 stand for those of `listen`.
  std::string scheme = "http";
  Address advertise;
  bool is_tls_optional = false;    // a client without TLS gets "http" for this node
  uint16_t port_offset = 0;        // is added to the ports of keyspaces
  bool takes_large_txns = false;   // large_txn.h
  int64_t history_seconds = 3600;  // of the keyspace "default"; 0: all
  Duration progress_interval = Duration::seconds(600);
  http::Limits limits;  // of all ports together
  http::AccessPolicy policy;
  // For the log. May be empty.
  std::function<void(const char* event, const std::string& text)> on_warning;
};

// For node::Options::fronts, once a node.
node::OpenFrontend open_etcd(Options options);

}  // namespace kahuna::gateway::etcd
