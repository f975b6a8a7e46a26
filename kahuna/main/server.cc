#include "kahuna/main/server.h"

#include <pthread.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "kahuna/cli/data/backup_key.h"
#include "kahuna/cli/output/exit_status.h"
#include "kahuna/cli/output/log.h"
#include "kahuna/cli/output/version.h"
#include "kahuna/cli/server/advertise.h"
#include "kahuna/cli/server/cores.h"
#include "kahuna/cli/server/memory.h"
#include "kahuna/client/limits.h"
#include "kahuna/engine/memory_engine.h"
#include "kahuna/engine/rocks_engine.h"
#include "kahuna/gateway/backups/scheduled.h"
#include "kahuna/gateway/backups/site.h"
#include "kahuna/gateway/etcd/frontend.h"
#include "kahuna/gateway/native/native.h"
#include "kahuna/gateway/redis/server.h"
#include "kahuna/gateway/routes/root.h"
#include "kahuna/gateway/server/server.h"
#include "kahuna/main/descriptors.h"
#include "kahuna/main/loop_world.h"
#include "kahuna/main/memory_use.h"
#include "kahuna/main/process_figures.h"
#include "kahuna/main/process_limits.h"
#include "kahuna/main/protection.h"
#include "kahuna/migrations/journal_room.h"
#include "kahuna/node/node.h"
#include "kahuna/partition/state/state_machine.h"
#include "net/posix_volume.h"
#include "net/sockets.h"
#include "runtime/address.h"
#include "runtime/probe.h"

