// The requests to one loop's replicas.

#include "kahuna/node/api/meta.h"
#include "kahuna/node/loops/shard.h"
#include "kahuna/node/scripting/turn/script_turn.h"
#include "kahuna/partition/state/due_keys.h"

namespace kahuna::node {

NodeId Shard::leader_of(PartitionId partition) const {
  if (!is_here(partition)) {
    const auto found = leaders_.find(partition);
    return found == leaders_.end() ? NodeId() : found->second.change.leader;
  }
  const raft::Replica* replica = groups_ ? groups_->replica(partition) : nullptr;
  return replica ? replica->leader().node : NodeId();
}

void Shard::wake(PartitionId partition) {
  if (is_here(partition)) return groups_->wake(partition);
  // A group stays awake for much longer, and each call costs two other loops a turn.
  constexpr Duration kWakeInterval = Duration::millis(20);
  Time& until = leaders_[partition].woken_until;
  if (host_.clock->now() < until) return;
  until = host_.clock->now() + kWakeInterval;
  home_.wake(partition);
}

raft::Confirmation Shard::confirmation(PartitionId partition) const {
  const raft::Confirmation confirmation = followed_leader(partition);
  if (observer_ && confirmation.follower) observer_->on_confirmation(confirmation);
  return confirmation;
}

raft::Confirmation Shard::followed_leader(PartitionId partition) const {
  if (!is_here(partition)) {
    const auto found = leaders_.find(partition);
    if (found == leaders_.end() || !found->second.change.followed_term) return {};
    const Term term(found->second.change.followed_term->load());
    if (!term) return {};
    return {found->second.change.self, partition, term};
  }
  const raft::Replica* replica = groups_ ? groups_->replica(partition) : nullptr;
  return replica ? replica->confirmation() : raft::Confirmation();
}

Result<> Shard::propose(PartitionId partition, partition::Command&& command, Written&& done) {
  // Timestamps cause writes to meta, which must not cause further timestamps.
  if (partition != kMetaPartition) links_.time->on_proposed();
  if (partition::takes_time(command))
    return propose_with_time(partition, std::move(command), std::move(done));
  const Token token = writes_.add(std::move(done));
  auto accepted = groups_->propose(partition, std::move(command), token);
  if (!accepted) writes_.take(token);
  return accepted;
}

Result<> Shard::propose_with_time(PartitionId partition, partition::Command&& command,
                                  Written&& done) {
  auto prepare = std::make_shared<PrepareTimes::Prepare>(std::move(done));
  const Token token = writes_.add(
      [prepare](Result<partition::Reply>&& reply) { prepare->on_reply(std::move(reply)); });
  auto accepted = groups_->propose(partition, std::move(command), token);
  if (!accepted)
    writes_.take(token);
  else if (groups_->proposer().is_last_in_log(partition, token))
    prepare_times_.request(*links_.time, std::move(prepare));
  return accepted;
}

[[gnu::flatten]] Result<> Shard::read(ReadRequest&& request, Reader&& reader) {
  const Token token = reads_.add(std::move(reader));
  if (request.query.at != kLatest) groups_->maintenance().on_timestamp(request.query.at);
  auto accepted = request.is_local ? groups_->reads().read_locally(request.partition, token)
                                   : groups_->reads().read(request.partition, token,
                                                           request.query.at, &request.query,
                                                           request.confirmation, request.ephemeral);
  if (!accepted) {
    reads_.take(token);
    return accepted;
  }
  if (observer_) observer_->on_read(request, token);
  const auto place = static_cast<uint32_t>(token);
  while (reading_.size() <= place)
    reading_.push_back(std::make_unique<std::optional<ReadRequest>>());
  reading_[place]->emplace(std::move(request));
  return {};
}

Result<> Shard::transfer(PartitionId partition, NodeId to, Moved done) {
  const Token token = transfers_.add(std::move(done));
  auto accepted = groups_->transfers().transfer(partition, to, token);
  if (!accepted) transfers_.take(token);
  return accepted;
}

std::optional<std::string_view> Shard::cached_page(PartitionId partition, std::string_view name,
                                                   Revision of_key) {
  partition::StateMachine* state =
      groups_ && is_here(partition) ? groups_->state(partition) : nullptr;
  if (!state) return std::nullopt;
  engine::CachedReads reads;
  const auto page = state->page(name, of_key);
  return page && reads.take_fetches().empty() ? *page : std::nullopt;
}

[[gnu::flatten]] void Shard::finish_read(Token token, Result<ReadAnswer>&& answer) {
  Reader reader = reads_.take(token);
  if (!reader.done) return;
  reading_[static_cast<uint32_t>(token)]->reset();
  reader.done(std::move(answer));
}

void Shard::on_write(Token token, Result<partition::Reply>&& reply) {
  if (reply) high_water_.observe({reply->stamp, reply->version});
  if (Written done = writes_.take(token)) done(std::move(reply));
}

void Shard::read_again(Token token) {
  if (!reads_.find(token)) return;
  const ReadRequest& request = **reading_[static_cast<uint32_t>(token)];
  if (auto accepted = groups_->reads().repeat(request.partition, token, request.query); !accepted)
    on_read(token, std::move(accepted));
}

void Shard::on_read(Token token, Result<> granted) {
  Reader* reader = reads_.find(token);
  if (!reader) return;
  ReadRequest& request = **reading_[static_cast<uint32_t>(token)];
  if (observer_)
    observer_->on_read_end(request.partition, token,
                           granted ? groups_->state(request.partition) : nullptr);
  const partition::Kind& kind = partition::properties_of(request.query.kind);
  if (granted && !request.is_local)
    if (const Index entry = groups_->proposer().unapplied_downtime(request.partition))
      return groups_->reads().repeat_after(request.partition, token, entry);
  if (granted && reader->admit) granted = reader->admit();
  if (granted && groups_->state(request.partition)->is_frozen() && !kind.serves_frozen)
    granted = fail(being_merged());
  if (granted && kind.needs_flush)
    granted = groups_->splits().flush_before_merge(request.partition);
  if (!granted) return finish_read(token, fail(std::move(granted.error())));
  if (request.ephemeral)
    return groups_->serve_ephemeral(std::move(request), [this, token](Result<ReadAnswer> answer) {
      if (answer && answer->reply) high_water_.observe({.stamp = answer->reply->stamp});
      finish_read(token, std::move(answer));
    });
  request.query.now = groups_->proposer().now(request.partition);
  partition::StateMachine& state = *groups_->state(request.partition);
  // LSE3 of partition/format/lease.h. The reply to the lease's last attachment may not have passed here yet.
  if (kind.reports_stamp) high_water_.observe({.stamp = state.last_stamp()});
  if (request.query.shows_versions && partition::is_shared_version(state.last_version()))
    request.query.open_version =
        groups_->proposer().open_version(request.partition, state.last_version());
  if (request.sweep_from && continues_sweep(token, request)) return;
  Result<ReadAnswer> answer;
  DueKeys due;
  bool may_be_due = false;
  const auto read = [&] {
    std::destroy_at(&answer);  // an assignment would move each of its strings
    ::new (&answer) Result<ReadAnswer>(
        request.script ? plan_in_turn(*request.script, state, request.query.now, due)
                       : read_applied(state, request));
    if (!answer || (kind.reads_one_key && !request.script &&
                    !(answer->record && answer->record->fields.deadline)))
      return;
    may_be_due = request.script ? !due.empty() : may_show_due_keys(request, *answer);
    if (!may_be_due || request.script) return;
    due.clear();
    if (auto found = partition::find_due(state, request.query, *answer, key_time_of(request), due);
        !found)
      answer = fail(std::move(found.error()));
  };
  if (!read_cached(token, request, read)) return;
  if (answer && may_be_due && request.query.at == kLatest &&
      expires_first(token, request, *answer, std::exchange(due, {})))
    return;
  if (kind.lists_names) groups_->saver().on_listed(request.partition);
  if (!answer && answer.error().code == ErrorCode::kDamaged)
    publish(StorageFailed{answer.error(), /*is_engine_damaged=*/true});
  // Another loop may have had versions dropped meanwhile.
  if (answer)
    if (auto whole = groups_->reads().has_versions(request.partition, request.query.at); !whole)
      answer = fail(std::move(whole.error()));
  if (answer && request.query.at != kLatest)
    answer->uncertain =
        groups_->proposer().is_uncertain(request.partition, *answer, request.query.at);
  if (answer && !due.empty()) mark_due_keys(request, *answer, due);
  finish_read(token, std::move(answer));
}

}  // namespace kahuna::node
