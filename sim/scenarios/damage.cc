// What disks have lost, and may not be missed in what is answered: rotten, wiped, of an earlier
// boot.
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// What a node says of a partition that damage has stopped.
constexpr std::string_view kOnAMajority = "serves nothing until an intact replica is back";
constexpr std::string_view kNoState = "there is no leader to fetch it from";

// The third of three is cut off, and lacks what the other two commit.
size_t cut_off_the_third(Stage& s, size_t lead, size_t other) {
  const size_t behind = 3 - lead - other;
  s.isolate(behind);
  s.until("entries are committed that one replica never had",
          [&] { return s.leads(lead) && s.commit(other) > s.last(behind) + 5; });
  return behind;
}

// Who starts at `lead` asks the other for its vote in a later term, and never hears the answer.
void ask_in_a_later_term(Stage& s, size_t lead, size_t behind) {
  s.crash(lead, CrashKind::kProcess);
  s.mend(lead, behind);
  const uint64_t term = s.term(behind);
  s.on_message([&s, lead, behind](size_t node, const raft::Message& m) {
    if (node == lead && m.kind == raft::MessageKind::kVote && m.group.value() == 1)
      s.soon([&s, lead, behind] { s.cut(behind, lead); });
  });
  s.start(lead);
  s.until("it is asked for its vote in a later term", [&] { return s.term(behind) > term; });
  s.on_message({});
}

// An entry is acknowledged by two of three; one copy rots, the other's node stops. The third, which
// never had it, must not be elected by the one that may have lost it, not even if it knows a later
// term.
void lose_what_the_third_lacks(Stage& s, bool later_term) {
  s.await_headers();
  bool faulty = false;
  for (int round = 0; round < 20 && !faulty && s.going(); ++round) {
    size_t lead = s.settle();
    size_t rotten = s.others(lead)[s.random().below(2)];
    size_t behind = cut_off_the_third(s, lead, rotten);
    s.crash(rotten);
    s.damage_newest(rotten);
    if (later_term) ask_in_a_later_term(s, lead, behind);
    s.pause(lead);
    s.mend(rotten, behind);
    s.start(rotten);
    s.until("the damaged one is back", [&] { return s.hosts(rotten); });
    faulty = !s.whole(rotten);
    s.run(Duration::seconds(5));
    s.resume(lead);
    s.heal();
    s.must("the damage is repaired", [&] { return s.whole(rotten); });
  }
  s.prove("a replica voted with a damaged log", faulty);
}

void faulty_tail_votes(Stage& s) {
  lose_what_the_third_lacks(s, false);
}
void faulty_tail_and_a_later_term(Stage& s) {
  lose_what_the_third_lacks(s, true);
}

// The last synced batch rots on a node that is down: it is no torn tail.
void rotten_tail(Stage& s) {
  s.await_headers();
  s.run(Duration::millis(200));  // for the headers that wait already
  s.repeat_until_hit("journal_faulty_body", 60, [&] {
    size_t node = s.random().below(s.nodes());
    s.crash(node);
    s.damage_newest(node);
    s.start(node);
    s.must("it is back, and repaired", [&] { return s.whole(node); });
  });
  s.settle();
  for (size_t node = 0; node < s.nodes(); ++node)
    s.must("no node reports a loss", !s.said(node, kOnAMajority));
}

// Two of three hold what was acknowledged; one of them is wiped, the other stops. The wiped one is
// nobody's voter under its old name.
void wiped_returns(Stage& s) {
  size_t lead = s.settle();
  size_t wiped = s.others(lead)[s.random().below(2)];
  size_t behind = cut_off_the_third(s, lead, wiped);
  s.crash(wiped);
  s.wipe(wiped);
  s.pause(lead);
  s.mend(wiped, behind);
  s.start(wiped);
  s.run(Duration::seconds(10));
  s.must("the wiped node elected no leader", !s.leader());
  s.resume(lead);
  s.heal();
  s.writes_go_on("the two that forgot nothing serve");
}