namespace kahuna {
namespace {

// How soon after boot the log says so.
constexpr Duration kBootCheckInterval = Duration::millis(10);
constexpr Duration kBootPatience = Duration::seconds(10);
constexpr Duration kWaitingInterval = Duration::seconds(60);
constexpr Duration kHistoryInterval = Duration::seconds(10);
constexpr size_t kSegmentsInUse = 4;
// A disk may go on damaging: it is given some time.
constexpr Duration kPauseBeforeStartingAgain = Duration::seconds(1);
static_assert(client::kValueBytesMax == partition::kValueBytesMax);

cli::Machine this_machine() {
  return {.resolve =
              [](const std::string& host) {
                std::vector<std::string> all;
                if (const auto found = net::resolve_blocking({host, 0}, false))
                  for (const auto& each : *found) all.push_back(net::to_address(each).host);
                return all;
              },
          .addresses = net::machine_addresses()};
}

// Each port for clients may have as many connections as the others.
gateway::http::Limits port_limits(const cli::ServerOptions& options,
                                  const Descriptors& descriptors, cli::Log& log) {
  const size_t ports = size_t{1} + options.http.has_value() + options.redis.has_value() +
                       options.redis_sentinel.has_value() + options.etcd.listen.has_value();
  gateway::http::Limits limits;
  limits.connections_max = descriptors.clients / ports;
  limits.refused_max = std::min(limits.refused_max, limits.connections_max / 8);
  limits.head_timeout = limits.body_timeout = options.client_read_timeout;
  limits.on_crowded = [&log, most = limits.connections_max] {
    log.warn("clients-refused",
             {{"text", "a port for HTTP, Redis or etcd has " + std::to_string(most) +
                           " busy connections, and refuses further clients until some leave; "
                           "'kahuna clients' lists them, and a higher limit of open files "
                           "(ulimit -n, LimitNOFILE=) allows more"}});
  };
  return limits;
}

node::OpenFrontend etcd_front(const cli::ServerOptions& options,
                           const gateway::http::Limits& limits, const Protection& protection,
                           cli::Log& log) {
  const cli::EtcdOptions& given = options.etcd;
  gateway::etcd::Options etcd{.listen = *given.listen,
                              .scheme = given.scheme,
                              .advertise = given.advertise,
                              .port_offset = given.port_offset,
                              .takes_large_txns = given.takes_large_txns,
                              .history_seconds = given.history_seconds,
                              .progress_interval = given.progress_interval,
                              .limits = limits,
                              .policy = protection.of_etcd()};
  etcd.on_warning = [&log](const char* event, const std::string& text) {
    log.warn(event, {{"text", text}});
  };
  if (etcd.scheme.empty()) {
    etcd.scheme = options.security.etcd.certificate.empty() ? "http" : "https";
    etcd.advertise.host = etcd.listen.host;
    etcd.is_tls_optional = options.security.is_tls_optional;
  }
  return gateway::etcd::open_etcd(std::move(etcd));
}

// A Redis port on all addresses of the machine has the host that the node advertises.
Address redis_address(const cli::ServerOptions& options, const cli::Advertised& advertised) {
  if (options.redis_advertise) return *options.redis_advertise;
  if (!is_wildcard(options.redis->host)) return *options.redis;
  Address own = options.listen;
  for (const auto& [name, address] : options.founders)
    if (name == options.name && !advertised.founder_entry_outdated) own = address;
  return {advertised.address.value_or(own).host, options.redis->port};
}

gateway::redis::SentinelOptions sentinel_options(const cli::ServerOptions& options,
                                                 const cli::Advertised& advertised) {
  gateway::redis::SentinelOptions result{options.redis_master_name,
                                         redis_address(options, advertised)};
  if (!options.redis_sentinel) return result;
  result.own_advertise = *options.redis_sentinel;
  if (options.redis_advertise || is_wildcard(result.own_advertise.host))
    result.own_advertise.host = result.advertise.host;
  result.own_advertise = options.redis_sentinel_advertise.value_or(result.own_advertise);
  return result;
}

// On a small volume the logs and the events leave most of the room to the keys.
void fit_to_volume(node::Options& options, uint64_t bytes_per_loop) {
  if (bytes_per_loop == 0) return;
  constexpr size_t kSegmentBytesMin = size_t{9} << 20;  // holds the largest frame of a peer
  const size_t share = std::max<uint64_t>(bytes_per_loop / 32 >> 20, 1) << 20;
  const size_t segments = options.log_keep_total_bytes / options.journal.segment_bytes + 1;
  options.journal.segment_bytes = std::clamp(share, kSegmentBytesMin, options.journal.segment_bytes);
  options.log_keep_total_bytes =
      std::min({options.log_keep_total_bytes, 4 * share, segments * options.journal.segment_bytes});
  for (size_t* bytes : {&options.flush_bytes, &options.save_bytes, &options.event_bytes})
    *bytes = std::min(*bytes, share);
}

node::Options node_options(const cli::ServerOptions& options, const cli::Advertised& advertised,
                           const Descriptors& descriptors, Protection& protection, cli::Log& log,
                           const backup::Access& backups) {
  node::Options result;
  result.security = protection.of_node();
  result.open_door = gateway::open_native;
  // A synced 4 KiB write past the page cache is the quickest way to a durable entry.
  result.journal.direct = true;
  result.name = options.name;
  result.listen = options.listen;
  result.advertise = advertised.address;
  result.founder_entry_outdated = advertised.founder_entry_outdated;
  for (const auto& [name, address] : options.founders) result.founders.push_back({name, address});
  result.joins = options.joins;
  result.join = options.join;
  result.cluster = ClusterId(options.cluster_id);
  result.guards_growth = true;
  result.partitions = options.partitions;
  result.replicas = options.replicas;
  result.zone = options.zone;
  result.placement = options.placement;
  result.thread_time = measure_thread_time;
  result.sessions_max = descriptors.clients;
  result.memory_bytes = options.memory_bytes;
  result.loop_links_max = descriptors.loop_links;
  const cli::MemoryShares memory = cli::share_memory(result.memory_bytes, options.loops);
  result.request_memory_bytes =
      options.request_memory_bytes > 0 ? options.request_memory_bytes : memory.requests;
  result.cache_bytes = memory.keys;
  result.memory_percent = [limit = options.memory_bytes] { return memory_percent(limit); };
  result.limits.heads_max = SIZE_MAX;
  result.ephemeral_bytes = memory.ephemeral;
  result.event_bytes = memory.events;
  result.save_bytes = memory.unsaved;
  result.client_limits.input_timeout = options.client_read_timeout;
  const gateway::http::Limits limits = port_limits(options, descriptors, log);
  const gateway::http::MakeSite site = gateway::backups::with_backups(
      gateway::http::make_root,
      {options.backup_dir, options.name, options.listen, options.partitions, backups});
  result.take_backup = gateway::backups::take_scheduled(backups.passphrase);
  result.on_backup = [&log](const Result<node::TakenBackup>& taken) {
    if (!taken) return log.warn("backup-failed", {{"text", taken.error().text}});
    log.info("backup", {{"id", taken->id}, {"bytes", std::to_string(taken->bytes)}});
    if (!taken->warning.empty()) log.warn("backup-prune-failed", {{"text", taken->warning}});
  };
  result.history_interval = kHistoryInterval;
  result.version = cli::version_text();
  if (options.http)
    result.fronts.push_back(
        protection.around_http(gateway::http::open_http(*options.http, protection.around(site), limits)));
  if (options.redis) {
    const gateway::redis::RedisPorts ports(sentinel_options(options, advertised),
                                           options.redis_leader_timeout, memory.redis_cache);
    result.fronts.push_back(protection.around_redis(ports.redis(*options.redis, limits)));
    if (options.redis_sentinel)
      result.fronts.push_back(
          protection.around_redis(ports.sentinel(*options.redis_sentinel, limits)));
  }
  if (options.etcd.listen)
    result.fronts.push_back(
        protection.around_etcd(etcd_front(options, limits, protection, log)));
  result.sessions_max -= result.fronts.size() * (limits.connections_max + limits.refused_max);
  result.sessions_spare = descriptors.nodes;
  // Some segments are always there, and some more while others are emptied.
  result.log_keep_total_bytes =
      std::min({result.log_keep_total_bytes, memory.kept_log,
                (descriptors.segments - kSegmentsInUse) * result.journal.segment_bytes});
  result.request_timeout = options.request_timeout;
  result.stop_delay = options.stop_delay;
  result.slow_request = options.slow_request;
  result.raft.election_timeout_min = options.election_timeout_min;
  result.raft.election_timeout_max = options.election_timeout_max;
  result.raft.heartbeat_interval = options.heartbeat_interval;
  if (options.reads == "lease") result.raft.reads = raft::Reads::kLease;
  result.raft.clock_drift_ppm_max = options.clock_drift_ppm_max;
  result.flush_bytes = std::min(options.flush_bytes, memory.unflushed_log);
  result.snapshot_log_bytes = (2 * memory.kept_log) + memory.unflushed_log;
  result.disk_reserve_bytes = options.disk_reserve_bytes;
  fit_to_volume(result, net::volume_bytes(options.data) / options.loops);
  result.log_keep_bytes = options.log_keep_bytes;
  result.snapshot_bytes_per_second = options.snapshot_bytes_per_second;
  result.scrub_bytes_per_second = options.scrub_bytes_per_second;
  result.holds_level = options.holds_level;
  result.scrub_interval = options.scrub_interval;
  result.retention = options.retention;
  result.limits.revisions = options.revisions;
  if (options.engine == "rocks") {
    const int jobs =
        cli::engine_jobs(cli::node_limits(options.data, options.memory_bytes >> 20), options.loops);
    const auto backlog = result.store_backlog_percent = std::make_shared<std::atomic<uint32_t>>();
    result.open_engine = [files = descriptors.engine_files, memory, &log, jobs, backlog](
                             Suspend suspend, Host& host, Fibers& fibers, const std::string& dir) {
      engine::RocksOptions rocks;
      rocks.open_files_max = files;
      rocks.block_cache_bytes = memory.block_cache;
      rocks.write_buffer_bytes = memory.write_buffer;
      rocks.level0_tables = 8;
      rocks.jobs = jobs;
      rocks.backlog_percent = backlog;
      rocks.dir = dir;
      rocks.on_warning = [&log](std::string text) { log.warn("rocksdb", {{"text", std::move(text)}}); };
      return engine::open_rocks_engine(suspend, host, fibers, rocks);
    };
  } else {
    result.open_engine = [](Suspend suspend, Host& host, Fibers& fibers, const std::string& dir) {
      return engine::open_memory_engine(suspend, host, fibers, dir);
    };
  }
  return result;
}

// The other loops of the node, each on a thread of its own.
class LoopThreads {
 public:
  explicit LoopThreads(std::span<const std::unique_ptr<net::Loop>> loops) : loops_(loops) {}
  ~LoopThreads() { stop(); }

