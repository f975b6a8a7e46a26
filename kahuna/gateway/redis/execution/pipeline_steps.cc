#include "kahuna/gateway/redis/execution/pipeline_steps.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kahuna/gateway/redis/cluster/request.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"

namespace kahuna::gateway::redis {
namespace {

using Kind = Step::Kind;

// Whether `next` belongs to the same step.
bool extends(Step& step, const Step& next, std::span<const Pipelined> batch) {
  // Any command on the same key may join a unit for that key's leader.
  if (step.kind == Kind::kAtLeader)
    return !next.key.empty() && next.key == step.key && next.partition == step.partition;
  if (step.kind != next.kind) return false;
  if (step.kind == Kind::kReads || step.kind == Kind::kMessages) return true;
  if (step.partition != next.partition) return false;
  if (step.kind != Kind::kSum) return step.kind == Kind::kBlind;
  // None of the sums in between may overflow, if the last does not.
  const bool has_one_sign = (step.sum < 0) == (next.sum < 0);
  const Entry &first = *batch[step.begin].entry, &last = *batch[next.begin].entry;
  int64_t sum = 0;
  if (!has_one_sign || __builtin_add_overflow(step.sum, next.sum, &sum) ||
      first.args()[1] != last.args()[1] || first.database != last.database)
    return false;
  step.sum = sum;
  return true;
}

// Where all of its keys lie; none: in several.
PartitionId partition_of(const ServerContext& context, const Pipelined& command) {
  std::optional<PartitionId> first;
  bool is_one = true;
  for (const CountedPtr<Entry>& entry : command.commands())
    each_key(*entry->command, entry->args(), [&](std::string_view key) {
      const PartitionId partition = context.cluster.service.view().partition_of(
          partition::database_key(entry->database, key));
      is_one = is_one && first.value_or(partition) == partition;
      first = partition;
    });
  return is_one ? first.value_or(PartitionId()) : PartitionId();
}

bool is_blind(const Entry& entry) {
  if (!entry.command->may_be_blind) return false;
  TxnDatabase::Names keys_read;
  add_keys_read(entry.job(), keys_read);
  return keys_read.empty();
}

Kind kind_of(const Pipelined& command, PartitionId partition) {
  const auto runs_at_leader = [](const auto& each) { return each->command->runs_at_leader; };
  const Entry& entry = *command.entry;
  if (!command.block && is_single_read(*entry.command, entry.args())) return Kind::kReads;
  if (std::ranges::any_of(command.commands(), runs_at_leader)) return Kind::kAtLeader;
  if (command.block) return Kind::kTransaction;
  if (entry.command->run_in_scope == publish) return Kind::kMessages;
  if (partition && is_blind(entry)) return Kind::kBlind;
  if (entry.command->fast_path == &kFastIncr && amount_added(entry.args())) return Kind::kSum;
  return entry.command->fast_path ? Kind::kFastPath : Kind::kTransaction;
}

}  // namespace

std::vector<Step> steps_of(const ServerContext& context, std::span<const Pipelined> batch,
                           size_t limit) {
  std::vector<Step> steps;
  for (size_t i = 0; i < batch.size() && steps.size() <= limit; ++i) {
    const PartitionId partition = partition_of(context, batch[i]);
    Step step{
        .kind = kind_of(batch[i], partition), .begin = i, .end = i + 1, .partition = partition};
    if (step.kind == Kind::kAtLeader || (i > 0 && steps.back().kind == Kind::kAtLeader))
      step.key = first_key(unit_of(batch[i].commands()));
    if (step.kind == Kind::kSum) step.sum = amount_added(batch[i].entry->args()).value_or(0);
    if (!steps.empty() && extends(steps.back(), step, batch))
      ++steps.back().end;
    else
      steps.push_back(std::move(step));
  }
  return steps;
}

}  // namespace kahuna::gateway::redis
