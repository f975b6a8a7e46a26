// The placer maintains the partition map. It records the descriptors that leaders report, executes admin commands
// (placer_commands.cc), and executes the planner's steps (kahuna/placement/plan.h). It is an actor on the main loop,
// for one term in which this node leads meta. It never suspends.
//
//   PLC1 every reconciliation starts from meta and the census. So a later one, or the next leader, repeats a lost
//        write or request;
//   PLC2 a child's id is committed as allocated before a split names it, and serves one generation of one partition;
//   PLC3 a refused split or merge is planned again only after a pause, which doubles each time;
//   PLC4 leaders move only to a gathering node that meta has recorded (placer_leaders.cc).
#pragma once

#include <list>
#include <variant>

#include "kahuna/node/balancer/census.h"
#include "kahuna/node/balancer/placing.h"
#include "kahuna/partition/state/split_merge.h"
#include "kahuna/placement/admin_command.h"
#include "kahuna/placement/plan.h"
#include "runtime/actor.h"
#include "runtime/timer.h"

namespace kahuna::node {

namespace placer {
struct MetaChanged {};
// An admin command, a survey or a report. A split or a merge is answered when it is done and recorded in meta; any
// other command when it is recorded.
struct Call {
  Request request;
  Callback<void(Response&&)> done;
};
// Fails the open commands, and stops the actor. Unlike ActorRef::stop(), it lets earlier calls get their replies.
struct Resign {};
// The placer sends these two to itself, as control messages.
struct Tick {};
struct Completion {
  Callback<void()> apply;  // the result of a write to meta, or of a request to a leader
};
using Message = std::variant<MetaChanged, Call, Resign, Tick, Completion>;
}  // namespace placer

class Placer final : public Actor<placer::Message> {
 public:
  // A completion must never be refused. Each partition has one open request at most.
  static constexpr ActorOptions kOptions{.mailbox_capacity = 4096,
                                         .control_capacity = 2 * kPartitionsMax};
  static constexpr size_t kCommandsMax = 256;
  static constexpr Duration kRequestTimeout = Duration::seconds(3);
  // In paces (placement::Policy::pace).
  static constexpr int64_t kReportPaces = 3;      // a new placer waits so long for all reports
  static constexpr int64_t kIdlePaces = 10;       // between plans while nothing is reported
  static constexpr int64_t kRefusalPaces = 15;    // the first pause of PLC3
  static constexpr int64_t kRegatherPaces = 120;  // the calm period that ends a pressure
  // Replicas and leaders stay so long where an operator has put them.
  static constexpr int64_t kPinPaces = 3600;
  // A manual split lasts so many times Policy::merge_after.
  static constexpr int64_t kStartPinFactor = 144;

  Placer(const Placing::Parts& parts, Term term);

  Result<> receive(Suspend s, placer::Message message) override;
  void stopped() override;

 private:
  struct PendingCommand {
    placement::AdminCommand command;
    Time deadline;
    Callback<void(Response&&)> done;
    bool has_begun = false;  // it may take effect
    bool is_pinned = false;
    PartitionId child = {};  // of its split
    Error blocker{ErrorCode::kUnavailable,
                  "the partition has no leader, or is being split, merged or moved"};
  };
  using PendingPtr = std::shared_ptr<PendingCommand>;

  Time now() const { return parts_.host.clock->now(); }
  const partition::Map& map() const { return parts_.map.recorded(); }
  const Founding& founding() const { return *parts_.identity->founding(); }
  void log(const std::string& text) const;

  void deliver(Callback<void()> apply);
  Response take_report(std::string_view body);
  Response survey(const std::string& cursor);
  void accept_command(const Request& request, Callback<void(Response&&)> done);

  void reconcile();
  // False: this node no longer leads meta, or cannot read it.
  bool refresh();
  bool awaits_reports() const;
  void request_reports();
  // False: the partition's descriptor no longer needs to be recorded.
  bool record(PartitionId id);
  void write(const MapRecord& record);
  void plan_soon();
  void plan();
  void execute(const placement::Step& step);

  // The policy for leaders.
  placement::View view();
  void revise_leaders(const placement::View& view);
  void write_leaders(const placement::Leaders& leaders, std::string text);
  Result<bool> advance_leaders(PendingCommand& pending);

  // Requests to the leaders of partitions. Each starts only if its partitions are ready.
  Census::Observation* find_ready(PartitionId id);
  void split(PartitionId id, partition::Split split, const std::string& cause,
             const PendingPtr& pending);
  void allocate_child_id(const partition::Descriptor& parent, bool pinned);
  void merge(PartitionId id, const std::string& cause, const PendingPtr& pending);
  void change_range(PartitionId id, partition::Command command, const PendingPtr& pending);
  void hand_over(const placement::Step& step);
  void send(Request request, Callback<void(Census::Observation&, const Response&)> then);

  // Each takes a command one step further, and returns true when the command is complete.
  Result<bool> advance(const PendingPtr& pending);
  Result<bool> advance_split(const PendingPtr& pending);
  Result<bool> advance_move(const PendingPtr& pending);
  Result<bool> advance_drain(PendingCommand& pending);
  bool advance_factor(PendingCommand& pending);
  bool advance_pin(const PendingPtr& pending, Pin pin);
  void advance_commands();
  Result<NodeId> voter_named(const std::string& name) const;
  Result<> may_drain(const std::string& name) const;

  const Placing::Parts& parts_;
  const placement::Policy& policy_;
  const Term term_;
  const Time began_;
  Census census_;
  Ledger ledger_;
  Orders orders_;  // as of refresh()
  std::set<PartitionId> unrecorded_;
  std::list<PendingPtr> commands_;
  bool is_swept_ = false;
  Time planned_at_, plan_at_, request_reports_at_;
  std::optional<Time> regathered_at_;
  int64_t calm_paces_ = kRegatherPaces;  // doubles when a pressure returns soon after its end
  Time strained_at_ = began_;            // the last plan that found no room for gathering
  Time meta_moves_at_ = began_ + policy_.pace * Census::kCalmPaces;
  Alarm alarm_;
};

}  // namespace kahuna::node