  void start(node::Node& node) {
    for (size_t i = 0; i < loops_.size(); ++i) {
      threads_.emplace_back([&node, loop = loops_[i].get(), number = i + 1] {
        pthread_setname_np(pthread_self(), ("kahuna-loop-" + std::to_string(number)).c_str());
        loop->run();
        node.leave(number);
      });
    }
  }
  // Afterwards nothing of the node is left on them.
  void stop() {
    for (size_t i = 0; i < threads_.size(); ++i) loops_[i]->stop();
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
  }

 private:
  std::span<const std::unique_ptr<net::Loop>> loops_;
  std::vector<std::thread> threads_;
};

// The process begins anew, as any restart would, under the same number: who watches it sees none.
// Returns when that fails.
void start_again() {
  std::vector<std::string> words;
  std::ifstream line("/proc/self/cmdline", std::ios::binary);
  for (std::string word; std::getline(line, word, '\0');) words.push_back(std::move(word));
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  execv("/proc/self/exe", pointers.data());
}

// Sends lines of sd_notify(3). It does nothing unless systemd has set NOTIFY_SOCKET. The variable
// stays set for start_again().
void tell_systemd(const char* lines) {
  sd_notify(0, lines);
}

class Server {
 public:
  Server(LoopWorld& world, std::span<const std::unique_ptr<net::Loop>> others,
         const cli::ServerOptions& options, const cli::Advertised& advertised,
         const Descriptors& descriptors)
      : world_(world),
        others_(others),
        options_(options),
        advertised_(advertised),
        descriptors_(descriptors),
        log_(*world.host().clock, options.log_level,
             [this](std::string line) { output_.log(std::move(line)); }) {}

