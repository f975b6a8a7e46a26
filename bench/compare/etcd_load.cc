// etcd_load: a closed loop of puts or linearizable gets against etcd's gRPC API, one call in flight
// per connection; prints one JSON line with the keys of `kahuna bench --json`.
//
//   etcd_load --ports 23790,23791,23792 --workload put|get|lock|txn-once|watch --connections C
//             --value-size B --keys K --duration S --warmup S --fill on|off|only
//
// `watch`: all connections watch one key, and an operation lasts from a put until all have its
// event. `--fill off`: the keys for `get` exist already. `--fill only`: writes them, and
// measures and prints nothing.
#include <fmt/format.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <vector>

#include "bench/compare/etcd_connection.h"
#include "kahuna/client/histogram.h"
#include "runtime/random.h"

namespace kahuna::bench {
namespace {

struct Settings {
  std::vector<uint16_t> ports;
  bool puts = true, locks = false, txns = false, watches = false, fills = true, only_fills = false;
  size_t connections = 64, value_bytes = 128;
  uint64_t keys = 10'000;
  double duration_s = 5, warmup_s = 1;
};

Time now() {
  return Time::from_nanos(std::chrono::steady_clock::now().time_since_epoch().count());
}

double cpu_seconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto of = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + 1e-6 * static_cast<double>(t.tv_usec);
  };
  return of(usage.ru_utime) + of(usage.ru_stime);
}

class Load {
 public:
  explicit Load(const Settings& settings)
      : settings_(settings),
        value_(settings.value_bytes, 'v'),
        epoll_(epoll_create1(EPOLL_CLOEXEC)) {
    for (size_t i = 0; i < settings.connections; ++i) {
      workers_.push_back(
          {std::make_unique<EtcdConnection>(settings.ports[i % settings.ports.size()])});
      epoll_event event{.events = EPOLLIN, .data = {.u64 = i}};
      epoll_ctl(epoll_, EPOLL_CTL_ADD, workers_[i].connection->socket(), &event);
    }
  }
  ~Load() { ::close(epoll_); }

  int run() {
    if (settings_.only_fills) {
      fill();
      if (failed_ > 0) fmt::print(stderr, "etcd_load: {} transactions have failed\n", failed_);
      return failed_ == 0 ? 0 : 1;
    }
    if (settings_.watches) return run_watches();
    if (settings_.fills && !settings_.puts && !settings_.locks) fill();
    const Time start = now();
    begin_ = start + seconds(settings_.warmup_s);
    const Time end = begin_ + seconds(settings_.duration_s);
    for (Worker& worker : workers_) next(worker);
    double cpu_before = cpu_seconds();
    bool measuring = false;
    while (now() < end) {
      turn();
      if (!measuring && now() >= begin_) {
        measuring = true;
        cpu_before = cpu_seconds();
      }
    }
    print(cpu_seconds() - cpu_before);
    // Abandoned calls would burden the next measurement. A waiting lock may never be answered.
    ending_ = true;
    while (in_flight_ > 0 && !settings_.locks) turn();
    return failed_ == 0 ? 0 : 1;
  }

 private:
  struct Worker {
    std::unique_ptr<EtcdConnection> connection;
    Time started;
    int64_t lease = 0;      // locks
    std::string held = {};  // ... the key of the one that is held
  };
  static Duration seconds(double s) { return Duration::nanos(static_cast<int64_t>(s * 1e9)); }
  static std::string key(uint64_t number) { return fmt::format("bench-{:08}", number); }

