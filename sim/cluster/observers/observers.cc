#include "sim/cluster/observers/observers.h"

#include <fmt/core.h>

#include "kahuna/node/api/meta.h"
#include "kahuna/partition/indexes/transactions.h"
#include "runtime/probe.h"
#include "sim/cluster/observers/carried_state.h"
#include "sim/cluster/observers/journal_checker.h"
#include "sim/cluster/observers/retry_checker.h"
#include "sim/cluster/observers/version_checker.h"
#include "sim/records/transcript.h"

namespace kahuna::sim {

// Sees the replicas of one process; lives as long as its node.
class Observers::Watcher final : public node::Observer {
 public:
  Watcher(Observers& all, size_t node) : all_(all), node_(node) {
    all_.nodes_.disk(node).on_durable_write(
        std::bind_front(&JournalChecker::on_durable_write, &journal_));
  }
  ~Watcher() override { all_.nodes_.disk(node_).on_durable_write({}); }

  // Promises are checked against what is durable at this moment.
  void on_send(const raft::Replica& replica, const raft::Message& message) override {
    for (ClusterListener* listener : all_.listeners_) listener->message(node_, message);
    if (auto wrong = all_.members_.learners().on_send(message)) all_.run_.report("members", *wrong);
    bool promises = message.kind == raft::MessageKind::kVote ||
                    message.kind == raft::MessageKind::kTimeoutNow ||
                    raft::uncertain_vote_in(message) ||
                    (!message.rejected && (message.kind == raft::MessageKind::kVoteReply ||
                                           message.kind == raft::MessageKind::kAppendReply));
    if (!promises) return;
    if (message.kind == raft::MessageKind::kAppendReply) all_.crashes_.on_acknowledgement(node_);
    on_step(replica);
    if (auto wrong = journal_.on_send(message))
      all_.run_.report("journal", machine_.name + ": " + *wrong);
    if (auto violation = all_.invariants_.sent(message)) all_.run_.report("raft", *violation);
  }

  void on_step(const raft::Replica& replica) override {
    for (ClusterListener* listener : all_.listeners_) listener->step(node_, replica);
    if (const node::NodeView* view = all_.views_[node_]) all_.check_floor(node_, *view);
    all_.observe_waits();
    if (auto wrong = journal_.on_step(replica))
      all_.run_.report("journal", machine_.name + ": " + *wrong);
    all_.losses_.on_step(node_, replica);
    if (all_.options_.repartitions.on && replica.status().stateless)
      all_.lineage_.lost_state(node_, replica.group());
    // The replica restarts with less than it promised. Its messages show any violation.
    if (all_.disks_[node_].forgot) return;
    size_t group = replica.group().value();
    if (group >= seen_.size()) seen_.resize(group + 1);
    if (!machine_.id) all_.nodes_.set_id(node_, replica.status().self.node);
    bool first = !seen_[group];
    seen_[group] = true;
    if (first && !all_.lineage_.life(node::kMetaPartition).members.known())
      all_.lineage_.found(replica.configuration());
    auto violation = first && machine_.directory_starts > 1 ? all_.invariants_.restarted(replica)
                                                            : all_.invariants_.observe(replica);
    if (violation) all_.run_.report("raft", *violation);
    if (auto wrong = all_.log_times_.on_step(node_, replica))
      all_.run_.report("log-time", *wrong);
    else
      check_deadlines(replica);
    if (auto wrong = all_.members_.learners().on_step(machine_.id, replica))
      all_.run_.report("members", *wrong);
    all_.crashes_.crash_if_installing(node_, replica);
    if (replica.role() == raft::Role::kLeader) all_.crashes_.on_leader(replica);
  }

