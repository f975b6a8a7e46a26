// Clusters whose members run different versions of the program.
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// One member after the other comes back with a newer program.
void replaced_one_by_one(Stage& s) {
  s.settle();
  for (size_t node = 0; node < s.nodes(); ++node) {
    s.must("the level waits for all members", s.probe("level_rises") == 0);
    s.restart(node);
    s.writes_go_on("clients write");
  }
  s.must("the level rises", [&] { return s.probe("level_rises") > 0; });
  s.writes_go_on("clients write");
  s.settle();
  // The writes of the new level are read back.
  s.restart(s.random().below(s.nodes()));
  s.writes_go_on("clients write");
}

// The last of the older programs was away for so long that it is sent a state by a newer one.
void older_member_is_sent_a_state(Stage& s) {
  const size_t behind = s.leave_one_behind();
  const Index had = s.status(s.others(behind)[0]).base.index;
  for (size_t node : s.others(behind)) {
    s.restart(node);
    s.restart(node);
  }
  // A restart brings back entries of the log that were compacted.
  s.until("the others have compacted their logs again", [&] {
    return s.status(s.others(behind)[0]).base.index > had &&
           s.status(s.others(behind)[1]).base.index > had;
  });
  s.must_hit("the older program takes the state", "snapshot_installed", [&] { s.start(behind); });
  s.writes_go_on("clients write");
  s.must("the level waits for all members", s.probe("level_rises") == 0);
  s.settle();
  s.restart(behind);
  s.must("the level rises", [&] { return s.probe("level_rises") > 0; });
  s.writes_go_on("clients write");
}

void taken_back_under_a_hold(Stage& s) {
  const auto restart_all = [&] {
    for (size_t node = 0; node < s.nodes(); ++node) {
      s.restart(node);
      s.writes_go_on("clients write");
    }
    s.settle();
    s.run(Duration::seconds(3));
  };
  s.settle();
  restart_all();
  s.must("the hold is on record", s.downgrade());
  restart_all();
  s.upgrade();
  restart_all();
  s.must("the level waits for its release", s.probe("level_rises") == 0);
  s.release_level();
  s.must("the level rises to the top, though all nodes still ask for a hold",
         [&] { return s.state(0, kMeta) && s.state(0, kMeta)->level() == kCurrentSemanticLevel; });
  s.writes_go_on("clients write");
}

constexpr Scenario kUpgradeScenarios[] = {
    {"upgrade-rolling",
     "members are started with a newer program one by one, and then the level rises",
     "older-programs=1", "", replaced_one_by_one},
    {"upgrade-snapshot", "a newer program sends its state to an older one",
     "older-programs=2,log-keep-bytes=1000,log-keep-entries=5,flush-interval=200ms,save-entries=1",
     "", older_member_is_sent_a_state},
    {"upgrade-hold", "all members are upgraded under a hold, go back, and are upgraded for good",
     "older-programs=1,holds-level=on", "", taken_back_under_a_hold},
};

}  // namespace

std::span<const Scenario> upgrade_scenarios() {
  return kUpgradeScenarios;
}

}  // namespace kahuna::sim
