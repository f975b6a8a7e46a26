// What kind of cluster a run has: drawn, and fitted to its world; and what each node is started
// with.
#include <algorithm>
#include <array>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/engine/rocks_engine.h"
#include "kahuna/gateway/etcd/frontend.h"
#include "kahuna/gateway/native/native.h"
#include "kahuna/gateway/redis/server.h"
#include "kahuna/gateway/routes/root.h"
#include "kahuna/gateway/server/server.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/transport/snapshot.h"
#include "net/codec/tls_optional.h"
#include "runtime/probe.h"
#include "sim/cluster/cluster.h"
#include "sim/frontends/http/workload.h"
#include "sim/models/workload.h"

namespace kahuna::sim {

ClusterOptions draw_cluster(Spec& spec) {
  ClusterOptions o;
  o.nodes = spec.pick("nodes", {{3, 65}, {5, 22}, {1, 5}, {2, 3}, {4, 3}, {7, 2}});
  o.vacancies = std::min(spec.pick("vacancies", {{0, 90}, {1, 4}, {2, 6}}), o.nodes - 1);
  o.groups = spec.pick("groups", {{1, 30}, {2, 20}, {3, 25}, {8, 20}, {32, 5}});
  o.engine = spec.choice("engine", {{"memory", 80}, {"rocks", 20}}) == "rocks"
                 ? EngineKind::kRocks
                 : EngineKind::kMemory;
  o.loops = spec.pick("loops", {{1, 70}, {2, 18}, {3, 12}});
  o.loops_vary = spec.flag("loops-vary", 50, 100);
  o.journals_vary = spec.flag("journals-vary", 30, 100);
  o.engine_jobs = static_cast<int>(spec.pick("engine-jobs", {{2, 70}, {8, 30}}));
  o.timeouts_vary = spec.flag("timeouts-vary", 20, 100);
  uint64_t pace = spec.pick("raft-pace-percent", {{100, 60}, {30, 20}, {15, 10}, {200, 10}});
  auto paced = [&](Duration d) { return d * static_cast<int64_t>(pace) / 100; };
  o.raft.heartbeat_interval = paced(o.raft.heartbeat_interval);
  o.raft.election_timeout_min = paced(o.raft.election_timeout_min);
  o.raft.election_timeout_max = paced(o.raft.election_timeout_max);
  o.raft.disconnect_timeout = paced(o.raft.disconnect_timeout);
  o.raft.reads = spec.choice("reads", {{"quorum", 60}, {"lease", 40}}) == "lease"
                     ? raft::Reads::kLease
                     : raft::Reads::kQuorum;
  const std::string quiesce = spec.choice("quiesce", {{"off", 15}, {"soon", 45}, {"late", 40}});
  o.raft.quiesce_after = quiesce == "off"    ? Duration()
                         : quiesce == "soon" ? o.raft.heartbeat_interval
                                             : o.raft.election_timeout_max * 2;
  o.sign_of_life_interval =
      o.raft.election_timeout_max *
      static_cast<int64_t>(spec.pick("sign-of-life-timeouts", {{1, 3}, {2, 5}, {6, 2}}));
  o.quiet_probe_interval =
      o.raft.election_timeout_max *
      static_cast<int64_t>(spec.pick("quiet-probe-timeouts", {{2, 3}, {10, 5}, {60, 2}}));
  o.campaign_pace = Duration::micros(
      static_cast<int64_t>(spec.pick("campaign-pace-us", {{150, 6}, {20'000, 1}, {100'000, 1}})));
  auto millis = [&](std::string_view name,
                    std::initializer_list<std::pair<uint64_t, uint32_t>> choices) {
    return Duration::millis(static_cast<int64_t>(spec.pick(name, choices)));
  };
  o.keep_fresh = millis("keep-fresh-ms", {{0, 30}, {500, 40}, {5000, 30}});
  o.slow_disk.after = millis("slow-disk-after-ms", {{500, 50}, {50, 30}, {0, 20}});
  o.slow_disk.wait_min = millis("slow-disk-wait-ms", {{20, 60}, {2, 40}});
  o.slow_disk.pause = millis("slow-disk-pause-ms", {{10'000, 60}, {300, 40}});
  o.raft.clock_drift_ppm_max = static_cast<uint32_t>(
      spec.pick("clock-drift-ppm-max", {{1'000, 2}, {50'000, 1}, {200'000, 1}}));
  o.raft.append_bytes_max = spec.pick("append-bytes-max", {{256 * 1024, 60}, {4096, 20}, {1, 20}});
  o.raft.inflight_bytes_max = std::max<size_t>(
      o.raft.append_bytes_max, spec.pick("inflight-bytes-max", {{4 << 20, 70}, {16'384, 30}}));
  o.raft.log_bytes_max = spec.pick("log-bytes-max", {{1 << 30, 85}, {300'000, 15}});
  o.segment_bytes =
      spec.pick("segment-bytes",
                {{80 << 10, 20}, {128 << 10, 25}, {1 << 20, 25}, {4 << 20, 25}, {32 << 20, 5}});
  o.journal_batch_bytes = spec.pick("journal-batch-bytes", {{4 << 20, 60}, {4096, 20}, {512, 20}});
  // With pages, tiny segments or batches would hold little but padding and copies.
  o.is_journal_direct = spec.flag("journal-direct", 60, 100) && o.segment_bytes >= (1 << 20) &&
                        o.journal_batch_bytes >= 4096;
  o.copy_forward_segments = spec.pick("copy-forward-segments", {{3, 60}, {2, 40}});
  o.save_entries = spec.pick("save-entries", {{1, 20}, {16, 30}, {256, 25}, {4096, 25}});
  o.unsaved_factor = spec.pick("unsaved-factor", {{8, 60}, {2, 20}, {1, 20}});
  o.flush_bytes = spec.pick("flush-bytes", {{4096, 20}, {100'000, 40}, {4 << 20, 40}});
  o.flush_interval =
      spec.duration_log("flush-interval", Duration::millis(200), Duration::seconds(60));
  const bool flushes_take_time = spec.flag("flushes-take-time", 75, 100);
  o.flush_takes = spec.duration_log("flush-takes", Duration::millis(1), Duration::seconds(2));
  if (!flushes_take_time) o.flush_takes = Duration();
  o.salvage_batch_bytes = spec.pick("salvage-batch-bytes", {{1 << 20, 40}, {1, 30}, {1000, 30}});
  o.log_keep_bytes = spec.pick("log-keep-bytes",
                               {{0, 15}, {1000, 20}, {20'000, 30}, {200'000, 15}, {64 << 20, 20}});
  o.log_keep_entries = spec.pick("log-keep-entries", {{1'000'000, 70}, {5, 10}, {100, 20}});
  o.log_keep_total_bytes = spec.pick("log-keep-total-bytes", {{1 << 30, 80}, {50'000, 20}});
  o.snapshot_part_bytes =
      spec.pick("snapshot-part-bytes", {{256 << 10, 40}, {1, 15}, {300, 20}, {5000, 25}});
  o.snapshot_bytes_per_second =
      spec.pick("snapshot-bytes-per-second", {{64 << 20, 60}, {1 << 20, 20}, {20'000, 20}});
  o.operation_records_max =
      spec.pick("operation-records-max",
                {{partition::kOperationRecordsMax, 55}, {1, 5}, {4, 10}, {20, 15}, {150, 15}});
  const uint64_t kept_ms =
      spec.pick("reply-kept-ms", {{0, 70}, {300, 20}, {partition::kReplyKeptMs, 10}});
  if (o.operation_records_max < partition::kOperationRecordsMax) o.reply_kept_ms = kept_ms;
  o.heads_max = spec.pick("heads-max", {{64 * 1024, 60}, {1, 15}, {4, 15}, {30, 10}});
  o.index_step = spec.pick("index-step", {{1024, 40}, {1, 20}, {2, 20}, {8, 20}});
  o.journal_pending_bytes =
      spec.pick("journal-pending-bytes", {{64 << 20, 88}, {4096, 6}, {50'000, 6}});
  o.recovery_bytes = spec.pick("recovery-bytes", {{64 << 20, 80}, {0, 10}, {30'000, 10}});
  o.answer_bytes = spec.pick("answer-bytes-max", {{16 << 20, 70}, {300, 15}, {20'000, 15}});
  o.request_memory_bytes =
      spec.pick("request-memory-bytes", {{512 << 20, 80}, {256 << 10, 10}, {2 << 20, 10}});
  o.loop_frame_bytes = spec.pick("loop-frame-bytes", {{32 << 20, 60}, {1000, 20}, {20'000, 20}});
  o.loop_links_max = spec.pick("loop-links-max", {{4096, 80}, {0, 10}, {4, 10}});
  o.follower_apply_delay = millis("follower-apply-ms", {{4, 70}, {0, 20}, {40, 10}});
  o.sessions_spare = spec.pick("sessions-spare", {{0, 70}, {1, 15}, {5, 15}});
  o.http_idle_max = millis("http-idle-ms", {{180'000, 50}, {5000, 25}, {300, 25}});
  std::string atlas = spec.choice("atlas", {{"nodes", 65}, {"places", 20}, {"off", 15}});
  if (atlas == "places") o.atlas = FaultAtlas::Mode::kPlaces;
  if (atlas == "off") o.atlas = FaultAtlas::Mode::kOff;
  o.distrust_tears = spec.flag("distrust-tears", 10, 100);
  o.garbles_pages = spec.flag("garbled-pages", 50, 100);
  bool rots = spec.flag("rot-journal", 16, 100);
  o.rots = spec.number("rot-journal-node", 1, o.nodes);
  o.rots_at = spec.pick("rot-journal-crash", {{0, 3}, {1, 2}, {4, 1}});
  o.rots_crashes = spec.pick("rot-journal-crashes", {{1, 50}, {3, 25}, {1000, 25}});
  o.rots_sectors = spec.pick("rot-journal-sectors", {{1, 55}, {2, 15}, {6, 15}, {0, 15}});
  o.rots_engine = spec.pick("rot-engine-bits", {{0, 60}, {1, 20}, {3, 10}, {20, 10}});
  if (!rots || o.nodes < 3) o.rots = 0;
  const Duration newest =
      spec.duration("rot-newest-after", Duration::seconds(1), Duration::seconds(10));
  if (spec.flag("rot-newest", 75, 100)) o.rots_newest_from = TrueTime() + newest;
  o.joins_elsewhere = spec.flag("joins-elsewhere", 50, 100);
  // A cluster of 0.5.0 may have grown without the guard.
  o.guards_growth = spec.flag("guards-growth", 80, 100);
  o.joins_wait = spec.flag("joins-wait", 50, 100);
  o.relays = spec.flag("relays", 60, 100);
  o.restarts_elsewhere = spec.flag("restarts-elsewhere", 15, 100);
  bool crashes = spec.flag("crash-installing", 40, 100);
  o.crashes_installing = spec.number("crash-installing-times", 1, 5);
  if (!crashes) o.crashes_installing = 0;
  const bool flushing = spec.flag("crash-flushing", 40, 100);
  o.crashes_flushing = spec.number("crash-flushing-times", 1, 5);
  if (!flushing) o.crashes_flushing = 0;
  const bool lose = spec.flag("deposed-lose-state", 40, 100) && o.nodes >= 3;
  o.deposed_lose_state = spec.number("deposed-lose-state-times", 1, 3);
  if (!lose) o.deposed_lose_state = 0;
  bool disturbed = spec.flag("founding-disturbed", 6, 100);
  o.founding_crashes = spec.pick("founding-crashes", {{1, 20}, {2, 20}, {4, 60}});
  o.founding_takes =
      spec.duration_log("founding-takes", Duration::millis(4), Duration::millis(500));
  if (!disturbed) o.founding_crashes = 0;
  if (spec.flag("short-checks", 30, 100)) o.check_timeout = Duration::seconds(2);
  if (spec.flag("stops-promptly", 0, 100)) o.stop_max = Duration::seconds(8);
  o.restart_max = spec.duration_log("restart-max", Duration::millis(60), Duration::seconds(5));
  o.older_programs = spec.pick("older-programs", {{0, 85}, {1, 10}, {2, 5}});
  // The levels of earlier releases; 0 is that of the founders' program.
  const uint32_t each = o.older_programs == 0 ? 3 : 0;
  if (const uint64_t level =
          spec.pick("founding-level", {{0, 88}, {2, each}, {5, each}, {8, each}, {11, each}}))
    o.founding_level = SemanticLevel(level);
  o.holds_level = spec.flag("holds-level", 1, 3);
  o.event_bytes = spec.pick("event-bytes", {{size_t{64} << 20, 3}, {20'000, 1}});
  o.retention =
      spec.duration_log("retention", Duration::millis(500), Duration::seconds(100));
  o.revisions = spec.pick("revisions", {{16, 40}, {1, 30}, {2, 30}});
  // Most checkers take revisions that begin again for a loss, so only a focus makes these small.
  o.ephemeral_bytes = spec.pick("ephemeral-bytes", {{o.ephemeral_bytes, 1}});
  o.forget_after =
      Duration::millis(static_cast<int64_t>(spec.pick("forget-after-ms", {{86'400'000, 1}})));
  o.scrub_interval = Duration::millis(static_cast<int64_t>(
      spec.pick("scrub-interval-ms", {{0, 50}, {300, 20}, {3000, 20}, {20'000, 10}})));
  o.scrub_bytes_per_second =
      spec.pick("scrub-bytes-per-second", {{4 << 20, 50}, {500'000, 25}, {64 << 20, 25}});
  o.save_bytes = spec.pick("save-bytes", {{16 << 20, 80}, {1, 8}, {5000, 12}});
  o.requests_max = spec.pick("requests-max", {{65'536, 92}, {16, 4}, {60, 4}});
  o.has_small_window = spec.flag("small-window", 12, 100);
  o.keyspace_step = spec.pick("keyspace-step", {{2048, 75}, {1, 15}, {3, 10}});
  o.reply_bytes = spec.pick("reply-bytes", {{0, 1}});
  o.request_timeout = millis("request-timeout-ms", {{10'000, 90}, {500, 10}});
  o.client_stall_max = millis("client-stall-ms", {{30'000, 90}, {500, 10}});
  return o;
}

RepartitionOptions draw_repartitions(Spec& spec, bool by_default) {
  RepartitionOptions o;
  o.on = spec.flag("repartitions", by_default, 1);
  o.replicas = spec.pick("replicas", {{3, 55}, {0, 20}, {2, 13}, {1, 12}});
  o.thin = spec.flag("thin-partitions", 20, 100) || o.replicas == 1 || o.replicas == 2;
  o.zones = spec.pick("zones", {{0, 70}, {2, 10}, {3, 20}});
  o.policy.balances = spec.flag("balances", 50, 100);
  o.policy.gathers = spec.flag("gathers", 50, 100);
  o.policy.split_bytes = spec.pick("split-bytes", {{0, 60}, {8'000, 20}, {100'000, 20}});
  o.policy.split_requests_per_second = spec.pick("split-rate", {{0, 70}, {20, 15}, {100, 15}});
  o.policy.merge_bytes = spec.pick("merge-bytes", {{0, 60}, {2'000, 40}});
  o.policy.little_bytes = spec.pick("balance-little-bytes", {{0, 100}});
  o.policy.merge_after =
      spec.duration_log("merge-after", Duration::millis(500), Duration::seconds(20));
  o.policy.pace = Duration::millis(static_cast<int64_t>(
      std::max<uint64_t>(spec.pick("placement-pace-ms", {{100, 30}, {300, 40}, {1000, 30}}), 1)));
  o.content_bytes_max = std::min<size_t>(
      spec.pick("merge-bytes-max", {{4'000, 20}, {30'000, 30}, {240'000, 50}}),
      partition::kValueBytesMax);
  o.crashes = spec.pick("crash-repartitioning", {{0, 40}, {2, 30}, {6, 30}});
  return o.on ? o : RepartitionOptions();
}

partition::Limits replicated_limits(const ClusterOptions& options) {
  return {.operation_records_max = options.operation_records_max,
          .reply_kept_ms = options.reply_kept_ms,
          .keyspace_step = options.keyspace_step,
          .forget_after_ms = static_cast<uint64_t>(options.forget_after.nanos() / 1'000'000)};
}

Duration slowest_transfer(const Workload& workload, const WorldOptions& world) {
  const auto kib = static_cast<int64_t>(workload.value_bytes_max / 1024 + 1);
  return Duration::nanos(kib * world.network.ns_per_kib) + world.disk.per_kib * kib * 2;
}

Duration slowest_commit(const Workload& workload, const WorldOptions& world) {
  const NetworkProfile& net = world.network;
  return net.latency_max * (100 + net.jitter_percent) / 100 * 2 + world.disk.sync_max * 2 +
         world.disk.write_max + slowest_transfer(workload, world);
}

void fit_to_world(ClusterOptions& options, Workload& workload, const WorldOptions& world) {
  const NetworkProfile& net = world.network;
  const Duration slow = workload.slowest_commit = slowest_commit(workload, world);
  const Duration slow_sync = world.disk.sync_max + world.disk.write_max;
  // A segment must hold the largest command, which may carry a value to set and one to compare.
  constexpr size_t kTransactionBytes = 1024;  // a node takes a transaction of two values' size
  const uint64_t largest_value = std::max(workload.value_bytes_max, workload.request_bytes_min);
  options.value_bytes_max =
      std::max({largest_value, kTransactionBytes, options.repartitions.content_bytes_max});
  // A merge carries all recent replies, so with small entries no busy partition would merge.
  constexpr size_t kMergedRepliesBytes = 100'000;
  if (options.repartitions.on && options.value_bytes_max < kMergedRepliesBytes)
    options.reply_kept_ms = 0;
  constexpr size_t kSessionBytes = 8000;
  if (http::is_drawn(workload))
    options.value_bytes_max = std::max(options.value_bytes_max, kSessionBytes);
  // The models expect prompt replies, and the watches of other workloads can fill 16 places for long.
  constexpr size_t kRequestsOfModels = 60;
  for (size_t i = 0; i < workload.shares.size(); ++i)
    if (workload.shares[i] > 0 && families()[i] == models_family())
      options.requests_max = std::max(options.requests_max, kRequestsOfModels);
  // Each loop with an etcd watcher keeps one request waiting at the keyspace's leader.
  if (workload.etcd)
    options.requests_max = std::max(options.requests_max, 8 + options.nodes * options.loops);
  // However slowly a partition's state is sent, it arrives well before the judge gives up.
  constexpr uint64_t kRecordsExpected = 15'000, kSecondsExpected = 60, kRecordBytes = 64,
                     kSendingSeconds = 20;
  const uint64_t records = std::max(workload.rate * kSecondsExpected, kRecordsExpected);
  // Each key has its last revisions, and those that snapshots may show.
  constexpr uint64_t kKeysOfFamilies = 32, kRowBytes = 128;
  const uint64_t keys = workload.keys + kKeysOfFamilies;
  const auto shown = static_cast<uint64_t>(options.retention.nanos() / 1'000'000);
  const uint64_t rows = std::min(
      keys * options.revisions + workload.rate * shown / 1000, records);
  const uint64_t replies = options.operation_records_max + workload.rate * options.reply_kept_ms / 300;
  const uint64_t state = rows * (largest_value + kRowBytes) +
                         std::min(replies, records) * kRecordBytes;
  options.snapshot_bytes_per_second =
      std::max<size_t>(options.snapshot_bytes_per_second, state / kSendingSeconds);
  const Duration round_trip = net.latency_max * (100 + net.jitter_percent) / 100 * 2;
  const auto round_trips =
      static_cast<uint64_t>(Duration::seconds(kSendingSeconds).nanos() / round_trip.nanos()) + 1;
  options.snapshot_part_bytes = std::max<size_t>(
      options.snapshot_part_bytes, state / (round_trips * node::kSnapshotPartsInFlight));
  // One round of heartbeats to everybody fits, or the same would be left out for ever.
  const size_t groups = options.groups + (options.repartitions.on ? keys : 0);
  options.loop_frame_bytes = std::max(options.loop_frame_bytes, groups * options.nodes * 200);
  // A small log takes several of the largest commands, and so nodes do not make it larger
  // (node::fitted()).
  options.raft.log_bytes_max =
      std::max<size_t>(options.raft.log_bytes_max, 16 * options.value_bytes_max);
  if (options.engine == EngineKind::kRocks) {  // its flushes take wall time
    constexpr size_t kFlushesPerSecond = 8;
    options.flush_bytes = std::max<size_t>(
        options.flush_bytes, workload.rate * workload.value_bytes_max / kFlushesPerSecond);
  }
  options.flush_bytes = std::min<size_t>(options.flush_bytes, options.raft.log_bytes_max / 8);
  // Only a flush releases the log, so a small log must outlast one.
  if (options.raft.log_bytes_max < raft::Options().log_bytes_max)
    options.flush_takes = std::min(options.flush_takes, Duration::millis(200));
  options.log_keep_bytes = std::min<size_t>(options.log_keep_bytes, options.raft.log_bytes_max / 8);
  // Small batches keep up with the clients.
  constexpr uint64_t kEntryBytes = 200;  // beside the value
  constexpr uint64_t kEntries = 5;       // of a commit in two partitions
  const uint64_t largest =
      workload.rate * (workload.value_bytes_max + kEntries * kEntryBytes);  // a second
  options.journal_batch_bytes = std::max<size_t>(options.journal_batch_bytes,
                                                 2 * largest * slow_sync.nanos() / 1'000'000'000);
  const uint64_t needed = 4 * (options.value_bytes_max + 16 * 1024);
  if (options.segment_bytes < needed)
    options.segment_bytes = (needed + 0xfffff) & ~uint64_t{0xfffff};
  raft::Options& raft = options.raft;
  // Frames that are held back longer than leaders are waited for would leave nobody to lead.
  const Duration held = net.frames.delay ? net.frames.delay_max : Duration();
  int64_t stretch = (slow * 4 + held / 2).nanos() / raft.election_timeout_min.nanos() + 1;
  raft.heartbeat_interval = raft.heartbeat_interval * stretch;
  raft.election_timeout_min = raft.election_timeout_min * stretch;
  raft.election_timeout_max = raft.election_timeout_max * stretch;
  raft.disconnect_timeout = raft.disconnect_timeout * stretch;
  raft.quiesce_after = raft.quiesce_after * stretch;
  options.sign_of_life_interval = options.sign_of_life_interval * stretch;
  options.quiet_probe_interval = options.quiet_probe_interval * stretch;
  options.repartitions.policy.pace = std::max(options.repartitions.policy.pace, slow);
  options.slow_disk.after = options.slow_disk.after * stretch;
  options.slow_disk.wait_min = options.slow_disk.wait_min * stretch;
  // The largest request names a value to set and one to compare.
  workload.unsent_bytes_max =
      std::max(workload.unsent_bytes_max, 2 * workload.value_bytes_max + 4096);
  workload.timeout = std::max(workload.timeout, slow * 6 + held * 2);
  if (options.check_timeout.nanos() > 0)
    options.check_timeout = std::max(options.check_timeout, slow * 6);
  workload.attempt_timeout = std::max(workload.attempt_timeout, slow * 3 + held);
  // Three signs of life stay away, and then a quiet leader finds that it has no majority.
  workload.cut_off_detection = options.sign_of_life_interval * 4 + raft.election_timeout_max * 2;
  workload.first_level = options.older_programs > 0
                             ? kOldestLiveLevel
                             : std::max(options.founding_level, kOldestLiveLevel);
  options.request_timeout = std::max(options.request_timeout, slow * 6 + held * 2);
  // The last tenth of this timeout must hold the four steps of a commit.
  options.redis_leader_timeout = std::clamp(slow * 40, options.redis_leader_timeout, Duration::seconds(10));
  options.client_stall_max = std::max(options.client_stall_max, slow * 6);
  workload.limits = {
      .nodes = options.nodes,
      .revisions = options.revisions,
      .retention = options.retention,
      .forget_after = options.forget_after,
      .repartitions = options.repartitions.on,
      .has_single_replicas = options.repartitions.replicas == 1,
      .evicts_ephemeral_keys = options.ephemeral_bytes < ClusterOptions().ephemeral_bytes,
      .drops_operation_records = options.operation_records_max < partition::kOperationRecordsMax,
      .refuses_sessions = options.sessions_spare > 0};
}

node::Options Cluster::node_options(size_t node) {
  node::Options o;
  o.open_door = gateway::open_native;
  gateway::http::Limits limits;
  limits.idle_max = options_.http_idle_max;
  limits.ping_timeout = std::clamp(limits.idle_max, Duration::seconds(5), limits.ping_timeout);
  if (options_.sessions_spare > 0) limits.connections_max = options_.sessions_spare;
  // Watches keep their connections busy, and would shut out all other requests.
  if (options_.sessions_spare > 0 && http::is_drawn(workload_.workload))
    limits.connections_max += 3 + 2 * workload_.workload.clients;
  const std::string& host = nodes[node].address.host;
  gateway::http::Limits redis_limits = limits;
  // The workload `redis` needs room beside the connection that each client keeps for registers.
  if (workload_.history.redis_transcript()) redis_limits.connections_max += 2 * clients.size();
  if (workload_.workload.uses_port(kRedisPort))
    o.fronts.push_back(gateway::redis::open_redis({host, kRedisPort}, redis_limits, {},
                                                  options_.redis_leader_timeout));
  if (workload_.workload.uses_port(kHttpPort))
    o.fronts.push_back(gateway::http::open_http({host, kHttpPort}, gateway::http::make_root, limits));
  if (const auto& etcd = workload_.workload.etcd)
    o.fronts.push_back(gateway::etcd::open_etcd({.listen = {nodes[node].address.host, kEtcdPort},
                                             .history_seconds = etcd->history_seconds,
                                             .progress_interval = etcd->progress_interval}));
  // One client learns when the ports open, since polling would seldom hit the node's short start.
  if (workload_.workload.clients > 0 && (workload_.history.redis_transcript() || workload_.workload.etcd))
    o.fronts.back() = [this, host, client = nodes[node].starts % workload_.workload.clients,
                       open = o.fronts.back()](Host& its, Fibers& fibers, node::FrontendApi& service) {
      if (service.view().loop() != 0) return open(its, fibers, service);
      world_.call_soon([this, host, client] { clients.on_node_start(client, host); });
      return open(its, fibers, service);
    };
  if (workload_.authority) o.security = workload_.authority->of_node(nodes[node].name, nodes[node].address.host);
  // The ports of a second boot also take plain connections. Peers still need certificates, because of the users.
  if (o.security.tls && nodes[node].starts == 2)
    o.security.plain = std::make_shared<tls::PlainPolicy>();
  for (size_t i = 0; i < o.fronts.size(); ++i)
    o.fronts[i] = node::with_tls(o.fronts[i], std::array{"front1", "front2", "front3"}.at(i), o.security.tls);
  o.name = nodes[node].name;
  o.listen = nodes[node].address;
  o.joins = members[node].joins && members[node].coming != Coming::kAsFounder;
  o.uses_relays = options_.relays;
  for (const size_t i : nodes.all()) {
    if (!o.joins && i < members.founders())
      o.founders.push_back({nodes[i].name, {nodes[i].name, Nodes::kPort}});
    else if (o.joins && i != node && members[node].coming == Coming::kAsks)
      o.join.push_back(nodes[i].address);
  }
  o.founder_entry_outdated = o.listen != Address{nodes[node].name, Nodes::kPort};
  if (!restored_.empty()) {
    o.founders = restored_;
    o.joins = o.founder_entry_outdated = false;
    o.join.clear();
  } else if (members.have_all_founders_served() && nodes.dice("cluster-id", node).chance(1, 3)) {
    for (const size_t other : nodes.all())
      if (nodes.is_ready(other)) o.cluster = nodes[other].node->cluster();
  }
  if (restored_.empty()) growth.fit(node, o);
  o.partitions = options_.groups;
  o.replicas = options_.repartitions.replicas;
  o.placement = options_.repartitions.policy;
  if (options_.repartitions.zones > 0)
    o.zone = "z" + std::to_string(node % options_.repartitions.zones);
  o.raft = options_.raft;
  o.raft.election_timeout_min = draw_election_timeout(node);
  o.journal.segment_bytes = options_.segment_bytes;
  o.journal.direct = options_.is_journal_direct;
  o.has_journal_for_each_loop = options_.journals_vary && nodes.dice("journals", node).chance(1, 2);
  // A later start then meets the journal of an earlier release, as after a full stop.
  if (options_.founding_level < kOldestLiveLevel && nodes[node].directory_starts <= 1)
    o.journal.format = static_cast<uint32_t>(
        nodes.dice("journal-format", node)
            .between(journal::kFirstFormatVersion, journal::kDeferringFormatVersion));
  o.journal.distrust_tears = options_.distrust_tears;
  o.value_bytes_max = options_.value_bytes_max;
  o.journal.batch_bytes_max = std::min(options_.journal_batch_bytes, options_.segment_bytes / 2);
  o.journal.copy_forward_segments = options_.copy_forward_segments;
  o.save_entries = options_.save_entries;
  o.unsaved_factor = options_.unsaved_factor;
  o.limits = replicated_limits(options_);
  o.limits.heads_max = options_.heads_max;
  o.limits.index_step = options_.index_step;
  o.reply_bytes = options_.reply_bytes;
  if (upgrades.is_older(node)) o.limits.level_max = kOldestLiveLevel;
  o.limits.founding_level = options_.founding_level;
  o.holds_level = options_.holds_level && !upgrades.is_older(node);
  o.journal.pending_bytes_max = options_.journal_pending_bytes;
  o.journal.recovery_bytes_max = options_.recovery_bytes;
  o.loop_frame_bytes_max = options_.loop_frame_bytes;
  o.loop_links_max = options_.loop_links_max;
  o.follower_apply_delay = options_.follower_apply_delay;
  o.answer_bytes_max = options_.answer_bytes;
  // The largest request of the workloads fits, so they meet no refusal that lasts.
  o.request_memory_bytes =
      std::max({options_.request_memory_bytes, 64 * workload_.workload.value_bytes_max,
                64 * workload_.workload.request_bytes_min});
  o.log_keep_bytes = options_.log_keep_bytes;
  o.log_keep_entries = options_.log_keep_entries;
  o.log_keep_total_bytes = options_.log_keep_total_bytes;
  o.snapshot_part_bytes = options_.snapshot_part_bytes;
  o.snapshot_bytes_per_second = options_.snapshot_bytes_per_second;
  o.stop_delay = Duration::millis(200);
  o.flush_bytes = options_.flush_bytes;
  o.flush_interval = options_.flush_interval;
  o.salvage_batch_bytes = options_.salvage_batch_bytes;
  o.sign_of_life_interval = options_.sign_of_life_interval;
  o.counts_downtime = options_.counts_downtime;
  o.quiet_probe_interval = options_.quiet_probe_interval;
  o.campaign_pace = options_.campaign_pace;
  o.slow_disk = options_.slow_disk;
  o.scrub_interval = options_.scrub_interval;
  o.retention = options_.retention;
  o.keep_fresh = options_.keep_fresh;
  o.event_bytes = options_.event_bytes;
  o.ephemeral_bytes = options_.ephemeral_bytes;
  o.save_bytes = options_.save_bytes;
  o.requests_max = options_.requests_max;
  if (options_.has_small_window)
    o.admission = {.delay = Duration::micros(200),
                   .delay_beside_sparse = Duration::micros(100),
                   .idle_latency_max = {},
                   .window_min = Duration::micros(100),
                   .allowance = Duration::micros(30)};
  o.request_timeout = options_.request_timeout;
  o.client_limits = {options_.client_stall_max, options_.client_stall_max * 2};
  o.limits.revisions = static_cast<uint32_t>(options_.revisions);
  // A scrub of all journals must end within the time that the check for leaks allows its fiber.
  o.scrub_bytes_per_second =
      std::max(options_.scrub_bytes_per_second, options_.segment_bytes * options_.loops / 32);
  o.on_difference = [this](std::string_view text) { run.report("replicas", std::string(text)); };
  o.on_damage = [this, node](std::string_view text) { disks.on_damage_report(node, text); };
  o.on_ephemeral_loss = o.on_damage;
  o.take_backup = [this, node](Suspend s, Host& host, node::FrontendApi&,
                               const node::BackupSchedule& schedule) -> Result<node::TakenBackup> {
    ScheduledBackups& backups = workload_.scheduled_backups;
    backups.overlaps += backups.runners.empty() ? 0 : 1;
    const std::shared_ptr<void> runs(
        nullptr, [&backups, its = backups.runners.insert(node)](void*) { backups.runners.erase(its); });
    s.sleep_until(host.clock->now() + Duration::seconds(20));  // longer than a claim lasts
    // The targets of scenario backup-failures.
    if (schedule.target == "/full" && schedule.kept > 1) return fail(ErrorCode::kNoSpace, "no room");
    return node::TakenBackup{.id = std::to_string(++backups.finished), .warning = schedule.target == "/locked" ? "no deletion" : ""};
  };
  if (options_.sessions_spare > 0)
    o.sessions_max = 2 * nodes.size() + clients.size() + options_.sessions_spare;
  o.store_backlog_percent = std::make_shared<std::atomic<uint32_t>>();
  o.open_engine = engine_on(nodes[node].files.get(), flush_pace(node), o.store_backlog_percent);
  if (!run.is_calm() && nodes.dice("salvages", node).chance(1, 2))
    o.open_engine = disks.fill_disk_of_a_salvage(node, std::move(o.open_engine));
  o.open_engine = [this, node, open = std::move(o.open_engine)](
                      Suspend s, Host& host, Fibers& fibers, const std::string& dir) {
    auto opened = open(s, host, fibers, dir);
    if (opened && dir == "engine") nodes.set_engine(node, opened->get());
    return opened;
  };
  return o;
}

node::OpenEngine Cluster::engine_on(SimSyncFileSystem* files, engine::Pace pace,
                                    std::shared_ptr<std::atomic<uint32_t>> backlog_percent) const {
  if (options_.engine == EngineKind::kRocks) {
    engine::RocksOptions rocks;
    rocks.backlog_percent = std::move(backlog_percent);
    rocks.pace = pace;
    rocks.simulated = files;
    rocks.jobs = options_.engine_jobs;
    if (options_.flush_bytes < node::Options().flush_bytes) {  // else all is as in production
      rocks.block_cache_bytes = size_t{1} << 20;
      rocks.garbage_bytes_min = 256;
      rocks.write_buffer_bytes = std::max<size_t>(options_.flush_bytes * 4, 256 * 1024);
      rocks.table_bytes = size_t{8} << 10;  // a level of several files, although a run writes little
    }
    if (options_.compaction_lag > Duration()) {
      rocks.level0_tables_max = rocks.level0_tables;
      rocks.holds_compactions = [this, stopped_at = std::optional<TrueTime>()](bool is_stopped) mutable {
        stopped_at = is_stopped ? std::optional(stopped_at.value_or(world_.now())) : std::nullopt;
        if (is_stopped) SOMETIMES(sim_compactions_lag_until_writes_stop);
        return !run.is_calm() && (!stopped_at || world_.now() - *stopped_at < options_.compaction_lag);
      };
    }
    return [rocks](Suspend s, Host& host, Fibers& fibers, const std::string& dir) mutable {
      rocks.dir = dir;
      return engine::open_rocks_engine(s, host, fibers, rocks);
    };
  }
  return [pace](Suspend s, Host& host, Fibers& fibers, const std::string& dir) {
    return engine::open_memory_engine(s, host, fibers, dir, pace);
  };
}

engine::Pace Cluster::flush_pace(size_t node) const {
  if (options_.flush_takes == Duration()) return {};
  auto dice = std::make_shared<RandomStream>(nodes.dice("flushes", node));
  return [this, dice] {
    const Duration taken = draw(*dice, Duration(), options_.flush_takes);
    return run.is_calm() ? Duration() : taken;
  };
}

Duration Cluster::draw_election_timeout(size_t node) const {
  const Duration longest = options_.raft.election_timeout_min;
  if (!options_.timeouts_vary) return longest;
  RandomStream random = nodes.dice("timeouts", node);
  return draw(random, std::min(options_.raft.heartbeat_interval * 2, longest), longest);
}

}  // namespace kahuna::sim