  void on_apply(NodeId, PartitionId group, const raft::Entry& entry, const partition::Reply& reply,
                const partition::StateMachine& state) override {
    if (auto violation = all_.applies_.on_apply(node_, group, entry, reply))
      all_.run_.report("apply", *violation);
    if (const auto proposed = all_.log_times_.proposed_at(group, entry);
        proposed && all_.options_.counts_downtime)
      if (auto wrong = all_.downtime_.on_apply(entry, *proposed, state))
        all_.run_.report("downtime", *wrong);
    if (auto violation = all_.log_times_.applied(node_, group, entry, state.log_time()))
      all_.run_.report("log-time", *violation);
    all_.deadlines_.applied(group, entry.index, state);
    // Raft's own entries have a lower level, which changes no rule.
    if (entry.kind == raft::EntryKind::kCommand && entry.level < kOldestLiveLevel)
      all_.run_.report("level",
                       fmt::format("entry {} of partition {} is a command of level {}",
                                   entry.index.value(), group.value(), entry.level.value()));
    if (group == node::kMetaPartition) all_.upgrades_.check_level(entry);
    follow_lineage(group, entry, state);
    check_loss(entry, state);
    if (auto wrong = retries_.on_apply(entry, state)) all_.run_.report("lineage", *wrong);
    if (auto wrong = versions_.on_apply(entry, state)) all_.run_.report("version", *wrong);
    report_carried(group, carried_.on_apply(entry, const_cast<partition::StateMachine&>(state)));
    if (auto wrong = all_.indexes_.on_apply(const_cast<partition::StateMachine&>(state),
                                            machine_.engine->kept().horizon))
      all_.run_.report("index", machine_.name + ": " + *wrong);
  }

  void on_read(const node::ReadRequest& request, uint64_t token) override {
    all_.reads_.on_read(node_, request, token);
  }

  void on_read_end(PartitionId group, uint64_t token,
                   const partition::StateMachine* state) override {
    const auto applied = state ? std::optional(state->applied().index) : std::nullopt;
    if (auto wrong = all_.reads_.on_read_end(node_, group, token, applied))
      all_.run_.report("stale-read", *wrong);
  }

  void on_confirmation(const raft::Confirmation& confirmation) override {
    all_.reads_.on_confirmation(confirmation);
  }

  void on_state(NodeId, PartitionId group, const partition::StateMachine& state) override {
    all_.losses_.on_load(node_, state);
    check_lineage(
        all_.lineage_.holds(node_, {state.applied().index, state.descriptor(), state.is_frozen()}));
    if (!state.applied().index || all_.run_.violation()) return;
    report_carried(group, carried_.on_load(const_cast<partition::StateMachine&>(state)));
    if (state.applied().index == all_.lineage_.life(group).base()) {
      if (const auto digest = const_cast<partition::StateMachine&>(state).digest())
        check_lineage(all_.lineage_.begins_with(node_, group, digest->low()));
      on_moment(Moment::kOpenChild);
    }
    all_.applies_.goes_on(node_, group, state.applied().index);
    if (auto violation =
            all_.log_times_.holds(node_, group, state.applied().index, state.log_time()))
      all_.run_.report("log-time", *violation);
  }

  void on_state_lost(NodeId, PartitionId group) override {
    SOMETIMES(sim_engine_has_lost_a_state);
    if (all_.disks_[node_].engine_damaged) return;
    all_.run_.report("state-lost",
                     fmt::format("{} starts without the state of partition {}, though its engine "
                                 "was never damaged",
                                 machine_.name, group.value()));
  }

  void on_vacated(NodeId member, PartitionId group) override {
    check_lineage(all_.lineage_.vacated(node_, member, group));
    on_moment(Moment::kVacate);
  }

 private:
  void on_moment(Moment moment) {
    ++all_.moments_[{node_, moment}];
    all_.crashes_.on_repartitioning(node_);
  }

  void check_lineage(const Lineage::Wrong& wrong) {
    if (wrong) all_.run_.report("lineage", *wrong);
  }

  void report_carried(PartitionId group, const CarriedState::Violation& violation) {
    if (violation)
      all_.run_.report("lineage", fmt::format("partition {}: {}", group.value(), *violation));
  }

  void check_loss(const raft::Entry& entry, const partition::StateMachine& state) {
    const WorkloadState& workload = all_.workload_;
    const bool may_hurry = workload.healthy_from != Time() ||
                           all_.world_.world_options().disk.tail > 0 ||
                           all_.options_.raft.log_bytes_max < ClusterOptions().raft.log_bytes_max;
    const auto loss = all_.losses_.on_apply(entry, state, may_hurry);
    if (!loss) return;
    if (!loss->has_cause)
      all_.run_.report("ephemeral",
                       fmt::format("entry {} of partition {} counts the loss of its "
                                   "ephemeral keys, and no fault explains that",
                                   entry.index.value(), state.descriptor().id.value()));
    if (records::Transcript* transcript = workload.history.records_transcript())
      transcript->losses.push_back({workload.history.events(), loss->range});
  }

