#include "sim/workloads/directed.h"

#include <fmt/core.h>

#include <array>

#include "sim/workloads/family.h"

namespace kahuna::sim {
namespace {

// Requests succeed under these, unless a fault strikes.
constexpr std::string_view kDirectedChoices =
    "nodes=3|3|5 vacancies=0 groups=1|2|3|4|8 time=8s|12s|16s rate=60|100|150 clients=2|3|5 "
    "processes=10 lulls=off timeout=3s|8s attempt-timeout=400ms|1s replace-every=5s secure=off "
    "value-bytes-max=40|200 in-flight-max=65536 unsent-bytes-max=16777216 sessions-spare=0 "
    "requests-max=65536 request-timeout-ms=10000 answer-bytes-max=16777216 "
    "loop-frame-bytes=33554432 journal-pending-bytes=67108864 journal-batch-bytes=4194304 "
    "operation-records-max=65536|65536|65536|150 append-bytes-max=262144 save-entries=16|256|4096 "
    "segment-bytes=131072|1048576 scrub-interval-ms=0 flush-takes=5ms|100ms campaign-pace-us=150 "
    "raft-pace-percent=100|30 net.place=rack|city|city disk.kind=fast|ordinary "
    "snapshot-bytes-per-second=67108864 restart-max=500ms rot-journal=off atlas=nodes "
    "distrust-tears=off deposed-lose-state=off founding-disturbed=off faults-while-founding=off "
    "compactions-lag=off bad-disk=off silent-leader=off all-disks-slow=off "
    "merge-bytes-max=240000 placement-pace-ms=100|300 crash-repartitioning=0|0|2 "
    "mix.set=20 mix.get=10 mix.delete=0 mix.exists=0 mix.scan=0 mix.if-absent=0 mix.if-exists=0 "
    "mix.if-value=0 mix.if-revision=0 mix.if-both=0 "
    "fault.span_max=300ms|1s|3s fault.points.fires=10000 fault.points.burst_max=1";

constexpr std::string_view kTransactionWorkloads =
    "bank append skew counter inserts append-si order scripts";
constexpr std::string_view kTransactionSteps =
    "transaction+intent+_commit+batch_is+reservation+automatic_lock+script_+snapshot_moves";

constexpr std::array kDirectedFocuses{
    DirectedFocus{"transactions", 5, kTransactionWorkloads, kTransactionSteps, "transaction_page"},
    DirectedFocus{
        .name = "large-commits",
        .percent = 3,
        .workloads = "bank append append-si scripts inserts",
        .steps = "piece+large_transaction+intent+undecided",
        .points = "piece",
        .choices = "rate=40|60 older-programs=0",
        .faults = "repartition repartition repartition crash crash move-leader reset reset"},
    DirectedFocus{"shared-keys", 3, "records contention", kTransactionSteps, "piece+no_version",
                  "rate=10"},
    DirectedFocus{"locks", 2, "locks locks sequences invoices ephemerals",
                  "lock+waiter+sequence+ephemeral+hand_over", "ephemeral", "rate=150|300"},
    DirectedFocus{"deadlines", 2, "leases expiry watches",
                  "lease+expir+detached+log_time+watch+events", "lease_+event_batch"},
    DirectedFocus{"reads", 2, "snapshots listings order watches counters",
                  "read_+snapshot_is+timeline+timestamp+horizon+listing", "scan_+names_are",
                  "mix.set=60 mix.get=60 mix.delete=15 mix.scan=15 mix.if-revision=30"},
    DirectedFocus{"hot-key", 1, "counters snapshots watches", "version+timeline", "version",
                  "mix.set=1500 mix.get=50 keys=1 rate=4000 processes=40 time=2s bursts=on "
                  "save-entries=4096 save-bytes=16777216 protocol=native older-programs=0"},
    DirectedFocus{"models", 2, "models", "transaction+lock+lease+script_+watch",
                  "is_short+piece+lease_", "rate=60 clients=8 time=12s"},
    DirectedFocus{"redis", 4, "redis", "redis_+sentinel+units_+batch_is",
                  "lies_in+_parts+redis_page+redis_read+redis_peeked+redis_cursor+seem",
                  "rate=15 restart-max=500ms|5s"},
    DirectedFocus{"etcd", 2, "etcd", "", "etcd_+keyspace_",
                  "rate=25 time=24s keyspace-step=1|1|3|2048"},
    DirectedFocus{"sessions", 2, "rest grpc", "transaction+intent+lock+http",
                  "listing_page+v1_response",
                  "rate=40 time=16s sessions-spare=0|0|1 http-idle-ms=180000|5000"},
    DirectedFocus{.name = "cut-offs",
                  .percent = 1,
                  .workloads = "rest grpc",
                  .steps = "watch",
                  .choices = "sign-of-life-timeouts=1 raft-pace-percent=30 storm-max-seconds=0 "
                             "time=30s rate=10 clients=3|5 older-programs=0",
                  .faults = "cut-off"},
    DirectedFocus{"caches", 2, "usage", "evict+quota+backup", "evict+candidates+quota+usage_",
                  "older-programs=0 time=30s rate=30|100 fault.crash=on fault.crash.every=4s"},
    DirectedFocus{"backups", 2, "backups", "transaction+intent+split+horizon", "backup_",
                  "rate=40 keys=5 mix.delete=5 older-programs=0 heal-all=on fault.restore=on "
                  "fault.restore.every=1s|3s locks=0|0|60 sequences=0|0|60 leases=0|0|60 "
                  "expiry=0|0|60"},
    DirectedFocus{.name = "upgrades",
                  .percent = 2,
                  .workloads =
                      "bank append scripts invoices locks leases watches counters models redis "
                      "etcd records contention usage",
                  .steps = "level+hand",
                  .choices = "older-programs=1|2 upgrade-after=2s|5s time=4s rate=40"},
    DirectedFocus{
        .name = "damage",
        .percent = 3,
        .workloads = "counters",
        .steps = "journal_+faulty+stateless+repair+salvage+snapshot_install",
        .points = "journal_memory",
        .choices =
            "rot-journal=on|on|off rot-journal-crashes=3|1000 older-programs=0 "
            "atlas=nodes|places|places|off distrust-tears=on|off fault.power=on "
            "fault.power.every=1s fault.down_max=1|3 deposed-lose-state=on|off "
            "scrub-interval-ms=0|3000 segment-bytes=81920 rate=60 time=40s loops=1|2|3 "
            "loops-vary=on rot-journal-crash=0 rot-engine-bits=0|0|1|3 salvage-batch-bytes=1|1000 "
            "engine=memory|rocks journal-batch-bytes=512|4194304 "
            "journal-pending-bytes=4096|67108864",
        .faults = "rot rot latent misdirect misdirect isolate sync-error"},
    DirectedFocus{
        .name = "power-losses",
        .percent = 3,
        .workloads = "counters",
        .steps = "journal_+faulty+repair+uncertain",
        .choices = "rot-journal=on rot-journal-crash=0 rot-journal-crashes=1000 rot-engine-bits=0 "
                   "rot-journal-sectors=1|2|6 atlas=places|places|off older-programs=0 "
                   "fault.power=on fault.power.every=200ms|300ms fault.isolate=on "
                   "fault.isolate.every=300ms|500ms fault.down_max=3 fault.span_max=300ms|1s "
                   "raft-pace-percent=15 restart-max=100ms|200ms time=15s rate=200 loops=1 "
                   "engine=memory segment-bytes=81920 merge-bytes-max=4000 garbled-pages=on "
                   "distrust-tears=on|off log-keep-bytes=0|67108864 disk.kind=fast|ordinary|old",
        .faults = "power power rot"},
    DirectedFocus{
        .name = "stores",
        .percent = 2,
        .workloads = "counters watches",
        .steps = "salvage+stateless+scrub",
        .points = "stored_events",
        .choices = "engine=rocks groups=4 buckets=6 keys=40 hot-percent=0 value-bytes-max=1000 "
                   "mix.set=100 rate=60 time=14s loops=1 older-programs=0 flush-interval=300ms "
                   "scrub-interval-ms=200 scrub-bytes-per-second=67108864 log-keep-bytes=0|20000 "
                   "segment-bytes=81920 fault.rot=on fault.rot.every=200ms repartitions=on|off "
                   "merge-bytes-max=4000",
        .faults = "stop stop crash latent"},
    DirectedFocus{.name = "snapshots",
                  .percent = 1,
                  .workloads = "counters append expiry",
                  .steps = "snapshot_",
                  .points = "snapshot_",
                  .choices = "groups=1|1|3 nodes=3|5|5 engine=memory keys=40 rate=150 time=15s "
                             "fault.isolate=on fault.isolate.every=700ms fault.span_max=1s "
                             "raft-pace-percent=15 log-keep-bytes=0 log-keep-entries=5 "
                             "flush-interval=200ms flush-bytes=4096 save-entries=1 "
                             "snapshot-part-bytes=1 retention=500ms revisions=1",
                  .faults = "move-leader move-leader crash"},
    DirectedFocus{.name = "deposed-leaders",
                  .percent = 1,
                  .workloads = "counters counters sequences snapshots append",
                  .steps = "read_",
                  .choices = "mix.get=200 mix.set=60 keys=2 groups=1|2|4 clients=5 rate=100 "
                             "time=30s reads=quorum raft-pace-percent=15 attempt-timeout=200ms "
                             "fault.clock-freeze=on fault.clock-freeze.every=300ms "
                             "fault.span_max=3s fault.down_max=3",
                  .faults = "isolate isolate partition partition one-way bridge"},
    DirectedFocus{.name = "splits-merges",
                  .percent = 2,
                  .workloads = "ephemerals ephemerals locks sequences leases watches counters",
                  .steps = "split+merge+absorb+child",
                  .points = "split_merge",
                  .choices = "fault.repartition=on fault.repartition.every=100ms older-programs=0 "
                             "merge-bytes-max=4000|240000 nodes=3|5 rate=150 time=10s "
                             "value-bytes-max=40 operation-records-max=65536",
                  .faults = "stall crash crash isolate"},
    DirectedFocus{.name = "cut-links",
                  .percent = 1,
                  .workloads = "counters locks watches append",
                  .steps = "relay",
                  .choices = "relays=on older-programs=0 rate=60",
                  .faults = "cut-link"},
    DirectedFocus{.name = "ephemeral-memory",
                  .percent = 1,
                  .workloads = "models",
                  .steps = "ephemeral",
                  .choices =
                      "ephemeral-bytes=300|600|1000 loops=1|2 loops-vary=off groups=1|2 clients=8 "
                      "rate=60 time=10s older-programs=0"},
    DirectedFocus{.name = "stops",
                  .percent = 1,
                  .workloads = "counters watches locks",
                  .steps = "stop",
                  .choices =
                      "fault.stop=on fault.stop.every=1s fault.span_max=30s fault.down_max=3 "
                      "storm-max-seconds=0 time=60s rate=10",
                  .faults = "stall-engine stall-engine stall-disk"},
    DirectedFocus{
        .name = "full-disks",
        .percent = 1,
        .workloads = "counters expiry watches",
        .steps = "disk+journal_+flush+salvage",
        .choices = "fault.full-disk=on fault.full-disk.every=300ms|1s fault.span_max=8s time=20s "
                   "fault.down_max=1|3 merge-bytes-max=4000 nodes=1|3|3|5 "
                   "engine=rocks value-bytes-max=4000|70000 segment-bytes=81920 bad-disk=on "
                   "mix.set=100 mix.delete=40 keys=40 rate=60|200 retention=500ms revisions=1 "
                   "flush-bytes=4096 event-bytes=20000",
        .faults = "stop stop crash stall-disk stall-engine rot"},
    DirectedFocus{.name = "members",
                  .percent = 2,
                  .workloads = "counters locks",
                  .steps = "member+joint+node_+stranger",
                  .points = "member_list",
                  .choices =
                      "fault.members=on fault.members.every=200ms nodes=3|4|5 vacancies=0|1 "
                      "fault.span_max=3s|10s storm-max-seconds=20 operation-records-max=1|65536 "
                      "time=30s rate=20 groups=1|2 founding-disturbed=on|off",
                  .faults = "crash power isolate partition"},
    // Each start may find the journals of an earlier release, and merges them.
    DirectedFocus{.name = "journal-merges",
                  .percent = 1,
                  .workloads = "counters",
                  .steps = "another_layout+laid_out",
                  .choices = "loops=2|3 journals-vary=on older-programs=0 fault.aimed=on "
                             "fault.aimed.gap=200ms fault.crash=on fault.crash.every=500ms rate=30",
                  .faults = "power"},
    DirectedFocus{.name = "copies",
                  .percent = 2,
                  .workloads = "counters locks",
                  .steps = "copy+boot+clone",
                  .choices =
                      "fault.crash=on fault.crash.every=500ms|1s time=20s rate=20 older-programs=0 "
                      "founding-disturbed=on|on|on|off",
                  .faults = "clone clone roll-back roll-back wipe wipe"},
    DirectedFocus{.name = "overload",
                  .percent = 1,
                  .workloads = "redis grpc rest watches ephemerals",
                  .steps = "memory+full+room",
                  .choices =
                      "value-bytes-max=4000 request-memory-bytes=262144 processes=40 bursts=on "
                      "mix.set=200 mix.get=200 mix.scan=40 rate=600 time=4s loops=3 "
                      "protocol=native|redis|grpc|http loop-frame-bytes=1000|20000 "
                      "unsent-bytes-max=0|16777216 answer-bytes-max=20000 client-stall-ms=500 "
                      "event-bytes=20000 net.window_bytes=16384 net.ns_per_kib=80000",
                  .faults = "stall clog slow-link black-hole stall-disk"},
    DirectedFocus{.name = "bursts",
                  .percent = 1,
                  .workloads = "grpc counters watches",
                  .steps = "memory+full+room",
                  .choices = "value-bytes-max=4000 request-memory-bytes=262144 processes=200 "
                             "bursts=on mix.set=200 mix.get=200 rate=1000 time=2s groups=2 loops=2 "
                             "protocol=native|native|grpc requests-max=16 unsent-bytes-max=0 "
                             "loop-frame-bytes=1000 net.window_bytes=16384 net.ns_per_kib=80000",
                  .faults = "stall clog slow-link stall-disk"},
    DirectedFocus{.name = "thin-links",
                  .percent = 1,
                  .workloads = "locks counters",
                  .steps = "forward+would_wait",
                  .choices = "value-bytes-max=20000 processes=200 clients=8 keys=300 mix.set=400 "
                             "rate=600 time=4s timeout=1s protocol=native net.place=city "
                             "net.window_bytes=16384 net.ns_per_kib=5000000",
                  .faults = "stall move-leader reset"},
    // A reply is lost, and the ephemeral store has moved before the retry.
    DirectedFocus{.name = "hand-overs",
                  .percent = 1,
                  .workloads = "ephemerals",
                  .steps = "ephemeral+hand_over",
                  .choices = "fault.clog=on fault.clog.every=150ms fault.clients_too=on "
                             "fault.span_max=1s attempt-timeout=400ms "
                             "older-programs=0 protocol=native groups=1|1|3 rate=300 time=16s "
                             "fault.move-leader.every=150ms",
                  .faults = "move-leader"}};

void preset_each(Spec& spec, std::string_view choices) {
  for (const std::string& choice : split_list(choices, ' ')) {
    const std::vector<std::string> parts = split_list(choice, '=');
    const std::vector<std::string> values = split_list(parts[1], '|');
    spec.preset(parts[0], values[spec.stream(parts[0]).below(values.size())]);
  }
}

std::vector<std::string> one_or_two(std::string_view names, RandomStream random) {
  const std::vector<std::string> all = split_list(names, ' ');
  std::vector<std::string> drawn(random.chance(3, 4) ? 2 : 1);
  for (std::string& each : drawn) each = all[random.below(all.size())];
  return drawn;
}

}  // namespace

std::span<const DirectedFocus> directed_focuses() {
  return kDirectedFocuses;
}

void preset_choices(const DirectedFocus& focus, Spec& spec, bool draws_faults) {
  preset_each(spec, kDirectedChoices);
  for (const Family* family : families()) spec.preset(std::string(family->name()), "0");
  preset_each(spec, "snapshots=0|0|0|15");
  for (const std::string& name : one_or_two(focus.workloads, spec.stream("focus-workloads")))
    spec.preset(name, "100");
  if (!focus.steps.empty()) spec.preset("fault.aimed.steps", std::string(focus.steps));
  if (!focus.points.empty()) spec.preset("fault.points.favoured", std::string(focus.points));
  if (draws_faults) {
    preset_each(spec, "faults.level=none fault.points=on|on|on|on|off fault.aimed=on|on|on|off");
    for (const std::string& kind : one_or_two(focus.faults, spec.stream("focus-faults"))) {
      const bool is_mild = kind == "repartition" || kind == "move-leader" || kind == "reset";
      const char* pace = is_mild ? "150ms|300ms|600ms" : kind == "pause" ? "6s" : "1s|2s|4s";
      preset_each(spec, fmt::format("fault.{0}=on fault.{0}.every={1}", kind, pace));
    }
  }
  for (const std::string& choice : split_list(focus.choices, ' '))
    if (draws_faults || !choice.starts_with("fault.")) preset_each(spec, choice);
}

}  // namespace kahuna::sim
