// Runs the scripts of clients (kahuna/script) on any node, each as one transaction. Each loop has one.
//
//   SCR1 a script's anchor is the first key that its text may write, whatever a run writes. So a retry finds the
//        first run, and gets its reply. A reply that the anchor has not stored is provisional;
//   SCR2 a script whose keys lie in one partition runs on that partition's leader, on its loop;
//   SCR3 if these keys are ephemeral, the whole script runs in one turn of the leader's loop (ephemeral.h). A script
//        that writes needs one bucket for that, since a split must not move its stored outcome to a persistent anchor;
//   SCR4 other scripts run in fibers. Long ones yield, so that requests are served between them;
//   SCR5 a script that computes keys runs where it has entered, if only that loop knows its caller's rights;
//   SCR6 a script in a fiber is a unit of the runner (../transactions/runner/runner.h), unless it is one command. Without
//        contention the first attempt of a writer in one partition takes one turn;
//   SCR7 a client cannot know the size of a script's transaction. So a run that grows large stops early, and the client
//        sends the script again with the time of the largest transaction;
//   SCR8 the number of a gapless sequence is a read and a write of the script's attempt. Such scripts share commits although
//        they compute keys, since each commit of the sequence waits for the one before it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/api/partitions.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/scripting/program_cache.h"
#include "kahuna/node/scripting/script_run.h"
#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/script/settings.h"
#include "runtime/deadline.h"
#include "runtime/fiber.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Scripts {
 public:
  static constexpr size_t kRunningMax = 4'096;
  static constexpr size_t kMemoryMax = size_t{512} << 20;  // of all that run here
  static constexpr Duration kFetchTimeout = Duration::millis(500);
  using Done = Callback<void(Response&&)>;

  // All outlive it.
  struct World {
    Host& host;
    Fibers& fibers;
    Service& service;
    Partitions& partitions;
    Router& router;
    Timestamps& timestamps;
    TxnLocks& txn_locks;
    const partition::Map& map;
    std::function<NodeId()> self;
    std::function<std::vector<NodeId>()> peers;  // that this node is connected to
    std::shared_ptr<ProgramCache> programs = std::make_shared<ProgramCache>();
  };
  explicit Scripts(World world);

  // `done` runs once, unless the node ends.
  // The script's listings end when `client` is abandoned. It may be null.
  void run(Request&& request, Done done, CountedPtr<Responder> client = nullptr);
  size_t running() const { return running_; }

 private:
  using Program = std::shared_ptr<const script::Program>;
  // A script with more keys runs alone.
  static constexpr size_t kSharedKeysMax = 16;
  struct Job {
    Request request;
    Done done;
    Program program;
    CountedPtr<Responder> client;  // may be null
    std::vector<script::Parameter> parameters;
    script::Settings settings;
    // Where its keys lie.
    std::string anchor;                           // the first key that it may write
    std::vector<PartitionId> durable, ephemeral;  // each once
    std::vector<std::string> keys, written;       // persistent ones, as far as the text names them
    bool has_one_bucket = true;                   // of ephemeral keys
    SemanticLevel level;                          // the cluster's, when it has arrived
    Time deadline;
    bool may_have_run = false;  // as in TxnUnit
    bool is_unit = false;
    bool may_extend = false;  // SCR7
    bool no_wait = false;     // a held lock is a conflict at once

    bool is_numbered = false;  // SCR8: all its sequences are gapless, as far as this loop knows

    // A single `next` is a plain request.
    bool may_commit_numbers() const {
      return program->has_next && !program->is_single && level >= kTakenNumbersLevel;
    }
    bool may_write() const {
      return program->may_write || program->may_write_ephemeral || may_commit_numbers();
    }
    // All its keys lie in one ephemeral store, which also keeps its outcome.
    bool is_ephemeral() const;
    // Its commit validates revisions. A read-only script is ordered by its snapshot instead.
    bool is_in_one_partition() const;
  };
  using Shared = std::shared_ptr<Job>;
  // The senders and the memory of a job in a fiber.
  struct Context {
    Context(Scripts& scripts, const Job& job);
    RouterSender durable, ephemeral;
    script::Memory memory;
    ScriptRunner runner;
    ScriptCall call;
    std::optional<txn::Attempt> included;  // for ephemeral keys beside others
  };

  // script_unit.cc
  class Unit;
  static bool may_share(const Job& job);
  void run_as_unit(const Shared& job);

  void fetch(const std::string& hash, Request&& request, Done done, CountedPtr<Responder> client);
  void begin(Request&& request, const std::string& hash, Program program, Done done,
             CountedPtr<Responder> client);
  Result<> locate_keys(Job& job) const;
  void locate_sequences(Job& job) const;
  // The partition whose leader runs the script; nullopt: any node may.
  std::optional<PartitionId> sole_partition_of(const Job& job) const;
  static bool fits_one_turn(const Job& job);
  std::shared_ptr<const ScriptTurn> turn_of(const Job& job) const;
  void queue_for_turn(const Shared& job, PartitionId target);
  void run_in_one_turn(const Shared& job, PartitionId target);
  void plan_in_one_turn(const Shared& job, PartitionId target);
  void commit(const Shared& job, partition::Answer plan, Timestamp now);
  void run_in_fiber(const Shared& job);
  // Listings and the other reads share one snapshot.
  Result<> take_snapshot(Suspend s, const Job& job, ScriptCall& call);
  OperationId new_id() { return {client_, ++sequence_, world_.service.view().watermark()}; }
  RouterSender new_sender(const Job& job, bool ephemeral);

  const World world_;
  const uint64_t client_;  // of its own requests' ids
  uint64_t sequence_ = 0;
  size_t running_ = 0;
  GaplessSequences gapless_;
  script::Memory memory_{kMemoryMax};
  Lifetime lifetime_;
};

}  // namespace kahuna::node