// ... the same with a disk as it was some boots ago. What it has forgotten it does not make up for
// by booting so often that it outruns the number of the boot that the others have on record. Who
// restarts with it has the record in its log, and does not know that it is committed.
void roll_back(Stage& s, int boots_alone, bool all_restart = false) {
  size_t lead = s.settle();
  size_t old = s.others(lead)[s.random().below(2)];
  DiskImage image = s.image(old);
  image.entries.erase("progress");  // so only its boots expose the copy
  if (all_restart) {
    s.lead_all(lead);
    s.run(Duration::seconds(1));  // the boots so far are on record
  }
  const uint64_t recorded = s.last(lead, kMeta);
  for (int boot = all_restart ? 1 : 0; boot < 2;
       ++boot) {  // of a second one the first would be known
    s.crash(old, CrashKind::kProcess);
    s.start(old);
    s.until("it boots again", [&] { return s.hosts(old); });
    uint64_t before = s.writes_done();
    s.until("and serves", [&] { return s.writes_done() > before + 20; });
  }
  lead = s.settle();
  if (old == lead) return s.prove("the one to be rolled back follows", false);
  uint64_t refused = s.probe("earlier_boot_refused");
  if (all_restart) {
    s.until("all have its boot on record", [&] {
      return s.last(lead, kMeta) > recorded &&
             s.status(3 - lead - old, kMeta).durable.value() >= s.last(lead, kMeta);
    });
  }
  size_t behind = cut_off_the_third(s, lead, old);
  s.crash(old);
  s.roll_back(old, image);
  if (boots_alone > 0) s.isolate(old);
  for (int boot = 0; boot < boots_alone; ++boot) {
    s.start(old);
    s.until("it boots while cut off", [&] { return s.hosts(old); });
    s.crash(old, CrashKind::kProcess);
  }
  if (all_restart) {
    s.crash(lead, CrashKind::kProcess);
    s.crash(behind, CrashKind::kProcess);
    s.start(behind);
    s.until("the one that lacks entries is back", [&] { return s.hosts(behind); });
  } else {
    s.pause(lead);
  }
  s.mend(old, behind);
  s.start(old);
  s.run(Duration::seconds(10));
  s.must("the rolled-back node elected no leader", !s.leader());
  s.prove("its earlier boot was noticed", s.probe("earlier_boot_refused") > refused);
  if (all_restart) {
    s.prove("by the log", s.probe("unapplied_boot_contradicts") > 0);
    s.start(lead);
  }
  s.resume(lead);
  s.heal();
  s.writes_go_on("the two that forgot nothing serve");
}

void rolled_back_returns(Stage& s) {
  roll_back(s, 0);
}
void rolled_back_boots_on(Stage& s) {
  roll_back(s, 6);
}
void rolled_back_and_all_restart(Stage& s) {
  roll_back(s, 0, true);
}

// Both copies of two batches rot on a node that is down, and with them its latest term and vote, for
// all it knows. It does not vote by what is left.
void vote_is_lost(Stage& s) {
  s.await_headers();
  uint64_t refused = s.probe("sim_damaged_node_refuses_to_boot");
  size_t lead = s.settle();
  size_t node = s.others(lead)[s.random().below(2)];
  auto refuses = [&] { return s.probe("sim_damaged_node_refuses_to_boot") > refused; };
  for (int round = 0; round < 10 && !refuses() && s.going(); ++round) {
    s.run(Duration::millis(500));
    s.crash(node);
    s.lose_newest(node, 2);
    s.start(node);
    s.happens(refuses, Duration::seconds(5));
  }
  s.prove("it refuses to start", refuses());
  s.run(Duration::seconds(5));
  s.must("and takes no part", !s.hosts(node));
  s.writes_go_on("the others serve");
}

// Somebody removes the log of a node that is down, to make room: it has forgotten its votes, and
// does not go on as if there had been none.
void log_is_removed(Stage& s) {
  const uint64_t refused = s.probe("sim_damaged_node_refuses_to_boot");
  const size_t lead = s.settle(), node = s.others(lead)[s.random().below(2)];
  s.run(Duration::millis(500));
  s.crash(node);
  s.lose_journals(node);
  s.start(node);
  s.must(
      "it refuses to start", [&] { return s.probe("sim_damaged_node_refuses_to_boot") > refused; },
      Duration::seconds(5));
  s.writes_go_on("the others serve");
}

// Files of a node's engine rot while it runs: it stops, begins with a new engine, and is brought up
// by the others, who serve all the while.
void engine_rots(Stage& s) {
  s.repeat_until_hit(
      "engine_is_rebuilt", 40,
      [&] {
        size_t lead = s.settle();
        size_t node = s.random().chance(1, 3) ? lead : s.others(lead)[s.random().below(2)];
        s.crash(node, CrashKind::kProcess);
        s.damage_engine(node, 3);
        s.start(node);
        s.must("it is back, with a state",
               [&] { return s.hosts(node) && !s.status(node).stateless; });
        s.run(Duration::seconds(2));
      },
      2);
  s.until("states were fetched", [&] { return s.probe("snapshot_installed") > 0; });
  s.settle();
}

