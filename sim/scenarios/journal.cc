// Scenarios for the journal of one node: appends of several batches, segments that are read.
#include <array>
#include <optional>

#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// The tail of a deposed leader is replaced by an append that takes several batches, and power fails
// between two of them. The first batch's state of the group must hold without the second.
void dies_inside_an_append(Stage& s) {
  constexpr int kDeaths = 5;
  int died = 0;
  for (int round = 0; round < 30 && died < kDeaths && s.going(); ++round) {
    const size_t old = s.settle();
    s.isolate(old);
    s.run(Duration::millis(50));
    s.cut_clients(old);
    s.until("another leader commits more than the deposed one has written", [&] {
      auto lead = s.leader_but(old);
      return lead && s.commit(*lead) > s.last(old) + 5;
    });
    s.crash_between_batches(old);
    s.heal();
    if (s.happens([&] { return !s.up(old); }, Duration::seconds(3))) {
      ++died;
      s.run(Duration::millis(10));
      s.start(old);
      s.must("it is back", [&] { return s.hosts(old); });
    }
    s.spare(old);
  }
  s.prove("deposed leaders lost power between two batches of an append", died == kDeaths);
  s.settle();
}

// The partition that is written to least.
uint64_t idle_partition(const Stage& s, size_t node, uint64_t partitions) {
  uint64_t idle = 1;
  for (uint64_t group = 2; group <= partitions; ++group)
    if (s.last(node, group) < s.last(node, idle)) idle = group;
  return idle;
}

// A node is elected by a partition that is idle otherwise, and cut off with the first entry of its
// term, which no other node gets. Another leader's takes its place. Nothing when it went otherwise.
std::optional<raft::LogPosition> replace_an_entry(Stage& s, size_t node, uint64_t group) {
  bool sends = false;
  s.on_message([&](size_t from, const raft::Message& m) {
    if (sends || from != node || m.group.value() != group || m.entries.empty()) return;
    sends = true;
    s.soon([&s, node] {
      for (size_t other : s.others(node)) s.deafen(other);
      s.isolate(node);
    });
  });
  s.hand_over(group, node);
  const bool led = s.happens([&] { return sends; }, Duration::seconds(5));
  s.on_message({});
  if (!led) return std::nullopt;
  s.run(Duration::millis(20));
  const raft::LogPosition orphan = s.status(node, group).last;
  for (size_t other : s.others(node)) s.deafen(other, false);
  s.until("another leader has committed an entry in that place", [&] {
    auto lead = s.leader_but(node, group);
    return lead && s.term(*lead, group) > orphan.term.value() &&
           s.commit(*lead, group) >= orphan.index.value();
  });
  s.heal();
  s.until("it has replaced its own", [&] {
    return s.status(node, group).last.term > orphan.term &&
           s.status(node, group).durable >= orphan.index;
  });
  const raft::LogPosition now = s.status(node, group).last;
  return now.index == orphan.index ? std::optional(now) : std::nullopt;
}

// The entry that replaced a deposed leader's is lost on the disk while the node runs; then the live
// entries of its segment are copied forward, and the node restarts.
void copies_around_a_lost_entry(Stage& s) {
  constexpr size_t kBits = 20;
  size_t copied = 0;
  s.await_headers();
  const size_t away = s.others(s.settle())[0];
  const uint64_t group = idle_partition(s, away, 3);
  s.crash(away);  // so that the others keep their logs
  for (int round = 0; round < 10 && copied == 0 && s.going(); ++round) {
    s.until("there is a leader", [&] { return s.leader(group).has_value(); });
    size_t node = s.random().below(s.nodes());
    while (node == away || s.leads(node, group)) node = (node + 1) % s.nodes();
    const auto entry = replace_an_entry(s, node, group);
    if (!entry || !s.lose_entry(node, group, *entry)) continue;
    s.hold("journal_memory_lacks_an_entry", node);
    const uint64_t before = s.probe("journal_copies_around_damage");
    copied += s.happens([&] { return s.probe("journal_copies_around_damage") > before; },
                        Duration::seconds(60));
    s.run(Duration::seconds(1));
    s.hold("journal_memory_lacks_an_entry", node, false);
    s.crash(node, CrashKind::kProcess);
    s.damage_engine(node, kBits);  // so that it goes by its log alone
    s.start(node);
    s.must("it is back, and repaired", [&] { return s.whole(node, group); });
  }
  s.prove("segments were copied from around lost entries", copied > 0);
  s.start(away);
  s.settle(group);
}

