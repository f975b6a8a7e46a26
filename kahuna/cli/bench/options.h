// The options of `kahuna bench`, validated.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/time.h"

namespace kahuna::cli {

// kTtl puts keys that expire, kLease puts keys under a lease, kAsOf reads at one time, kList reads the
// names of 100 keys.
// From kYcsbA to kYcsbF: bench_keys.h.
// From kTxn to kTransferScript: bench_txn.h.
// kLock acquires and releases uncontended locks, kHandOver one contended lock; kSemaphore is that lock with
// a limit. kSeq takes numbers of a sequence. kInsert is a script that writes a new key, and kInvoice numbers that key from a
// gapless sequence.
enum class Workload : uint8_t {
  kPut,
  kGet,
  kMixed,
  kTtl,
  kLease,
  kAsOf,
  kList,
  kYcsbA,
  kYcsbB,
  kYcsbC,
  kYcsbD,
  kYcsbE,
  kYcsbF,
  kLock,
  kHandOver,
  kSemaphore,
  kSeq,
  kInsert,
  kInvoice,
  kTxn,
  kTxnSpread,
  kTxnOnce,
  kScript,
  kScriptTxn,
  kScriptEphemeral,
  kTransfer,
  kTransferScript,
  kWatch
};
inline constexpr std::array<std::string_view, 28> kWorkloadNames{"put",
                                                                 "get",
                                                                 "mixed",
                                                                 "ttl",
                                                                 "lease",
                                                                 "as-of",
                                                                 "list",
                                                                 "ycsb-a",
                                                                 "ycsb-b",
                                                                 "ycsb-c",
                                                                 "ycsb-d",
                                                                 "ycsb-e",
                                                                 "ycsb-f",
                                                                 "lock",
                                                                 "hand-over",
                                                                 "semaphore",
                                                                 "seq",
                                                                 "insert",
                                                                 "invoice",
                                                                 "txn",
                                                                 "txn-spread",
                                                                 "txn-once",
                                                                 "script",
                                                                 "script-txn",
                                                                 "script-ephemeral",
                                                                 "transfer",
                                                                 "transfer-script",
                                                                 "watch"};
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

}  // namespace kahuna::cli