// A leader is cut off and takes what nobody else has; then its node loses its engine. Without a
// state, and with that end of its log, it hears the next leader. Entries are lost on the way, so
// the leader asks how far the logs agree, and sends none along. That says nothing of what lies
// behind.
void deposed_loses_its_state(Stage& s) {
  s.repeat_until_hit("raft_stateless_is_asked_below_its_tail", 40, [&] {
    const size_t old = s.settle();
    s.until("its log does not hold all of its state any more",
            [&] { return s.status(old).base.index > raft::kFoundingBase.index; });
    s.isolate(old);
    s.until("its log ends with unreplicated entries",
            [&] { return s.status(old).durable.value() > s.commit(old) + 2 || !s.leads(old); });
    s.until("another leads, and has committed more", [&] {
      const auto next = s.leader_but(old);
      return next && s.commit(*next) > s.last(old);
    });
    s.crash(old, CrashKind::kProcess);
    s.damage_engine(old, 20);
    auto lose_what_it_is_sent = [&](bool on) {
      s.hold("entries_are_lost", old, on);
      for (size_t other : s.others(old)) s.hold("snapshot_part_is_lost", other, on);
    };
    lose_what_it_is_sent(true);
    s.heal();
    s.start(old);
    const uint64_t asked = s.probe("raft_stateless_is_asked_below_its_tail");
    s.happens([&] { return s.probe("raft_stateless_is_asked_below_its_tail") > asked; },
              Duration::seconds(5));
    lose_what_it_is_sent(false);
    s.must("it is back, with a state", [&] { return s.hosts(old) && !s.status(old).stateless; });
  });
}

// Two places of an engine rot: partitions that they are not of keep their states.
void engine_rots_in_part(Stage& s) {
  s.repeat_until_hit("engine_salvage_keeps_some_partitions", 120, [&] {
    s.settle();
    s.run(Duration::seconds(1));
    const size_t node = s.random().below(s.nodes());
    const uint64_t anew = s.probe("engine_is_rebuilt"),
                   full = s.probe("engine_salvage_has_no_room");
    s.crash(node, CrashKind::kProcess);
    s.damage_engine(node, 2);
    s.start(node);
    // On the way, now and then, again.
    for (size_t times = s.random().below(4); times > 0 && s.crash_while_writing(node); --times)
      s.start(node);
    s.must("it is back, with its states", [&] {
      for (uint64_t group = 1; group <= 4; ++group)
        if (!s.hosts(node, group) || s.status(node, group).stateless) return false;
      return true;
    });
    const uint64_t refused = s.probe("engine_salvage_has_no_room") - full;
    s.must("without room it gave nothing up, and began again",
           refused == 0 || s.probe("engine_is_rebuilt") > anew + refused);
    s.run(Duration::seconds(2));
  });
  s.prove("states were kept", s.probe("engine_salvage_keeps_a_partition") > 0);
  s.settle();
}

// Logs rot beneath nodes that run: they notice, and write anew what they need of it, so that a node
// that loses power later has lost nothing of its log.
void rot_is_scrubbed(Stage& s) {
  uint64_t found = s.probe("node_scrub_finds_damage_in_a_journal"),
           faulty = s.probe("replica_starts_with_a_faulty_log");
  for (int round = 0; round < 25 && s.going(); ++round) {
    s.settle();
    const size_t node = s.random().below(s.nodes());
    if (!s.rot(node)) continue;
    s.run(Duration::seconds(2));
    s.crash(node);
    s.start(node);
    s.must("it is back", [&] { return s.hosts(node); });
    s.must("nothing is left that a start could find",
           s.probe("replica_starts_with_a_faulty_log") == faulty);
  }
  s.prove("damage was found", s.probe("node_scrub_finds_damage_in_a_journal") > found + 3);
  for (size_t node = 0; node < s.nodes(); ++node) s.must("all logs are intact", s.whole(node));
}

