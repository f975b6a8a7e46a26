#include "sim/workloads/directed.h"

#include <fmt/core.h>

#include <array>

#include "sim/workloads/family.h"

namespace kahuna::sim {
namespace {

// Requests succeed under these, unless a fault strikes.
constexpr std::string_view kDirectedChoices =
    "nodes=3|3|3|3|5 vacancies=0 groups=2|3|4 time=8s|12s|16s rate=60|100|150 clients=2|3|5 "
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
    DirectedFocus{"transactions", 6, kTransactionWorkloads, kTransactionSteps, "transaction_page"},
    DirectedFocus{.name = "large-commits",
                  .percent = 3,
                  .workloads = "bank append append-si scripts inserts",
                  .steps = "piece+large_transaction+intent+undecided",
                  .points = "piece",
                  .choices = "rate=40|60 older-programs=0",
                  .faults = "repartition repartition repartition crash crash move-leader reset"},
    DirectedFocus{"shared-keys", 3, "records contention", kTransactionSteps, "piece+no_version",
                  "rate=10"},
    DirectedFocus{"locks", 3, "locks locks sequences ephemerals",
                  "lock+waiter+sequence+ephemeral+hand_over", "ephemeral", "rate=150|300"},
    DirectedFocus{"deadlines", 3, "leases expiry watches",
                  "lease+expir+detached+log_time+watch+events", "lease_+event_batch"},
    DirectedFocus{"reads", 2, "snapshots listings order watches counters",
                  "read_+snapshot_is+timeline+timestamp+horizon+listing", "scan_+names_are",
                  "mix.set=60 mix.get=60 mix.delete=15 mix.scan=15 mix.if-revision=30"},
    DirectedFocus{"hot-key", 1, "counters snapshots watches", "version+timeline", "version",
                  "mix.set=1500 mix.get=50 keys=1 rate=4000 processes=40 time=2s bursts=on "
                  "save-entries=4096 save-bytes=16777216 protocol=native older-programs=0"},
    DirectedFocus{"models", 3, "models", "transaction+lock+lease+script_+watch",
                  "is_short+piece+lease_", "rate=60 clients=8 time=12s"},
    DirectedFocus{"redis", 4, "redis", "redis_+sentinel+units_+batch_is",
                  "lies_in+_parts+redis_page+redis_read+redis_peeked+seem", "rate=15"},
    DirectedFocus{"etcd", 3, "etcd", "", "etcd_+keyspace_", "rate=25 time=24s"},
    DirectedFocus{"sessions", 4, "rest grpc", "transaction+intent+lock+http",
                  "listing_page+v1_response", "rate=40 time=16s"},
    DirectedFocus{"caches", 3, "usage", "evict+quota+backup", "evict+candidates+quota+usage_",
                  "older-programs=0"},
    DirectedFocus{"backups", 3, "backups", "transaction+intent+split+horizon", "backup_",
                  "rate=40 keys=5 mix.delete=5 older-programs=0 heal-all=on fault.restore=on "
                  "fault.restore.every=1s|3s locks=0|0|60 sequences=0|0|60 leases=0|0|60 "
                  "expiry=0|0|60"},
    DirectedFocus{.name = "upgrades",
                  .percent = 3,
                  .workloads = "bank append scripts locks leases watches counters models redis "
                               "etcd records contention usage",
                  .steps = "level+hand",
                  .choices = "older-programs=1|2 upgrade-after=2s|5s time=4s rate=40 nodes=3"},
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
            "engine=memory|rocks journal-batch-bytes=512|4194304",
        .faults = "rot rot latent misdirect isolate sync-error"},
    DirectedFocus{.name = "full-disks",
                  .percent = 1,
                  .workloads = "counters expiry watches",
                  .steps = "disk+journal_+flush+salvage",
                  .choices =
                      "fault.full-disk=on fault.full-disk.every=1s fault.span_max=8s time=25s "
                      "engine=rocks value-bytes-max=4000|70000 segment-bytes=81920 bad-disk=on "
                      "mix.set=100 mix.delete=40 keys=40 rate=60 retention=500ms revisions=1 "
                      "flush-bytes=4096 event-bytes=20000",
                  .faults = "stop stop crash stall-disk stall-engine rot"},
    DirectedFocus{.name = "members",
                  .percent = 2,
                  .workloads = "counters locks",
                  .steps = "member+joint+node_+stranger",
                  .points = "member_list",
                  .choices = "fault.members=on fault.members.every=300ms nodes=4|5 vacancies=0|1|1 "
                             "time=30s rate=20 groups=1|2 founding-disturbed=on|off",
                  .faults = "crash power isolate partition"},
    DirectedFocus{
        .name = "copies",
        .percent = 1,
        .workloads = "counters locks",
        .steps = "copy+boot+clone",
        .choices = "fault.crash=on fault.crash.every=1s time=30s rate=20 founding-disturbed=on|off",
        .faults = "clone clone roll-back wipe"},
    DirectedFocus{.name = "overload",
                  .percent = 2,
                  .workloads = "redis grpc rest watches ephemerals",
                  .steps = "memory+full+room",
                  .choices =
                      "value-bytes-max=4000 request-memory-bytes=262144 processes=40 bursts=on "
                      "mix.set=200 mix.get=200 mix.scan=40 rate=600 time=4s loops=3 "
                      "protocol=native|redis|grpc|http loop-frame-bytes=1000|20000 "
                      "unsent-bytes-max=0|16777216 answer-bytes-max=20000 client-stall-ms=500 "
                      "event-bytes=20000 net.window_bytes=16384 net.ns_per_kib=80000",
                  .faults = "stall clog slow-link black-hole stall-disk"}};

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