  int run() {
    if (const Result<> opened = protection_.open(); !opened) {
      output_.log("kahuna: " + opened.error().text + "\n");
      return cli::kUsage;
    }
    const Result<backup::Access> backups = cli::read_backup_key(options_.backup_key_file);
    if (!backups) {
      output_.log("kahuna: --backup-key-file: " + backups.error().text + "\n");
      return cli::kUsage;
    }
    const net::Loop& loop = world_.loop();
    if (!loop.fallback_reason().empty()) {
      log_.warn("io-fallback",
                {{"io", std::string(name_of(loop.backend()))}, {"reason", loop.fallback_reason()}});
    }
    log_.info("starting", {{"name", options_.name},
                           {"listen", to_string(options_.listen)},
                           {"data", options_.data},
                           {"engine", options_.engine},
                           {"loops", std::to_string(options_.loops)},
                           {"io", std::string(name_of(loop.backend()))},
                           {"version", std::string(cli::version_text())}});
    if (!advertised_.warning.empty()) log_.warn("address", {{"text", advertised_.warning}});
    if (const size_t journals = migrations::journals_in(options_.data); journals > 1)
      log_.info("merging-journals",
                {{"journals", std::to_string(journals)},
                 {"text", "this start takes longer; on a full disk, a later start merges them"}});
    world_.on_signal([this](int number) { on_signal(number); });
    started_ = world_.host().clock->now();
    node::Options options = node_options(options_, advertised_, descriptors_, protection_, log_, *backups);
    const std::string memory_mib = std::to_string(options.memory_bytes >> 20);
    if (std::max(options.memory_bytes, options.request_memory_bytes) > cli::machine_memory_bytes())
      log_.warn("memory", {{"mib", memory_mib},
                           {"text", "the machine or container has less memory than this node may "
                                    "use; lower --memory-mib or --request-memory-mib"}});
    options.on_disk_full = [this](std::string_view why) {
      if (why.empty())
        log_.info("disk-has-room", {{"text", "the disk has room again: this node takes writes"}});
      else
        log_.warn("disk-full",
                  {{"text", "the disk is full: this node hands its leaders to any with room; enlarge "
                            "the disk, remove other files, or delete keys"},
                   {"reason", std::string(why)}});
    };
    options.on_disk_stall = [this](const node::DiskStall& stall) { log_stall(stall); };
    options.on_damage = [this](std::string_view text) {
      log_.warn("disk-damage", {{"text", std::string(text)}});
    };
    options.on_difference = [this](std::string_view text) {
      log_.error("replicas-differ", {{"text", std::string(text)}});
    };
    options.on_placement = [this](std::string_view text) {
      log_.info("placement", {{"text", std::string(text)}});
    };
    options.on_slow_disk = [this](std::string_view text) {
      log_.warn("disk-slow", {{"text", std::string(text)}});
    };
    options.on_ephemeral_loss = [this](std::string_view text) {
      log_.warn("ephemeral-loss", {{"text", std::string(text)}});
    };
    if (options_.slow_request > Duration())
      options.on_slow_request = [this](const node::Meter::Slow& slow) {
        const node::SlowRequest& request = slow.request;
        log_.warn("slow-request", {{"protocol", request.protocol},
                                   {"operation", request.operation},
                                   {"outcome", request.outcome},
                                   {"ms", std::to_string(request.took.millis())},
                                   {"others", std::to_string(slow.others)},
                                   {"waited_for", request.waited_for},
                                   {"client", request.address},
                                   {"client_name", request.client_name},
                                   {"user", request.user},
                                   {"key", request.key}});
      };
    options.on_crowded = [this, most = options.sessions_max] {
      log_.warn(
          "clients-refused",
          {{"text", "this node has " + std::to_string(most) +
                        " connections, and refuses further clients until some leave; a higher "
                        "limit of open files (ulimit -n, LimitNOFILE=) allows up to 20000"}});
    };
    options.measure_process = [this] {
      node::Options::Process process = measure_process();
      process.dropped_log_lines = output_.dropped_lines();
      return process;
    };
    measure_process();
    options.on_moved = [this](std::string_view text) {
      log_.info("member-moved", {{"text", std::string(text)}});
    };
    options.on_copy_refused = [this](std::string_view address, std::string_view text) {
      log_.warn("copy-refused", {{"address", std::string(address)}, {"text", std::string(text)}});
    };
    options.on_old_peer = [this](std::string_view text) {
      log_.warn("old-peer", {{"text", std::string(text)}});
    };
    options.on_other_cluster = [this](std::string_view text) {
      log_.warn("other-cluster", {{"text", std::string(text)}});
    };
    options.on_relayed = [this](std::string_view peer, std::string_view relay) {
      if (relay.empty()) return log_.info("link-restored", {{"peer", std::string(peer)}});
      log_.warn("link-cut", {{"peer", std::string(peer)},
                             {"relay", std::string(relay)},
                             {"text",
                              "this node reaches the peer only through the relay; check "
                              "the network between the two"}});
    };
    options.on_cut_off = [this](std::string_view why) {
      if (why.empty())
        log_.info("reconnected", {{"text", "this node reaches a majority of the members again"}});
      else
        log_.warn("cut-off",
                  {{"text",
                    "this node reaches no majority of the members, and serves nothing until it "
                    "does; 'kahuna members list' at another node shows their addresses"},
                   {"asked", std::string(why)}});
    };
    node_ = node::Node::start(world_.host(), std::move(options), [this](Error error) {
      fatal_.emplace(std::move(error));
      world_.stop();
    });
    LoopThreads threads(others_);
    threads.start(*node_);
    tell_systemd("STATUS=recovering, or waiting for other nodes");
    await_boot();
    world_.run();
    world_.host().clock->cancel(boot_timer_);
    threads.stop();
    const bool again = node_->renews_engine() && !stopping_;
    node_.reset();
    if (!fatal_) {
      log_.info("stopped");
      return cli::kSuccess;
    }
    if (again) {
      log_.warn("starting-again", {{"text", fatal_->text}});
      if (const int number = world_.wait_for_signal(kPauseBeforeStartingAgain)) {
        log_.info("stopped", {{"signal", std::to_string(number)}});
        return cli::kSuccess;
      }
      output_.flush();
      start_again();
    }
    log_.error("fatal", {{"code", std::string(name_of(fatal_->code))}, {"text", fatal_->text}});
    output_.log("kahuna: " + std::string(name_of(fatal_->code)) + ": " + fatal_->text + "\n");
    return cli::kNegative;
  }

