#include "kahuna/cli/bench/bench_verb.h"

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/client/limits.h"

namespace kahuna::cli {
namespace {

template <class Enum, size_t N>
Result<Enum> read_choice(const std::string& flag, const std::string& value,
                         const std::array<std::string_view, N>& names) {
  RETURN_IF_ERROR(one_of(flag, value, {names.begin(), names.end()}));
  return static_cast<Enum>(std::ranges::find(names, value) - names.begin());
}

}  // namespace

void BenchVerb::declare(Syntax& syntax) {
  syntax.verb("bench", "measure throughput and latency");
  syntax.option(
      "--workload", workload_,
      "put | get | mixed | ttl (puts that expire) | lease (puts under one) | as-of (gets at one "
      "time) | list (100 names each) | ycsb-a to ycsb-f (YCSB's mixes) | lock (and unlock) | "
      "hand-over (of one contended lock) | semaphore (the same with 3 permits) | seq | insert (a "
      "script that writes a new key) | invoice (the same with a gapless number) | txn (reads two "
      "keys of a partition and writes "
      "them) | txn-spread (any two) | txn-once (two conditions and two writes in one request) | "
      "script (three statements about two keys of a partition) | script-txn (the same as a "
      "transaction of the client) | script-ephemeral (the same with ephemeral keys) | transfer "
      "(between two of --keys accounts, in random order) | transfer-script (the same as a script) "
      "| watch (as many watches as connections)");
  syntax.option(
      "--protocol", options_.protocol,
      "native | http | grpc | v1 | redis. All but native are for put, get, mixed and YCSB's mixes "
      "except ycsb-e, and spread the connections over --endpoints: for http, grpc and v1 the ports "
      "that 'kahuna server --http' opens (default: 127.0.0.1:8081), for redis those of --redis, or "
      "a Redis server (default: 127.0.0.1:2074)");
  syntax.option("--connections", options_.connections, "concurrent connections");
  syntax.option("--pipeline", options_.pipeline, "operations in flight per connection");
  syntax.option("--clients", options_.clients, "client objects they share; 0 = one per connection");
  syntax.option("--value-size", options_.value_bytes, "bytes per value");
  syntax.option("--keys", options_.keys, "distinct keys");
  syntax.option("--distribution", distribution_,
                "uniform | zipf | latest: how keys are drawn (default: latest for ycsb-d, zipf for "
                "YCSB's other mixes, otherwise uniform)");
  syntax.option("--fill", fill_,
                "auto (write the keys first if the workload reads them and they are missing) | "
                "always | never | only (write them if they are missing, and measure nothing)");
  syntax.option("--prefix", options_.prefix, "the prefix of the keys", Takes::kBytes);
  syntax.option("--duration", duration_, "time measured: seconds, or 2m");
  syntax.option("--warmup", warmup_, "time before the measurement");
  syntax.option("--stages", options_.stages,
                "also print when writes reached each stage inside the servers");
  syntax.option("--rate", options_.rate,
                "operations per second, started on schedule however slow the answers, and timed "
                "from the schedule; 0 = each waits for the one before");
}

Result<> BenchVerb::check_keys() {
  const Workload workload = options_.workload;
  ASSIGN_OR_RETURN(options_.fill, read_choice<Fill>("--fill", fill_, kFillNames));
  if (workload >= Workload::kLock &&
      (options_.fill == Fill::kAlways || options_.fill == Fill::kOnly))
    return fail(ErrorCode::kInvalid, "--workload " + workload_ + " uses no filled keys");
  if (is_transfer(workload) && options_.keys < 2)
    return fail(ErrorCode::kInvalid, "a transfer needs two accounts; pass --keys 2 or more");
  if (distribution_.empty()) {
    if (workload_.starts_with("ycsb-"))
      options_.distribution =
          workload == Workload::kYcsbD ? Distribution::kLatest : Distribution::kZipf;
    return {};
  }
  if ((workload >= Workload::kLock && workload < Workload::kTxn) || workload == Workload::kWatch)
    return fail(ErrorCode::kInvalid, "--workload " + workload_ + " takes no --distribution");
  ASSIGN_OR_RETURN(options_.distribution,
                   read_choice<Distribution>("--distribution", distribution_, kDistributionNames));
  return {};
}

Result<> BenchVerb::check() {
  ASSIGN_OR_RETURN(options_.workload,
                   read_choice<Workload>("--workload", workload_, kWorkloadNames));
  RETURN_IF_ERROR(check_keys());
  RETURN_IF_ERROR(
      one_of("--protocol", options_.protocol, {"native", "redis", "http", "grpc", "v1"}));
  const bool single_keys =
      options_.workload <= Workload::kMixed ||
      (workload_.starts_with("ycsb-") && options_.workload != Workload::kYcsbE);
  if (options_.protocol != "native" && !single_keys)
    return fail(ErrorCode::kInvalid,
                "--protocol " + options_.protocol +
                    " goes with --workload put, get and mixed, and YCSB's mixes except ycsb-e");
  if (options_.stages && (options_.protocol != "native" || workload_ == "watch"))
    return fail(ErrorCode::kInvalid,
                "--stages goes with --protocol native and any workload but watch; under other "
                "load, read kahuna_write_stage_seconds from /metrics");
  ASSIGN_OR_RETURN(options_.duration, read_duration("--duration", duration_));
  ASSIGN_OR_RETURN(options_.warmup, read_duration("--warmup", warmup_));
  if (options_.duration <= Duration() || options_.duration > Duration::seconds(86'400)) {
    return fail(ErrorCode::kInvalid, "--duration must be above 0 and at most 86400 seconds");
  }
  if (options_.connections < 1 || options_.connections > 10'000 || options_.pipeline < 1 ||
      options_.pipeline > 10'000 || options_.clients > options_.connections || options_.keys < 1) {
    return fail(ErrorCode::kInvalid,
                "--connections and --pipeline must be 1..10000, --clients at most --connections, "
                "--keys at least 1");
  }
  if (options_.value_bytes > client::kValueBytesMax) {
    return fail(ErrorCode::kInvalid, "--value-size must be at most 1048576 bytes");
  }
  return {};
}

Result<> BenchVerb::check_common(ConnectOptions& connect) {
  constexpr uint16_t kLocalHttpPort = 8081, kLocalRedisPort = 2074;
  // KAHUNA_ENDPOINTS names other ports than those of HTTP and Redis.
  if (!connect.has_endpoints_flag && options_.protocol != "native")
    connect.endpoints = {
        {"127.0.0.1", options_.protocol == "redis" ? kLocalRedisPort : kLocalHttpPort}};
  return {};
}

}  // namespace kahuna::cli
