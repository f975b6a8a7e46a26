#include "kahuna/cli/bench/bench_watch.h"

#include <fmt/format.h>

#include <charconv>
#include <memory>
#include <vector>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/client/histogram.h"
#include "kahuna/client/watch.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

constexpr uint64_t kUsualRate = 100;  // writes a second
constexpr size_t kWatchesPerClient = 100;

class WatchBench {
 public:
  WatchBench(World& world, const ConnectOptions& connect, const BenchOptions& options)
      : world_(world), clock_(*world.host().clock), options_(options) {
    const size_t clients = options.connections / kWatchesPerClient + 2;
    for (size_t i = 0; i < clients; ++i) {
      client::Options how = client_options(connect, i);
      how.ephemeral = false;
      clients_.push_back(client::Client::create(world.host(), how));
    }
  }

  int run(const ConnectOptions& connect) {
    const auto seen = [this](const std::vector<client::Event>& events, const std::string&) {
      for (const client::Event& event : events) count(event);
    };
    const auto ended = [this](const Error& error) {
      error_ = error;
      world_.stop();
    };
    const client::WatchOptions how{.prefix = true, .tokens = false};
    for (size_t i = 0; i < options_.connections; ++i)
      watches_.push_back(std::make_unique<client::Watch>(*clients_[1 + i % (clients_.size() - 1)],
                                                         options_.prefix, how, seen, ended));
    begin_ = clock_.now() + options_.warmup;
    write();
    clock_.call_at(begin_ + options_.duration, [this] { world_.stop(); });
    world_.run();
    if (error_) return failed(*error_, connect);
    const double seconds = static_cast<double>(options_.duration.nanos()) / 1e9;
    const double rate = static_cast<double>(latencies_.count()) / seconds;
    if (connect.json)
      print_json(
          Object()
              .text("workload", "watch")
              .number("watches", options_.connections)
              .number("writes", written_)
              .fixed("events_per_second", rate, 1)
              .object("latency_us", Object()
                                        .raw("p50", micros(latencies_.percentile(50, 100)))
                                        .raw("p99", micros(latencies_.percentile(99, 100)))));
    else
      console::print(
          "{} watches received {:.0f} events a second; {} after a write (median), {} (99%)\n",
          options_.connections, rate, short_duration(latencies_.percentile(50, 100)),
          short_duration(latencies_.percentile(99, 100)));
    return kSuccess;
  }

 private:
  // The value holds the time of its write, by this clock.
  void write() {
    const uint64_t rate = options_.rate > 0 ? options_.rate : kUsualRate;
    const std::string key = fmt::format("{}{}", options_.prefix, written_++ % options_.keys);
    clients_[0]->set(key, std::to_string(clock_.now().nanos()), {}, [](const auto&) {});
    clock_.call_at(clock_.now() + Duration::nanos(1'000'000'000 / static_cast<int64_t>(rate)),
                   [this] { write(); });
  }
  void count(const client::Event& event) {
    int64_t sent = 0;
    const char* end = event.value.data() + event.value.size();
    if (std::from_chars(event.value.data(), end, sent).ptr != end || clock_.now() < begin_) return;
    latencies_.add(clock_.now() - Time::from_nanos(sent));
  }

  World& world_;
  Clock& clock_;
  const BenchOptions& options_;
  std::vector<std::unique_ptr<client::Client>> clients_;  // the first one writes
  std::vector<std::unique_ptr<client::Watch>> watches_;
  client::Histogram latencies_;
  Time begin_;
  uint64_t written_ = 0;
  std::optional<Error> error_;
};

}  // namespace

int run_watch_bench(World& world, const ConnectOptions& connect, const BenchOptions& options) {
  return WatchBench(world, connect, options).run(connect);
}

}  // namespace kahuna::cli