 private:
  void log_stall(const node::DiskStall& stall) {
    if (stall.level == node::DiskStall::Level::kNone)
      return log_.info("disk-responds", {{"text", "the disk responds again"}});
    const bool is_hung = stall.level == node::DiskStall::Level::kHung;
    log_.warn(is_hung ? "disk-hung" : "disk-stalled",
              {{"text", is_hung ? "the disk does not respond: this node counts for no majority; "
                                  "stop no other node, and check the device"
                                : "an operation waits for the disk: this node hands its leaders to "
                                  "any with a better disk"},
               {"operation", std::string(stall.operation)},
               {"last_error", stall.last_error.empty() ? "none" : stall.last_error}});
  }

  void on_signal(int number) {
    if (stopping_) {
      log_.warn("stopping-at-once", {{"signal", std::to_string(number)}});
      return world_.stop();
    }
    stopping_ = true;
    tell_systemd("STOPPING=1\nSTATUS=handing partitions over");
    log_.info("stopping", {{"signal", std::to_string(number)}});
    node_->shut_down([this] { world_.stop(); });
  }

  // Checks at short intervals until the node serves; never afterwards.
  void await_boot() {
    if (stopping_) return;
    if (node_->booted()) {
      tell_systemd("READY=1\nSTATUS=running");
      return log_.info("serving", {{"name", options_.name},
                                   {"address", to_string(node_->address())},
                                   {"node", std::to_string(node_->id().value())}});
    }
    const Time now = world_.host().clock->now();
    if (now - started_ > kBootPatience && (!warned_ || now - *warned_ > kWaitingInterval)) {
      warned_ = now;
      tell_waiting();
    }
    boot_timer_ = world_.host().clock->call_at(now + kBootCheckInterval, [this] { await_boot(); });
  }