// A node starts without entries that its state covers, so it never fetches them. Another node is
// down, so the log is not trimmed. A scrub removes their segments all the same.
void applied_entries_are_lost(Stage& s) {
  s.await_headers();
  const size_t lead = s.settle(), node = s.others(lead)[0], down = s.others(lead)[1];
  s.crash(down);
  const uint64_t first = s.last(lead) + 5;
  s.until("entries are committed", [&] { return s.commit(node) > first + 5; });
  const uint64_t term = s.term(node);
  s.restart(node);  // flushes its state
  const uint64_t flushed = s.last(lead);
  s.until("more are committed", [&] { return s.commit(node) > flushed + 5; });
  s.crash(node);
  for (uint64_t index = first; index <= flushed; ++index)
    s.lose_entry(node, 1, {Index(index), Term(term)});
  s.start(node);
  s.must("its log is repaired", [&] { return s.whole(node); });
  s.prove("its state covers lost entries", s.probe("raft_lost_entries_are_in_the_engine") > 0);
  s.run(Duration::seconds(5));
  const uint64_t found = s.probe("node_scrub_finds_damage_in_a_journal"),
                 scrubs = s.probe("node_scrubbed");
  s.until("scrubs go on", [&] { return s.probe("node_scrubbed") > scrubs + 6; });
  s.must("they find no damage", s.probe("node_scrub_finds_damage_in_a_journal") == found);
}

// An engine rots beneath a node that runs and does not read what has rotted: it begins anew all the
// same.
void engine_rot_is_scrubbed(Stage& s) {
  s.repeat_until_hit(
      "engine_is_rebuilt", 40,
      [&] {
        s.settle();
        const size_t node = s.random().below(s.nodes());
        s.damage_engine(node, 3);
        s.run(Duration::seconds(5));
        s.must("it is here, with a state",
               [&] { return s.hosts(node) && !s.status(node).stateless; });
      },
      2);
  s.prove("scrubs found it", s.probe("node_scrub_finds_damage_in_the_engine") > 0);
  s.settle();
}

// A node that was the only member rots when another has been let in that has nothing yet, and is
// down. What it has nobody else has: it goes on with what reads well, or stops and keeps all of it.
void only_copy_rots(Stage& s) {
  const size_t only = s.settle(), other = 1 - only;
  const uint64_t let_in = s.probe("node_was_let_in"), anew = s.probe("engine_is_rebuilt");
  s.remove(other, false);
  s.until("another is let in", [&] { return s.probe("node_was_let_in") > let_in; });
  s.crash(other);
  s.run(Duration::seconds(2));
  const uint64_t found = s.probe("node_scrub_finds_damage_in_the_engine");
  auto is_found = [&] {
    return s.probe("node_scrub_finds_damage_in_the_engine") > found ||
           s.probe("sim_damaged_node_refuses_to_boot") > 0;
  };
  for (int round = 0; round < 30 && !is_found() && s.going(); ++round) {
    s.damage_engine(only, 2);  // perhaps of what is replaced before it is read
    s.happens(is_found, Duration::seconds(2));
  }
  s.prove("its engine was found damaged", is_found());
  s.run(Duration::seconds(5));
  const uint64_t before = s.writes_done();
  s.must(
      "it goes on, or stops for good",
      [&] {
        return s.writes_done() > before + 20 || s.probe("sim_damaged_node_refuses_to_boot") > 0;
      },
      Duration::seconds(60));
  s.must("it threw nothing away", s.probe("engine_is_rebuilt") == anew);
}

// An entry's only intact copy is on a node that is down, the other is damaged: the partition waits,
// rather than go on without it, and is served when the holder returns.
void intact_copy_is_down(Stage& s) {
  s.await_headers();
  bool waited = false;
  for (int round = 0; round < 20 && !waited && s.going(); ++round) {
    size_t lead = s.settle();
    size_t rotten = s.others(lead)[s.random().below(2)], behind = 3 - lead - rotten;
    s.isolate(behind);
    s.until("entries are committed that one replica never had",
            [&] { return s.leads(lead) && s.commit(rotten) > s.last(behind) + 5; });
    s.crash(rotten);
    s.damage_newest(rotten);
    s.crash(lead);
    s.mend(rotten, behind);  // what the leader sent the third stays where it is
    s.start(rotten);
    s.until("the damaged one is back", [&] { return s.hosts(rotten); });
    bool faulty = !s.whole(rotten);
    s.run(Duration::seconds(10));
    if (faulty) {
      s.must("no replica leads without the entry", !s.leader());
      s.must("it says why", s.said(rotten, kOnAMajority));
      waited = true;
    }
    uint64_t before = s.writes_done();
    s.heal();
    s.start(lead);
    s.must("with the holder all is served",
           [&] { return s.whole(rotten) && s.writes_done() > before + 20; });
  }
  s.prove("it waited for the holder", waited);
}