// A founder receives nothing until the others have committed entries in all partitions. Power then
// fails between the batches that hold the first entries of its logs, again and again.
void dies_before_its_first_entries(Stage& s) {
  constexpr uint64_t kGroups = 24;
  constexpr size_t kLate = 2;
  constexpr int kRounds = 20;
  const auto has_empty_log = [&] {
    for (uint64_t group = 1; group <= kGroups; ++group)
      if (s.last(kLate, group) <= raft::kFoundingBase.index.value()) return true;
    return false;
  };
  s.deafen(kLate);
  s.until("the others have committed entries in all partitions", [&] {
    for (uint64_t group = 1; group <= kGroups; ++group)
      if (s.commit(0, group) <= raft::kFoundingBase.index.value()) return false;
    return s.hosts(kLate);
  });
  int died = 0;
  for (int round = 0; round < kRounds && has_empty_log() && s.going(); ++round) {
    s.crash_between_batches(kLate);
    s.deafen(kLate, false);
    if (!s.happens([&] { return !s.up(kLate); }, Duration::seconds(10))) break;
    ++died;
    s.deafen(kLate);
    s.start(kLate);
    s.must("it is back", [&] { return s.hosts(kLate, kGroups); });
  }
  s.spare(kLate);
  s.deafen(kLate, false);
  s.prove("it lost power between two batches while it had empty logs", died > 0);
  s.settle();
}

// The only node loses a recent entry of one partition, which stops for good. The other partitions
// must serve the locks and sequences that they store, wherever keys of these names would lie.
void one_partition_stops(Stage& s) {
  constexpr uint64_t kGroups = 3;
  const uint64_t group = 1 + s.random().below(kGroups);
  s.writes_go_on("clients use all locks and sequences", 100);
  for (int round = 0; round < 20 && s.whole(0, group) && s.going(); ++round) {
    s.run(Duration::millis(100));
    const raft::Status before = s.status(0, group);
    if (before.durable != before.last.index) continue;
    // A garbled last write passes for torn (docs/reference/guarantees.md), so a later one must follow the entry.
    // With one loop, all partitions share its journal.
    std::array<Index, kGroups + 1> ends;
    for (uint64_t each = 0; each <= kGroups; ++each) ends[each] = s.status(0, each).last.index;
    const auto has_later_write = [&] {
      for (uint64_t each = 0; each <= kGroups; ++each)
        if (s.status(0, each).durable > ends[each]) return true;
      return false;
    };
    if (!s.happens(has_later_write, Duration::seconds(5))) continue;
    s.crash(0, CrashKind::kProcess);
    s.lose_entry(0, group, before.last);
    s.start(0);
    s.must("it is back", [&] { return s.hosts(0, group); });
  }
  s.prove("the partition has lost an entry", !s.whole(0, group));
}

constexpr Scenario kJournalScenarios[] = {
    {"journal-partial-append",
     "power fails between two batches of an append that replaces a deposed leader's entries",
     "disk.kind=fast,journal-batch-bytes=512,append-bytes-max=1,value-bytes-max=1000", "batching",
     dies_inside_an_append},
    {"journal-replaced-entry",
     "the entry that a lost one had replaced is not copied out of its segment",
     "nodes=5,loops=1,groups=3,keys=1,rate=300,segment-bytes=1048576,copy-forward-segments=2,save-"
     "entries="
     "16,flush-bytes=4096,flush-interval=200ms,log-keep-bytes=8000,log-keep-entries=1000000,"
     "log-keep-total-bytes=1073741824,operation-records-max=1000,quiesce=off",
     "batching", copies_around_a_lost_entry},
    {"journal-early-commit",
     "power fails between a commit index and the first entries of a log: the node returns",
     "groups=24,loops=1,journal-batch-bytes=512,quiesce=off,flush-interval=1000s,flush-bytes="
     "100000000",
     "batching", dies_before_its_first_entries, true},
    {"journal-lost-entry",
     "a lone node loses an entry of one partition: the others serve locks and sequences",
     "nodes=1,loops=1,groups=3,locks=60,sequences=60,flush-interval=1000s,flush-bytes=100000000",
     "", one_partition_stops},
};

