// The part of a connection that collects the commands of a pipeline into a batch (RC1).
//
// While a batch is open, start() takes the next commands as usual. It answers those that only
// concern the connection, such as SELECT and MULTI, and adds the others to the batch.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/cluster/request.h"
#include "kahuna/gateway/redis/connection.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {

struct Connection::OpenBatch {
  std::vector<Pipelined> commands;
  size_t jobs = 0, bytes = 0, reads = 0;
  bool writes = false, publishes = false;

  void add(Pipelined command) {
    for (const CountedPtr<Entry>& each : command.commands()) bytes += each->size();
    jobs += command.commands().size();
    const bool is_write = command.writes();
    writes |= is_write;
    for (const CountedPtr<Entry>& each : command.commands())
      publishes |= each->command->run_in_scope == publish;
    if (!is_write && command.entry->command->run_in_scope != publish) ++reads;
    commands.push_back(std::move(command));
  }
  // The commit validates the reads of a batch that writes, so it takes few of them. A write waits
  // until the messages ahead of it have left (RT6).
  bool has_room(size_t more_jobs, size_t more_bytes, bool is_write) const {
    return jobs + more_jobs <= kTogetherMax && bytes + more_bytes <= kTogetherBytesMax &&
           !(publishes && is_write) &&
           (!(writes || is_write) || reads < kReadsTogetherMax + (is_write ? 1 : 0));
  }
};

// An EXEC with watched keys or settings needs its own outcome before the next command begins.
bool Connection::may_batch_block() const {
  const auto is_batched = [](const auto& each) {
    return each->command && (is_job(*each->command) || each->command->is_independent);
  };
  const auto has_job = [](const auto& each) { return is_job(*each->command); };
  return queued_ && !watched_ && !has_failed_watch_ && !before_exec_ && !has_turn() &&
         queued_->entries.size() <= kTogetherMax && queued_->bytes <= kTogetherBytesMax &&
         std::ranges::all_of(queued_->entries, is_batched) &&
         std::ranges::any_of(queued_->entries, has_job);
}

size_t Connection::end_of_reads(size_t from) const {
  const size_t last = std::min(entries_.size(), from + kReadsTogetherMax);
  while (from < last && is_read(*entries_[from])) ++from;
  return from;
}

bool Connection::are_reads_interrupted() const {
  if (next_ == entries_.size()) return false;
  const size_t end = end_of_reads(next_);
  return end + 1 < entries_.size() && entries_[end]->command &&
         entries_[end]->command->is_independent;
}

bool Connection::next_joins(const OpenBatch& batch) const {
  const Entry& entry = *entries_[next_];
  if (!entry.command) return false;
  const Command& command = *entry.command;
  if (command.control == Control::kExec) {
    const auto writes = [](const auto& each) { return each->command->writes; };
    return may_batch_block() && batch.has_room(queued_->entries.size(), queued_->bytes,
                                               std::ranges::any_of(queued_->entries, writes));
  }
  if (command.control == Control::kMulti || command.is_independent) return true;
  if (command.sets_state) return false;
  if (queued_ || loaded_scripts_.skips(entry, context_.port->scripts)) return true;
  if (!is_job(command) || command.timeout_at != 0 || (has_turn() && !command.writes) ||
      !batch.has_room(1, entry.size(), command.writes))
    return false;
  if (!batch.writes || !is_read(entry)) return true;
  // The reads behind the last write are cheaper as a round of their own.
  const size_t end = end_of_reads(next_);
  return end < entries_.size() && !is_read(*entries_[end]);
}

bool Connection::awaits_more_commands() {
  const Command* next = entries_[next_]->command;
  const bool opens_batch = next && !queued_ && !watched_ && !is_leaving() &&
                           (next->control == Control::kMulti ||
                            (is_job(*next) && next->writes && next->timeout_at == 0));
  const std::optional<Time> until =
      opens_batch ? batch_delay_.wait_until(entries_.size() - next_, transport_.now())
                  : std::nullopt;
  if (!until) return false;
  SOMETIMES(redis_batch_awaits_more_commands);
  if (batch_timer_.deadline() != *until)
    batch_timer_.start_at(*until, [this] { transport_.request_flush(); });
  return true;
}

void Connection::add_to_batch(Pipelined command) {
  if (batch_ != nullptr) return batch_->add(std::move(command));
  // A block has begun with its MULTI.
  const size_t begun = command.block ? command.commands().size() + 2 : 1, second = next_;
  const auto note_batch = [&] {
    batch_delay_.on_batch(begun + next_ - second, entries_.size() - next_, transport_.now());
  };
  note_batch();
  if (next_ == entries_.size() || (has_turn() && !command.writes()))
    return run_alone(std::move(command));
  OpenBatch batch;
  batch.add(std::move(command));
  batch_ = &batch;
  while (next_ < entries_.size() && next_joins(batch) && !awaits_caller(entries_[next_]))
    start(CountedPtr<Entry>(entries_[next_]));
  batch_ = nullptr;
  note_batch();
  if (batch.commands.size() == 1) return run_alone(std::move(batch.commands.front()));
  SOMETIMES(redis_writes_go_together);
  if (std::ranges::any_of(batch.commands, [](const auto& each) { return each.block != nullptr; }))
    SOMETIMES(redis_exec_joins_a_batch);
  run_pipeline(context_, std::move(batch.commands));
}

void Connection::run_alone(Pipelined command) {
  CountedPtr<Entry>& entry = command.entry;
  if (command.block)
    return run_exec(context_, std::move(entry), std::move(*command.block),
                    std::make_shared<std::vector<Watched>>(), nullptr);
  const Command& its = *entry->command;
  if (!its.run && !its.runs_at_leader) return run_in_scope(context_, std::move(entry));
  // A plain read may queue for the turn of a failed conditional write, behind its own WATCH.
  if (its.writes ? its.fast_path != nullptr : is_read(*entry) && !entry->has_turn)
    return send_request(entry);
  if (!its.writes || its.runs_at_leader || entry->size() > kTogetherBytesMax)
    return run_transaction(context_, std::move(entry));
  // Its keys may lie in several partitions, and it then shares the commit of other pipelines.
  std::vector<Pipelined> one;
  one.push_back(std::move(command));
  run_pipeline(context_, std::move(one));
}

}  // namespace kahuna::gateway::redis
