#include "kahuna/cli/bench/bench_fill.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "kahuna/cli/calls/calls.h"
#include "kahuna/console/progress.h"
#include "kahuna/protocol_clients/grpc_client.h"
#include "kahuna/protocol_clients/http_client.h"
#include "kahuna/protocol_clients/redis_client.h"

namespace kahuna::cli {
namespace {

class KeyFiller {
 public:
  KeyFiller(World& world, const ConnectOptions& connect, const BenchOptions& options,
            const std::string& value, const bool& interrupted)
      : world_(world), options_(options), value_(value), interrupted_(interrupted) {
    const bool native = options.protocol == "native";
    const size_t connections = native ? kNativeConnections : kOtherConnections;
    depth_ = std::clamp<size_t>(kInFlightBytesMax / (value.size() + 1), 1,
                                native ? kNativeDepth : kOtherDepth);
    catch_up(world);
    for (size_t i = 0; i < std::min<uint64_t>(connections, options.keys); ++i)
      clients_.push_back(
          make_bench_client(world.host(), connect, options, options.connections + i));
  }

  Result<uint64_t> run() {
    if (options_.fill != Fill::kAlways) {
      run_range(0, sample_size());
      if (error_) return fail(*error_);
      if (!missing_) return 0;
    }
    writing_ = true;
    run_range(0, options_.keys - 1);
    run_range(options_.keys - 1, options_.keys);  // FIL1
    if (error_) return fail(*error_);
    return written_;
  }

 private:
  // The native client sends many requests in one write. An HTTP connection serves them in turn,
  // so the other protocols get more connections and a shallower pipeline.
  static constexpr size_t kNativeConnections = 2, kNativeDepth = 1024;
  static constexpr size_t kOtherConnections = 32, kOtherDepth = 256;
  static constexpr size_t kInFlightBytesMax = size_t{4} << 20;
  static constexpr uint64_t kSampleMax = 1000;
  static constexpr Duration kProgressEvery = Duration::seconds(1);

  uint64_t sample_size() const { return std::min(options_.keys, kSampleMax); }
  bool gives_up() const { return interrupted_ || error_ || (missing_ && !writing_); }

  // Writes the keys [begin, end), or reads these members of the sample.
  void run_range(uint64_t begin, uint64_t end) {
    next_ = begin;
    end_ = end;
    progress_due_ = world_.host().clock->now() + kProgressEvery;
    for (size_t slot = 0; slot < depth_; ++slot) start(*clients_[slot % clients_.size()]);
    while (in_flight_ > 0 && !interrupted_ && !error_) world_.run();
  }

  void start(client::Client& client) {
    if (next_ == end_ || gives_up()) return;
    ++in_flight_;
    writing_ ? write(client, next_++) : probe(client, next_++);
  }

  // The sample begins with the last key, and is spread evenly.
  void probe(client::Client& client, uint64_t index) {
    const auto back = static_cast<uint64_t>(static_cast<unsigned __int128>(index) * options_.keys /
                                            sample_size());
    client.get(bench_key(options_, options_.keys - 1 - back), std::nullopt,
               [this, &client](Result<std::optional<client::Value>> found) {
                 if (found && (!*found || (*found)->value.size() != value_.size())) missing_ = true;
                 ended(client, found ? nullptr : &found.error());
               });
  }

  void write(client::Client& client, uint64_t number) {
    client.set(bench_key(options_, number), value_, {},
               [this, &client](Result<client::WriteReply> reply) {
                 if (reply) ++written_;
                 show_progress();
                 ended(client, reply ? nullptr : &reply.error());
               });
  }

  void ended(client::Client& client, const Error* error) {
    --in_flight_;
    if (error && !error_) error_ = *error;
    start(client);
    if (in_flight_ == 0 || error_) world_.stop();
  }

  void show_progress() {
    const Time now = world_.host().clock->now();
    if (now < progress_due_) return;
    progress_due_ = now + kProgressEvery;
    if (console::shows_progress())
      console::show_progress(
          fmt::format("writing the keys that are read: {} of {}", written_, options_.keys));
  }

  World& world_;
  const BenchOptions& options_;
  const std::string& value_;
  const bool& interrupted_;
  std::vector<std::unique_ptr<client::Client>> clients_;
  size_t depth_ = 1, in_flight_ = 0;
  uint64_t next_ = 0, end_ = 0, written_ = 0;
  bool writing_ = false;
  bool missing_ = false;  // a key of the sample is absent, or its value has another size
  Time progress_due_;
  std::optional<Error> error_;
};

}  // namespace

std::string bench_key(const BenchOptions& options, uint64_t number) {
  return fmt::format("{}{:08}", options.prefix, number);
}

std::unique_ptr<client::Client> make_bench_client(Host& host, const ConnectOptions& connect,
                                                  const BenchOptions& options, uint64_t entity) {
  const client::Options its = client_options(connect, entity);
  if (options.protocol == "redis") return client::make_redis_client(host, its);
  if (options.protocol == "http") return client::make_http_client(host, its);
  if (options.protocol == "v1") return client::make_v1_client(host, its);
  if (options.protocol == "grpc") return client::make_grpc_client(host, its);
  return client::Client::create(host, its);
}

Result<uint64_t> fill_bench_keys(World& world, const ConnectOptions& connect,
                                 const BenchOptions& options, const std::string& value,
                                 const bool& interrupted) {
  return KeyFiller(world, connect, options, value, interrupted).run();
}

}  // namespace kahuna::cli
