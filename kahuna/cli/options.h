// What the command line said, checked: one struct per verb. Made by parse.h.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "kahuna/cli/arguments/security.h"
#include "kahuna/placement/policy.h"
#include "runtime/host.h"

namespace kahuna::cli {

// Exit statuses of every verb but `sim`.
enum Status : int {
  kSuccess = 0,
  kNegative = 1,     // get, exists, delete: no such key; put: a condition did not hold. server:
                     // failed. scrub: damage was found
  kUsage = 2,        // the command line or the request is wrong
  kUnavailable = 3,  // not done: no node or no quorum reachable, or no answer in time
  kUnknown = 4,      // sent, outcome not known
  // console::kOutputLost = 5: done, but standard output took no answer
  kRefused = 6,  // not done: credentials or a right are missing
};

struct ConnectOptions {
  std::vector<Address> endpoints;
  Duration timeout = Duration::seconds(5);
  bool json = false;
  bool ephemeral = false;
  ClientSecurity security;
};

struct PutOptions {
  std::string key, value;
  bool if_absent = false, if_exists = false;
  std::optional<std::string> if_value;
  std::optional<int64_t> if_revision;
  std::string ttl;  // a duration (times.h); "": it does not expire
  bool keep_ttl = false;
  std::string lease;  // "": none
  std::vector<std::string> more;  // further keys and values, in turn
};
struct GetOptions {
  std::string key;
  bool raw = false;   // the value's bytes alone
  std::string as_of;  // a moment (times.h); "": now
  std::optional<int64_t> revision;
  std::vector<std::string> more;  // further keys
};
struct DeleteOptions {
  std::string key;
  std::optional<std::string> if_value;
  std::optional<int64_t> if_revision;
  bool prefix = false;  // the key stands for all that begin so
  std::vector<std::string> more;
};
struct ExistsOptions {
  std::string key;
  std::vector<std::string> more;
};
struct ScanOptions {
  std::string bucket, cursor;
  uint64_t limit = 0;  // keys in all; 0 = every key
  std::string from, to, as_of;
  bool reverse = false, keys_only = false, count = false;
};
struct StatusOptions {};
struct MembersOptions {
  std::string what;  // list | add | remove | promote
  std::string name;  // of the member; add: where the new node waits
  bool learner = false;
  bool force = false;  // remove: also a member that is up while another is down
};
struct ScrubOptions {
  std::string node;  // "": all of them
};
struct MoveLeaderOptions {
  uint64_t partition = 0;
  std::string node;
};

// kTtl puts keys that expire, kLease puts keys under a lease, kAsOf reads at one time, kList reads the
// names of 100 keys.
// From kYcsbA to kYcsbF: bench_keys.h.
// From kTxn to kTransferScript: bench_txn.h.
// kLock takes and puts down locks that nobody else wants, kHandOver one that all want; kSeq takes numbers of
// a sequence.
enum class Workload : uint8_t {
  kPut, kGet, kMixed, kTtl, kLease, kAsOf, kList,
  kYcsbA, kYcsbB, kYcsbC, kYcsbD, kYcsbE, kYcsbF,
  kLock, kHandOver, kSeq, kTxn,
  kTxnSpread, kTxnOnce, kScript, kScriptTxn, kScriptTurn, kTransfer, kTransferScript, kWatch
};
inline constexpr std::array<std::string_view, 25> kWorkloadNames{
    "put",  "get",       "mixed", "ttl", "lease",      "as-of",    "list",
    "ycsb-a", "ycsb-b", "ycsb-c", "ycsb-d", "ycsb-e", "ycsb-f",
    "lock", "hand-over", "seq",   "txn", "txn-spread", "txn-once",
    "script", "script-txn", "script-turn", "transfer", "transfer-script", "watch"};
inline bool is_transfer(Workload workload) {
  return workload == Workload::kTransfer || workload == Workload::kTransferScript;
}
// kZipf scatters the popular keys over all numbers. kLatest prefers the newest keys.
enum class Distribution : uint8_t { kUniform, kZipf, kLatest };
inline constexpr std::array<std::string_view, 3> kDistributionNames{"uniform", "zipf", "latest"};
// kAuto fills if the workload reads keys and they are missing. kOnly fills missing keys for any
// workload, and measures nothing.
enum class Fill : uint8_t { kAuto, kAlways, kNever, kOnly };
inline constexpr std::array<std::string_view, 4> kFillNames{"auto", "always", "never", "only"};
struct BenchOptions {
  Workload workload = Workload::kMixed;
  Distribution distribution = Distribution::kUniform;
  Fill fill = Fill::kAuto;
  size_t connections = 64;
  size_t pipeline = 1;
  size_t clients = 0;  // client objects the connections share; 0 = one each
  size_t value_bytes = 128;
  uint64_t keys = 10'000;
  Duration duration = Duration::seconds(10);
  Duration warmup = Duration::seconds(1);
  uint64_t rate = 0;  // operations a second; 0 = closed loop
  std::string prefix = "bench-";
  std::string protocol = "native";  // native | redis | http | grpc
  bool stages = false;
};

struct LocalOptions {
  std::optional<size_t> nodes;  // 3, or what the directory holds
  std::string data = "kahuna-data";
  std::optional<size_t> partitions;   // 16
  std::optional<uint16_t> base_port;  // 2073, or what the directory holds
  size_t loops = 0;                   // event loops of each node; 0: by its share of the machine
  std::string engine = "rocks", io = "uring";
  bool etcd = false;
};

struct EtcdOptions {
  std::optional<Address> listen;  // none: nothing speaks etcd's protocol
  std::string scheme;             // of `advertise`; empty: --etcd-advertise is not given
  Address advertise;
  uint16_t port_offset = 0;
  int64_t history_seconds = 0;
  Duration progress_interval;
};

struct ServerOptions {
  std::string name = "n1";
  Address listen;
  std::optional<Address> advertise;  // where others reach it; none: see advertise.h
  std::optional<Address> http;       // none: nothing speaks HTTP
  std::optional<Address> redis;      // none: nothing speaks Redis' protocol
  std::string data;
  std::vector<std::pair<std::string, Address>> founders;
  bool joins = false;         // a cluster that exists; then there are no founders
  std::vector<Address> join;  // whom to ask; none: it waits
  size_t partitions = 16;
  size_t replicas = 3;  // 0: one on every node
  std::string zone;
  std::string backup_dir;  // empty: no backups over HTTP
  std::string backup_key_file;
  placement::Policy placement;
  size_t loops = 0;              // event loops, each with a thread; 0: cores.h decides
  std::string engine = "rocks";  // rocks | memory
  std::string io = "uring";      // uring | epoll
  std::string reads = "quorum";  // quorum | lease
  uint32_t clock_drift_ppm_max = 1000;
  size_t memory_bytes = 0, request_memory_bytes = 0;  // 0: the default (memory.h)
  Duration http_patience = Duration::seconds(30);  // with a client that sends its request slowly
  Duration request_timeout = Duration::seconds(10);
  Duration election_timeout_min = Duration::millis(500);
  Duration election_timeout_max = Duration::millis(1000);
  Duration heartbeat_interval = Duration::millis(100);
  size_t flush_bytes = size_t{64} << 20;
  uint64_t disk_reserve_bytes = uint64_t{1} << 30;
  size_t log_keep_bytes = size_t{64} << 20;
  size_t snapshot_bytes_per_second = size_t{64} << 20;
  size_t scrub_bytes_per_second = size_t{16} << 20;
  Duration scrub_interval = Duration::seconds(86'400);  // zero: never by itself
  bool holds_level = false;
  Duration slow_request = Duration::seconds(1);  // the log names those that take longer; zero: none
  Duration retention = Duration::seconds(600);
  uint32_t revisions = 16;
  std::string log_level = "info";
  ServerSecurity security;
  EtcdOptions etcd;
};

// A verb of verb.h, which has its own words.
class Verb;
struct VerbOptions {
  std::shared_ptr<Verb> verb;
};

struct VersionOptions {};
struct CompletionOptions {};

struct Invocation {
  ConnectOptions connect;
  std::variant<PutOptions, GetOptions, DeleteOptions, ExistsOptions, ScanOptions, StatusOptions,
               MembersOptions, MoveLeaderOptions, ScrubOptions, BenchOptions, LocalOptions,
               ServerOptions, VerbOptions, VersionOptions, CompletionOptions>
      verb;
};

}  // namespace kahuna::cli