  int run_watches() {
    constexpr std::string_view kKey = "bench-watched";
    std::vector<std::unique_ptr<EtcdConnection>> writers;
    for (const uint16_t port : settings_.ports)
      writers.push_back(std::make_unique<EtcdConnection>(port));
    for (Worker& worker : workers_)
      worker.connection->call("/etcdserverpb.Watch/Watch", watch_request(kKey));
    if (!await_watchers(false)) return 1;
    begin_ = now() + seconds(settings_.warmup_s);
    const Time end = begin_ + seconds(settings_.duration_s);
    double cpu_before = cpu_seconds();
    for (size_t i = 0; now() < end || latencies_.count() == 0; ++i) {
      EtcdConnection& writer = *writers[i % writers.size()];
      const Time started = now();
      writer.call("/etcdserverpb.KV/Put", put_request(kKey, value_));
      if (!await_watchers(true)) return 1;
      if (started >= begin_) {
        latencies_.add(now() - started);
      } else {
        cpu_before = cpu_seconds();
      }
      while (!writer.on_readable()) ::usleep(100);
      if (writer.grpc_status() != 0) ++failed_;
      ::usleep(20'000);  // the servers finish the work of this event
    }
    print(cpu_seconds() - cpu_before);
    return failed_ == 0 ? 0 : 1;
  }

  // Waits for a message on each connection: an event, or else the watch's confirmation.
  bool await_watchers(bool event) {
    for (size_t arrived = 0; arrived < workers_.size();) {
      epoll_event ready[64];
      const int count = epoll_wait(epoll_, ready, 64, 30'000);
      if (count == 0) {
        fmt::print(stderr, "etcd_load: only {} watchers got a message in 30 s\n", arrived);
        return false;
      }
      for (int i = 0; i < count; ++i) {
        EtcdConnection& connection = *workers_[ready[i].data.u64].connection;
        if (connection.on_readable()) ++failed_;
        while (const auto message = connection.take_message())
          ++(has_event(*message) == event ? arrived : failed_);
      }
    }
    return true;
  }

  void fill() {
    filling_ = true;
    in_flight_ = 0;
    for (Worker& worker : workers_) next(worker);
    while (in_flight_ > 0) turn();
    filling_ = false;
  }

  // etcd takes 128 operations and 1.5 MiB in a transaction.
  void fill_batch(Worker& worker) {
    constexpr size_t kKeysMax = 100, kBytesMax = size_t{64} << 10;
    const size_t count = std::clamp<size_t>(kBytesMax / (value_.size() + 1), 1, kKeysMax);
    std::vector<std::string> keys;
    while (keys.size() < count && filled_ < settings_.keys) keys.push_back(key(filled_++));
    ++in_flight_;
    worker.connection->call("/etcdserverpb.KV/Txn", puts_request(keys, value_));
  }

  void next(Worker& worker) {
    if (ending_ || (filling_ && filled_ >= settings_.keys)) return;
    if (filling_) return fill_batch(worker);
    if (settings_.locks) return lock(worker);
    const std::string name = key(random_.below(settings_.keys));
    ++in_flight_;
    worker.started = now();
    if (settings_.txns)
      return worker.connection->call("/etcdserverpb.KV/Txn",
                                     txn_request(name + "/a", name + "/b", value_));
    if (settings_.puts) {
      worker.connection->call("/etcdserverpb.KV/Put", put_request(name, value_));
    } else {
      worker.connection->call("/etcdserverpb.KV/Range", range_request(name));
    }
  }

  // A lease, then a lock and its end in turn: one that nobody else wants.
  void lock(Worker& worker) {
    ++in_flight_;
    if (worker.lease == 0)
      return worker.connection->call("/etcdserverpb.Lease/LeaseGrant", lease_request());
    if (!worker.held.empty())
      return worker.connection->call("/v3lockpb.Lock/Unlock", unlock_request(worker.held));
    worker.started = now();
    // A run leaves its last locks held until their leases expire, so no later run uses their names.
    const std::string name = key(static_cast<uint64_t>(worker.lease));
    worker.connection->call("/v3lockpb.Lock/Lock", lock_request(name, worker.lease));
  }
  // False: the pair goes on.
  static bool ends_pair(Worker& worker) {
    const std::string_view response = worker.connection->response();
    if (worker.lease == 0) {
      worker.lease = lease_id(response);
      return false;
    }
    const bool held = !worker.held.empty();
    worker.held = held ? std::string() : locked_key(response);
    return held;
  }

  void turn() {
    epoll_event events[64];
    const int count = epoll_wait(epoll_, events, 64, 100);
    for (int i = 0; i < count; ++i) {
      Worker& worker = workers_[events[i].data.u64];
      if (!worker.connection->on_readable()) continue;
      --in_flight_;
      const bool good = worker.connection->grpc_status() == 0 &&
                        (filling_ || settings_.puts || settings_.locks ||
                         range_count(worker.connection->response()) == 1);
      if (good && !filling_ && settings_.locks && !ends_pair(worker)) {
        next(worker);
        continue;
      }
      const Time ended = now();
      if (!good) {
        ++failed_;
      } else if (!filling_ && ended >= begin_) {
        latencies_.add(ended - worker.started);
      }
      next(worker);
    }
  }

  void print(double cpu) const {
    const auto micros = [&](uint64_t parts, uint64_t whole) {
      return static_cast<double>(latencies_.percentile(parts, whole).nanos()) / 1e3;
    };
    fmt::print(
        "{{\"workload\":\"{}\",\"connections\":{},\"value_bytes\":{},\"keys\":{},\"seconds\":{:.3f}"
        ","
        "\"operations\":{},\"failed\":{},\"ops_per_second\":{:.1f},\"client_cpu_seconds\":{:.3f},"
        "\"latency_us\":{{\"mean\":{:.3f},\"p50\":{:.3f},\"p90\":{:.3f},\"p99\":{:.3f},"
        "\"p99.9\":{:.3f}}}}}\n",
        settings_.watches ? "watch"
        : settings_.locks ? "lock"
        : settings_.txns  ? "txn-once"
        : settings_.puts  ? "put"
                          : "get",
        settings_.connections, settings_.value_bytes, settings_.keys, settings_.duration_s,
        latencies_.count(), failed_, static_cast<double>(latencies_.count()) / settings_.duration_s,
        cpu, static_cast<double>(latencies_.mean().nanos()) / 1e3, micros(50, 100), micros(90, 100),
        micros(99, 100), micros(999, 1000));
  }

  const Settings& settings_;
  const std::string value_;
  const int epoll_;
  std::vector<Worker> workers_;
  // A fixed seed would let each run read the keys that the run before it left in the caches.
  RandomStream random_{static_cast<uint64_t>(now().nanos()), "etcd-load"};
  client::Histogram latencies_;
  Time begin_ = Time::max();
  size_t in_flight_ = 0;
  uint64_t filled_ = 0, failed_ = 0;
  bool filling_ = false, ending_ = false;
};

int run(int argc, char** argv) {
  std::map<std::string, std::string> given = {
      {"--ports", "2379"}, {"--workload", "put"}, {"--connections", "64"}, {"--value-size", "128"},
      {"--keys", "10000"}, {"--duration", "5"},   {"--warmup", "1"},       {"--fill", "on"}};
  for (int i = 1; i + 1 < argc; i += 2) {
    if (!given.contains(argv[i])) {
      fmt::print(stderr, "etcd_load: no such option '{}'\n", argv[i]);
      return 2;
    }
    given[argv[i]] = argv[i + 1];
  }
  Settings settings;
  for (const char* p = given["--ports"].c_str(); *p != 0; p += *p == ',') {
    char* end = nullptr;
    settings.ports.push_back(static_cast<uint16_t>(std::strtoul(p, &end, 10)));
    if (end == p) {
      fmt::print(stderr, "etcd_load: --ports wants PORT,PORT,…\n");
      return 2;
    }
    p = end;
  }
  settings.watches = given["--workload"] == "watch";
  settings.fills = given["--fill"] != "off";
  settings.only_fills = given["--fill"] == "only";
  settings.locks = given["--workload"] == "lock";
  settings.txns = given["--workload"] == "txn-once";
  settings.puts = settings.txns || given["--workload"] == "put";
  settings.connections = std::strtoul(given["--connections"].c_str(), nullptr, 10);
  settings.value_bytes = std::strtoul(given["--value-size"].c_str(), nullptr, 10);
  settings.keys = std::strtoull(given["--keys"].c_str(), nullptr, 10);
  settings.duration_s = std::strtod(given["--duration"].c_str(), nullptr);
  settings.warmup_s = std::strtod(given["--warmup"].c_str(), nullptr);
  return Load(settings).run();
}

}  // namespace
}  // namespace kahuna::bench

int main(int argc, char** argv) {
  return kahuna::bench::run(argc, argv);
}