// All who had an entry have lost it: it was acknowledged, so nothing is served without it, ever.
void all_copies_are_lost(Stage& s) {
  s.await_headers();
  for (int round = 0; round < 20 && s.going(); ++round) {
    const size_t lead = s.settle(), other = s.others(lead)[s.random().below(2)],
                 behind = 3 - lead - other;
    const uint64_t had = s.last(behind);
    s.crash(behind);
    s.until("entries are committed that one replica never had",
            [&] { return s.leads(lead) && s.commit(other) > had + 5; });
    const raft::LogPosition entry = s.status(other).last;
    for (int batch = 0; batch < 2; ++batch) {
      const uint64_t last = s.last(lead);
      s.until("a later batch follows on both", [&] { return s.commit(lead) > last; });
    }
    for (size_t node : {other, lead}) s.crash(node);
    for (size_t node : {other, lead}) s.lose_entry(node, 1, entry);
    for (size_t node : {other, lead, behind}) s.start(node);
    s.until("they are back", [&] { return s.hosts(other) && s.hosts(lead) && s.hosts(behind); });
    if (s.whole(other) || s.whole(lead)) {
      s.must("an intact replica helps", [&] { return s.whole(other) && s.whole(lead); });
      continue;
    }
    const uint64_t before = s.writes_done();
    s.run(Duration::seconds(10));
    if (s.whole(other)) continue;  // they had lost different ones
    s.must("there is no leader", !s.leader());
    s.must("nothing is served", s.writes_done() == before);
    s.must("the reason is reported", s.said(other, kOnAMajority) || s.said(lead, kOnAMajority));
    return;
  }
  s.prove("both had lost the same", false);
}

// All engines are damaged at once, when the logs do not hold any more what is in them: nothing is
// served that was made up from the rest.
void all_states_are_lost(Stage& s) {
  for (int round = 0; round < 20 && s.going(); ++round) {
    const size_t lead = s.settle();
    s.until("the logs begin behind the founding", [&] {
      for (size_t node = 0; node < s.nodes(); ++node)
        if (s.status(node).base.index.value() < 50) return false;
      return true;
    });
    std::vector<size_t> all = s.others(lead);
    all.push_back(lead);
    for (size_t node : all) s.crash(node);
    for (size_t node : all) s.damage_engine(node, 60);
    for (size_t node : all) s.start(node);
    auto lost = [&] {
      return std::all_of(all.begin(), all.end(),
                         [&](size_t node) { return s.hosts(node) && s.status(node).stateless; });
    };
    const uint64_t had = s.writes_done();
    s.until("they serve again, or all have lost it",
            [&] { return lost() || s.writes_done() > had + 300; });
    if (!lost()) continue;
    s.run(Duration::millis(100));  // answers that were on their way
    const uint64_t before = s.writes_done();
    s.run(Duration::seconds(10));
    s.prove("all lack the state still", lost() && !s.leader());
    s.must("nothing is served", s.writes_done() == before);
    s.must(
        "the reason is reported",
        [&] {
          return std::all_of(all.begin(), all.end(),
                             [&](size_t node) { return s.said(node, kNoState); });
        },
        Duration::nanos(1));
    return;
  }
  s.prove("all had lost the state", false);
}