// --- the one journal of a node with several event loops ---

constexpr uint64_t kSharingGroups = 6;

void settle_all(Stage& s) {
  for (uint64_t group = 0; group <= kSharingGroups; ++group) s.settle(group);
}

// Idle partitions of other loops pin the oldest segment. Their entries come from those loops, or
// from the disk while one of them hangs.
void copies_for_other_loops(Stage& s) {
  s.must_hit("entries of other loops are copied forward", "journal_copies_from_another_loop", {},
             Duration::seconds(240));
  const size_t node = s.random().below(s.nodes());
  s.pause_loop(node, 1 + s.random().below(2));
  s.run(Duration::seconds(3));
  s.resume(node);
  const uint64_t recycled = s.probe("journal_recycles") + (6 * s.nodes());
  s.must(
      "segments are used again", [&] { return s.probe("journal_recycles") > recycled; },
      Duration::seconds(120));
  for (size_t each = 0; each < s.nodes(); ++each) s.crash(each);
  for (size_t each = 0; each < s.nodes(); ++each) s.start(each);
  settle_all(s);
}

// The journal finds the disk full after other loops have accepted appends.
void fills_with_accepted_appends(Stage& s) {
  for (int round = 0; round < 3 && s.going(); ++round) {
    const size_t node = s.random().below(s.nodes());
    const uint64_t waits = s.probe("append_of_another_loop_waits");
    s.disk(node).set_full(true);
    s.happens([&] { return s.probe("append_of_another_loop_waits") > waits; },
              Duration::seconds(30));
    s.run(Duration::seconds(1));
    s.disk(node).set_full(false);
    settle_all(s);
    s.writes_go_on("the cluster serves again");
  }
  s.prove("appends waited for room", s.probe("append_of_another_loop_waits") > 0);
}

// A node with a journal for each loop has no room for their copy.
void starts_without_room(Stage& s) {
  s.repeat_until_hit("journals_stay_apart_on_a_full_disk", 60, [&] {
    const size_t node = s.random().below(s.nodes());
    s.run(Duration::millis(300));
    s.crash(node, CrashKind::kProcess);
    const uint64_t copies = s.probe("journals_laid_out_anew");
    s.start(node);
    s.happens([&] { return s.hosts(node) || s.probe("journals_laid_out_anew") > copies; },
              Duration::seconds(5));
    s.disk(node).set_full(true);
    s.run(Duration::millis(static_cast<int64_t>(s.random().between(1, 500))));
    s.disk(node).set_full(false);
    s.run(Duration::seconds(1));
    if (!s.up(node)) s.start(node);
    s.must("it is back", [&] { return s.hosts(node); });
  });
  settle_all(s);
}

constexpr std::array kSharedJournalScenarios = {
    Scenario{"journal-shared-copies",
             "idle partitions of other event loops pin the oldest segment, and one loop hangs",
             "loops=3,loops-vary=off,groups=6,rate=1000,keys=1,segment-bytes=131072,"
             "save-entries=16,flush-bytes=4096,flush-interval=200ms",
             "batching", copies_for_other_loops},
    Scenario{"journal-shared-full",
             "the disk fills up while appends of other event loops are on their way to the journal",
             "loops=3,loops-vary=off,groups=6,buckets=6,keys=30,rate=500,segment-bytes=131072,"
             "value-bytes-max=4000,save-entries=16,flush-bytes=100000",
             "drift", fills_with_accepted_appends},
    Scenario{"journal-merge-full",
             "a node without room for one journal keeps a journal for each event loop",
             "loops=3,loops-vary=off,journals-vary=on,groups=6,segment-bytes=131072,engine=memory,"
             "value-bytes-max=4000,flush-interval=1000s,flush-bytes=100000000",
             "drift", starts_without_room},
};

}  // namespace

std::span<const Scenario> journal_scenarios() {
  return kJournalScenarios;
}

std::span<const Scenario> shared_journal_scenarios() {
  return kSharedJournalScenarios;
}

}  // namespace kahuna::sim
