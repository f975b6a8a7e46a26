// Scenarios for the one journal of a node with several event loops.
#include <array>

#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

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
    Scenario{"journal-shared-copies", "",
             "idle partitions of other event loops pin the oldest segment, and one loop hangs",
             "loops=3,loops-vary=off,groups=6,rate=1000,keys=1,segment-bytes=131072,"
             "save-entries=16,flush-bytes=4096,flush-interval=200ms",
             "batching", copies_for_other_loops},
    Scenario{"journal-shared-full", "",
             "the disk fills up while appends of other event loops are on their way to the journal",
             "loops=3,loops-vary=off,groups=6,buckets=6,keys=30,rate=500,segment-bytes=131072,"
             "value-bytes-max=4000,save-entries=16,flush-bytes=100000",
             "drift", fills_with_accepted_appends},
    Scenario{"journal-merge-full", "",
             "a node without room for one journal keeps a journal for each event loop",
             "loops=3,loops-vary=off,journals-vary=on,groups=6,segment-bytes=131072,engine=memory,"
             "value-bytes-max=4000,flush-interval=1000s,flush-bytes=100000000",
             "drift", starts_without_room},
};

}  // namespace

std::span<const Scenario> shared_journal_scenarios() {
  return kSharedJournalScenarios;
}

}  // namespace kahuna::sim