constexpr Scenario kDamageScenarios[] = {
    {"damage-both-copies",
     "both copies of a batch rot: the node does not vote with the remaining log", "rate=300",
     "drift", vote_is_lost},
    {"damage-missing-log", "the log of a node is removed: the node does not vote without it",
     "rate=300", "drift", log_is_removed, false, "journal_is_gone"},
    {"store-rot", "a node rebuilds its damaged store while the others serve",
     "rate=500,log-keep-bytes=0,log-keep-entries=20,flush-interval=200ms,save-entries=1,keys=40,"
     "value-bytes-max=1000",
     "", engine_rots},
    {"store-lost-with-tail",
     "a deposed leader loses its state: empty appends do not confirm its tail",
     "rate=300,log-keep-bytes=67108864,log-keep-entries=1000000,log-keep-total-bytes=1073741824,"
     "log-bytes-max=1073741824,flush-interval=200ms,save-entries=1,keys=40,value-bytes-max=1000",
     "", deposed_loses_its_state},
    {"store-partial-rot", "a store rots in two places: unaffected partitions keep their states",
     "engine=rocks,groups=4,buckets=6,hot-percent=0,rate=200,salvage-batch-bytes=1,log-keep-bytes="
     "0,log-keep-entries=20,flush-interval=500ms,save-entries=16,keys=40,value-bytes-max=1000,"
     "scrub-interval-ms=500,scrub-bytes-per-second=67108864",
     "drift", engine_rots_in_part},
    {"scrub-log", "a scrub repairs the logs of running nodes before a power loss",
     "rate=100,disk.kind=fast,segment-bytes=131072,scrub-interval-ms=100,scrub-bytes-per-second="
     "67108864",
     "drift", rot_is_scrubbed},
    {"scrub-applied-entries",
     "a node starts without entries that its state covers: a scrub repairs the log",
     "disk.kind=fast,segment-bytes=131072,scrub-interval-ms=300,scrub-bytes-per-second=67108864,"
     "flush-interval=1000s,flush-bytes=100000000,log-keep-bytes=67108864,log-keep-entries=1000000,"
     "log-keep-total-bytes=1073741824,log-bytes-max=1073741824",
     "drift", applied_entries_are_lost},
    {"scrub-store", "a scrub finds damaged stores on running nodes, which rebuild them",
     "rate=300,log-keep-bytes=0,log-keep-entries=20,flush-interval=200ms,save-entries=1,keys=40,"
     "value-bytes-max=1000,scrub-interval-ms=100,scrub-bytes-per-second=67108864",
     "drift", engine_rot_is_scrubbed},
    {"store-only-copy", "a node keeps its damaged store if no other member has the data",
     "nodes=2,rate=100,log-keep-bytes=0,log-keep-entries=20,flush-interval=200ms,save-entries=1,"
     "keys=40,value-bytes-max=1000,scrub-interval-ms=300,scrub-bytes-per-second=67108864",
     "drift", only_copy_rots, false, "all_partitions_have_other_voters"},
    {"store-lost-everywhere", "all have lost a partition's state: it stops, and says why",
     "rate=300,loops=1,log-keep-bytes=0,log-keep-entries=5,flush-interval=200ms,save-entries=1,"
     "keys=40,expiry=0,leases=0",  // a pipeline notes its replies when the last one has come
     "drift", all_states_are_lost, false, "lost_state_is_nowhere"},
    {"damage-all-copies", "all copies of an entry are lost: the partition stops, and says why",
     "rate=300,loops=1", "drift", all_copies_are_lost},
    {"damage-last-copy-down",
     "the only intact copy of an entry is down: the partition waits for it", "rate=300", "drift",
     intact_copy_is_down},
    {"damage-vote", "a damaged replica votes for no candidate that may lack its lost entries",
     "rate=300", "drift", faulty_tail_votes},
    {"damage-vote-later-term", "a damaged replica refuses a lagging candidate with a later term",
     "rate=300", "drift", faulty_tail_and_a_later_term},
    {"damage-last-batch",
     "the last synced batch rots on a node that is down: not taken for a torn tail", "rate=300",
     "batching", rotten_tail},
    {"damage-empty-disk", "a node returns with an empty disk, and does not vote", "rate=300",
     "drift", wiped_returns},
    {"rollback-refused", "a node returns with the disk of an earlier boot: it is refused",
     "rate=300", "drift", rolled_back_returns},
    {"rollback-many-boots", "a rolled-back node boots many times while cut off: it is refused",
     "rate=300", "drift", rolled_back_boots_on},
    {"rollback-restart-all",
     "all nodes restart, and only unapplied entries reveal a rolled-back node",
     "rate=300,save-entries=1000000,flush-interval=1000s,flush-bytes=100000000,log-keep-bytes="
     "100000000,log-keep-entries=1000000,log-keep-total-bytes=1000000000,log-bytes-max=1073741824",
     "drift", rolled_back_and_all_restart, false, "unapplied_boot_contradicts"},
};

}  // namespace

std::span<const Scenario> damage_scenarios() {
  return kDamageScenarios;
}

}  // namespace kahuna::sim
