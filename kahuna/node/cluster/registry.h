// What the meta partition records about the cluster, and who keeps the record: the leader of the
// meta partition. Records are ordinary ones under reserved keys (partition/format/position.h):
//
//   __kahuna:founding      the roster and the map as founded (schemas/meta.fbs, Founding)
//   __kahuna:roster        who belongs to the cluster now (roster.h): this class has the addresses
//                          written there under which members have come back
//   __kahuna:boot/<node>   the highest boot of that node that the cluster has met: "number nonce"
//   __kahuna:level         the semantic level of the cluster, when it is above that of the founding or was
//                          held: "12", "12 held", or "12 released 13"
//
//   Y1 a recorded boot only grows;
//   Y2 a node whose directory cannot have been through the recorded boot (identity.h,
//   can_have_been) has lost
//      what it once made durable: nobody listens to it, however often it boots.
//   Y3 the level rises by one step at a time, when every member has greeted with a program that
//      knows the next one, and never falls. The command that raises it is of the new level itself:
//      a member that cannot follow stops, and applies nothing that it does not understand.
//   Y4 a held level does not rise. A member that wants a hold says so in the handshake that Y3 waits for,
//      so the leader records the hold first. A release overrides such members up to the level that it names.
//   Y5 the level is at least kOldestLiveLevel, whatever the record says. The leader raises a lower record at
//      once, also a held one, and waits for no member (kahuna/migrations/full_stop.h).
//
// Every node judges by its own replica of meta, what its log holds beyond its state included: a
// node that has just started may not know for long that a record is committed, and a record is
// proposed by who met the boot. A replica may be behind: then the judgement comes later.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/cluster/identity.h"
#include "runtime/timer.h"

namespace kahuna::node {

inline constexpr const char* kLevelKey = "__kahuna:level";

class Registry {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    // Writes addresses that members have told into the roster; nullopt: it has them.
    virtual Result<std::optional<partition::Command>> record_moved() { return std::nullopt; }
    // Whose programs must know a level before it counts; none: not known.
    virtual std::vector<NodeId> members() const { return {}; }
  };
  static constexpr Duration kRetry = Duration::seconds(1);

  Registry(Host& host, Meta& meta, Hooks& hooks) : host_(host), meta_(meta), hooks_(hooks) {}

  // The cluster is founded, at that level: from now on its record is kept.
  void open(NodeId self, Boots boots, std::string founding,
            SemanticLevel founded = kOldestLiveLevel,
            SemanticLevel known = kCurrentSemanticLevel);
  // Met in a greeting, and judged. `known`: the highest level that its program knows.
  void heard(NodeId node, Boots boots, SemanticLevel known = kOldestLiveLevel);
  // kRolledBack: Y2. kUnavailable: what is on record cannot be read, or this node has met a rival boot that is
  // not on record; ask again. `name` is for people.
  Result<> judge(NodeId node, const std::string& name, const Boots& boots) const;

  // Something changed: leadership of meta was won, or a member has told another address.
  void update();

  // The latest boot met in a greeting; number 0: none.
  Boot met(NodeId node) const {
    auto it = heard_.find(node);
    return it == heard_.end() ? Boot() : it->second.back();
  }
  // Of the cluster, as this node's replica has it: commands of later levels are not proposed yet.
  SemanticLevel level() const;
  // False: the record in that replica is below the floor of Y5, or cannot be read.
  bool has_recorded_floor() const;
  // As recorded by this node's replica; nullopt when not yet.
  Result<std::optional<Boot>> recorded(NodeId node) const;
  // Whether met() is the recorded boot, and whether it cannot have been through that one.
  bool has_recorded_met(NodeId node) const;
  bool met_contradicts_record(NodeId node) const;
  // The boot that was met is of a copy.
  void forget(NodeId node) { heard_.erase(node), known_.erase(node); }

  // Y4. Call it before heard().
  void set_wants_hold(NodeId node, bool wants);
  bool is_held() const;
  // The command for "hold" or "release"; nullopt: the record says so already.
  Result<std::optional<partition::Command>> change_hold(std::string_view what) const;

 private:
  struct LevelRecord {
    SemanticLevel level, released;
    bool is_held = false;
    bool is_raised = false;  // `level` is the floor, and the stored one is lower
    Revision revision;
    partition::Command command() const;
  };
  Result<LevelRecord> level_record() const;
  bool is_hold_wanted(const LevelRecord& record) const;
  bool contradicts_log(NodeId node, const Boots& boots) const;
  Result<std::optional<partition::Command>> missing();
  Result<std::optional<partition::Command>> missing_level();
  Result<std::optional<partition::Command>> missing_boot(NodeId node, const Boots& boots);
  // What became of it: the next attempt is born above any stamp heard of.
  void proposal_done(const Result<partition::Reply>& reply);
  void try_again();

  Host& host_;
  Meta& meta_;
  Hooks& hooks_;
  std::string founding_;
  std::optional<OperationIds> ids_;  // none before open()
  SemanticLevel founded_ = kOldestLiveLevel;
  std::map<NodeId, Boots> heard_;
  std::map<NodeId, SemanticLevel> known_;  // by the programs that greeted last
  SemanticLevel own_level_;                // of this program
  std::set<NodeId> want_hold_;
  Watermark heard_stamp_;
  bool proposing_ = false;
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