  void tell_waiting() {
    const std::string asked = node_->asked();
    if (!asked.empty())
      return log_.warn("waiting", {{"for", options_.joins ? "admission to the cluster"
                                                          : "all founders to found the cluster"},
                                   {"asked", asked}});
    if (!options_.joins) return log_.warn("waiting", {{"for", "recovery"}});
    const std::string listen = to_string(options_.listen);
    log_.warn("waiting",
              {{"for", options_.join.empty() ? "recovery, or 'kahuna members add " + listen +
                                                   "' at a member of the cluster"
                                             : "recovery"}});
  }

  LoopWorld& world_;
  const std::span<const std::unique_ptr<net::Loop>> others_;
  const cli::ServerOptions& options_;
  const cli::Advertised& advertised_;
  const Descriptors& descriptors_;
  ServerOutput output_;
  cli::Log log_;
  Protection protection_{world_.host(), options_, log_, output_};
  std::unique_ptr<node::Node> node_;
  std::optional<Error> fatal_;
  Time started_;
  TimerId boot_timer_ = 0;
  bool stopping_ = false;
  std::optional<Time> warned_;
};

// Decides the memory and the loops, unless they were given.
cli::ServerOptions fitted_to_machine(cli::ServerOptions options) {
  if (options.memory_bytes == 0)
    options.memory_bytes = cli::default_memory_mib(cli::machine_memory_bytes()) << 20;
  if (options.loops > 0) return options;
  options.loops = cli::default_loops(cli::node_limits(options.data, options.memory_bytes >> 20));
  std::error_code error;  // of a new directory, which has no journals
  const uint64_t free_bytes = std::filesystem::space(options.data, error).available;
  options.loops = migrations::journals_without_room(options.data, free_bytes).value_or(options.loops);
  return options;
}

}  // namespace

int run_server(const cli::ServerOptions& given) {
  // Linux names a process "exe" that was started as /proc/self/exe. A name has at most 15 bytes.
  pthread_setname_np(pthread_self(),
                     std::string(program_invocation_short_name).substr(0, 15).c_str());
  counts_probe_hits = false;
  net::ignore_write_signals();
  net::reset_signals_for_daemon();
  const uint64_t files_max = net::raise_descriptor_limit();
  const size_t peers = given.joins ? std::max<size_t>(given.join.size(), 2) : given.founders.size() - 1;
  const cli::ServerOptions options = fitted_to_machine(given);
  if (const Result<> closed = check_closed(options); !closed || options.checks_only) {
    if (!closed) std::fprintf(stderr, "kahuna: %s\n", closed.error().text.c_str());
    return closed ? cli::kSuccess : cli::kUsage;
  }
  const Result<Descriptors> descriptors = share_descriptors(files_max, options.loops, peers);
  const Result<cli::Advertised> advertised = cli::choose_address(options, this_machine());
  if (!descriptors || !advertised) {
    const Error& error = descriptors ? advertised.error() : descriptors.error();
    std::fprintf(stderr, "kahuna: %s\n", error.text.c_str());
    return cli::kUsage;
  }
  if (const Result<> writable = check_writable(options.data); !writable) {
    std::fprintf(stderr, "kahuna: %s\n", writable.error().text.c_str());
    return cli::kNegative;
  }
  net::LoopOptions loop_options;
  loop_options.io = options.io == "uring" ? net::IoBackend::kUring : net::IoBackend::kEpoll;
  loop_options.data_dir = options.data;
  loop_options.trim_heap = trim_thread_heap;
  ++loop_options.offload_threads;  // the engine keeps one while it reclaims room
  if (!options.backup_dir.empty()) ++loop_options.offload_threads;  // a restore keeps one for long
  std::vector<std::unique_ptr<net::Loop>> loops;
  for (size_t i = 0; i < options.loops; ++i) {
    net::LoopOptions its = loop_options;
    if (i == 0) ++its.offload_threads;  // a scheduled backup keeps one while it waits for S3
    Result<std::unique_ptr<net::Loop>> loop = net::Loop::create(its);
    if (!loop) {
      std::fprintf(stderr, "kahuna: %s\n", loop.error().text.c_str());
      return cli::kNegative;
    }
    loops.push_back(std::move(*loop));
  }
  if (loops.size() > 1) net::Loop::join(loops);
  LoopWorld world(std::move(loops[0]));
  return Server(world, std::span(loops).subspan(1), options, *advertised, *descriptors).run();
}

}  // namespace kahuna