  void check_deadlines(const raft::Replica& replica) {
    const PartitionId id = replica.group();
    if (replica.role() != raft::Role::kLeader || !all_.deadlines_.has_deadlines(id)) return;
    const partition::StateMachine* state = all_.nodes_.state(node_, id);
    if (!state) return;
    const Index applied = state->applied().index;
    const Deadlines::Leader leader{
        .term = replica.term(),
        .applied = applied,
        .time = all_.log_times_.reading(node_, id),
        .is_handing_over = replica.transferring(),
        .can_expire = applied == replica.status().last.index && state->has_all_deadlines() &&
                      !state->is_frozen() && state->transactions().intents().empty()};
    if (auto wrong = all_.deadlines_.on_step(node_, id, leader))
      all_.run_.report("deadline", *wrong);
  }

  void follow_lineage(PartitionId group, const raft::Entry& entry,
                      const partition::StateMachine& state) {
    if (all_.run_.violation()) return;
    Lineage& lineage = all_.lineage_;
    const Lineage::Life& life = lineage.life(group);
    const partition::RangeChange* range_change = state.range_change();
    if (entry.kind == raft::EntryKind::kConfiguration)
      lineage.configured(group, entry.index, *raft::decode_configuration(entry.payload.view()));
    if (range_change && range_change->is_split && entry.index > life.applied) {
      all_.invariants_.born(range_change->right.id, entry.index, life.members);
      all_.log_times_.born(range_change->right.id, group, entry.index);
    }
    const bool is_active = !state.changed().empty() || !state.transactions().empty();
    check_lineage(lineage.applied(
        node_, {entry.index, state.descriptor(), state.is_frozen(), range_change, is_active}));
    if (range_change)
      on_moment(range_change->is_split ? Moment::kSplit : Moment::kAbsorb);
    else if (state.is_frozen() && life.shapes.contains(entry.index))
      on_moment(Moment::kFreeze);
  }

  Observers& all_;
  const size_t node_;
  const Nodes::Slot& machine_ = all_.nodes_[node_];
  std::vector<bool> seen_;  // by partition
  CarriedState carried_;
  JournalChecker journal_;
  RetryChecker retries_{all_.options_.operation_records_max, all_.options_.reply_kept_ms,
                        2 * all_.options_.value_bytes_max};
  VersionChecker versions_;
};

void Observers::before_start(size_t node) {
  for (ClusterListener* listener : listeners_) listener->process(node, true);
  applies_.restarted(node);
  lineage_.restarted(node);
  watchers_[node].reset();
  watchers_[node] = std::make_unique<Watcher>(*this, node);
}

void Observers::on_open(size_t node, const node::NodeView& view) {
  check_floor(node, view);
  if (view.loop() == 0) views_[node] = &view;
}

void Observers::observe_waits() {
  if (workload_.true_time == nullptr) return;  // an application runs in place of a workload
  const Time now = workload_.now();
  if (!waits_.is_due(now)) return;
  std::vector<node::TransactionWait> waits;
  for (size_t node = 0; node < nodes_.size(); ++node)
    if (views_[node] && nodes_[node].node) nodes_[node].node->add_waits(waits);
  waits_.observe(now, waits);
}

void Observers::check_floor(size_t node, const node::NodeView& view) {
  if (view.level() >= kOldestLiveLevel) return;
  run_.report("level", fmt::format("{} reports level {} on loop {}", nodes_[node].name,
                                   view.level().value(), view.loop()));
}

void Observers::after_crash(size_t node) {
  views_[node] = nullptr;
  losses_.on_exit(node);
  for (ClusterListener* listener : listeners_) listener->process(node, false);
  watchers_[node].reset();
}

uint64_t Observers::moments(size_t node, Moment moment) const {
  const auto found = moments_.find({node, moment});
  return found == moments_.end() ? 0 : found->second;
}

}  // namespace kahuna::sim
