#include "kahuna/gateway/redis/execution/pipeline.h"

#include <algorithm>
#include <span>
#include <utility>

#include "kahuna/gateway/redis/cluster/request.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// A transaction over several partitions takes as long as so many steps.
constexpr size_t kStepsMax = 4;
// PL4. It names the queue and places its receipts. The key itself is neither read nor written.
constexpr std::string_view kCommonAnchor = "redis-pipelines";

struct Step {
  enum class Kind : uint8_t { kReads, kBlind, kSum, kFastPath, kAtLeader, kTransaction };
  Kind kind;
  size_t begin, end;      // of the entries
  PartitionId partition;  // none: its keys lie in several
  int64_t sum = 0;        // kSum: the total that they add to one key
  std::string key = {};   // the first one
};

bool adds(const Entry& entry) {
  return entry.command->fast_path == &kFastIncr && amount_added(entry.args());
}

// Whether `next` belongs to the same step.
bool extends(Step& step, const Step& next, const Entries& entries) {
  // Any command on the same key may join a unit for that key's leader.
  if (step.kind == Step::Kind::kAtLeader)
    return !next.key.empty() && next.key == step.key && next.partition == step.partition;
  if (step.kind != next.kind) return false;
  if (step.kind == Step::Kind::kReads) return true;
  if (step.partition != next.partition) return false;
  if (step.kind != Step::Kind::kSum) return step.kind == Step::Kind::kBlind;
  // None of the sums in between may overflow, if the last does not.
  const bool has_one_sign = (step.sum < 0) == (next.sum < 0);
  int64_t sum = 0;
  if (!has_one_sign || __builtin_add_overflow(step.sum, next.sum, &sum) ||
      entries[step.begin]->args()[1] != entries[next.begin]->args()[1])
    return false;
  step.sum = sum;
  return true;
}

// Where all of its keys lie; none: in several.
std::optional<PartitionId> partition_of(const ServerContext& context, const Entry& entry) {
  std::optional<PartitionId> first;
  bool is_one = true;
  each_key(*entry.command, entry.args(), [&](std::string_view key) {
    const PartitionId partition =
        context.cluster.service.view().partition_of(partition::database_key(entry.database, key));
    is_one = is_one && first.value_or(partition) == partition;
    first = partition;
  });
  return is_one ? first : std::nullopt;
}

// Stops when it has more than `limit`.
std::vector<Step> steps_of(const ServerContext& context, const Entries& entries, size_t limit) {
  std::vector<Step> steps;
  for (size_t i = 0; i < entries.size() && steps.size() <= limit; ++i) {
    const Entry& entry = *entries[i];
    const bool is_read = is_single_read(*entry.command, entry.args());
    TxnDatabase::Names keys_read;
    if (entry.command->may_be_blind) add_keys_read(entry.job(), keys_read);
    const std::optional<PartitionId> partition = partition_of(context, entry);
    Step step{Step::Kind::kTransaction, i, i + 1, partition.value_or(PartitionId())};
    if (entry.command->runs_at_leader || (i > 0 && steps.back().kind == Step::Kind::kAtLeader))
      step.key = first_key({.jobs = {entry.job()}});
    if (is_read) {
      step.kind = Step::Kind::kReads;
    } else if (entry.command->runs_at_leader) {
      step.kind = Step::Kind::kAtLeader;
    } else if (entry.command->may_be_blind && keys_read.empty() && partition) {
      step.kind = Step::Kind::kBlind;
    } else if (adds(entry)) {
      step.kind = Step::Kind::kSum;
      step.sum = *amount_added(entry.args());
    } else if (entry.command->fast_path) {
      step.kind = Step::Kind::kFastPath;
    }
    if (!steps.empty() && extends(steps.back(), step, entries))
      ++steps.back().end;
    else
      steps.push_back(step);
  }
  return steps;
}

class Run {
 public:
  Run(Suspend s, ServerContext& context, const Entries& entries)
      : s_(s), context_(context), entries_(entries) {}

  // Returns the number of entries that it has answered, at least one.
  size_t run() {
    std::vector<Step> steps = steps_of(context_, entries_, kStepsMax);
    const bool is_spread = std::any_of(steps.begin(), steps.end(), [](const Step& step) {
      return step.kind == Step::Kind::kTransaction && !step.partition;
    });
    const bool is_forced = steps.size() > 1 && FAULT_POINT(redis_pipelines_seem_to_conflict);
    if (is_spread || steps.size() > kStepsMax || is_forced) {
      const size_t answered =
          run_as_one((is_forced || prefers_common_queue(steps)) && !has_scripts());
      if (answered > 0) return answered;
    }
    if (steps.back().end < entries_.size()) steps = steps_of(context_, entries_, SIZE_MAX);
    for (const Step& step : steps) {
      if (failure_) {
        refuse(step.begin, step.end);
        continue;
      }
      switch (step.kind) {
        case Step::Kind::kReads: read(step); break;
        case Step::Kind::kFastPath: send_request(step); break;
        case Step::Kind::kSum: add(step); break;
        default: execute_step(step.begin, step.end);
      }
    }
    return entries_.size();
  }

 private:
  std::optional<Reply> reply_to(const Entry& entry, node::Response& response) {
    return read_response(*entry.command, entry.args(), response, context_.cluster.random);
  }

  // For keys of one partition, the common anchor would add a second one to the commit.
  bool prefers_common_queue(const std::vector<Step>& steps) const {
    return context_.pipeline_conflicts.are_frequent(context_.cluster.host.clock->now()) &&
           std::ranges::any_of(steps, [&](const Step& step) {
             return !step.partition || step.partition != steps.front().partition;
           });
  }

  // Only the loop's own queue gives each script its own time.
  bool has_scripts() const {
    return std::ranges::any_of(entries_, [](const auto& entry) { return !entry->command->run; });
  }

  // Returns the number of entries that it has answered. 0: nothing was done.
  size_t run_as_one(bool in_common_queue) {
    if (in_common_queue) SOMETIMES(redis_pipeline_joins_the_common_queue);
    Unit unit = unit_of(entries_);
    unit.is_pipeline = unit.is_divisible = true;
    const Result<Replies> replies =
        submit(s_, context_, unit, in_common_queue ? kCommonAnchor : "");
    if (!replies && (is_own_fault(replies.error()) || is_too_much(replies.error()))) return 0;
    return answer(0, entries_.size(), replies);
  }

  // The commands may succeed one by one.
  static bool is_too_much(const Error& error) {
    return error.code == ErrorCode::kOverloaded && !node::is_queue_timeout(error);
  }

  // Returns the end of the entries that it has answered.
  size_t answer(size_t begin, size_t end, const Result<Replies>& replies) {
    if (replies) end = begin + (*replies)->size();
    CHECK_GT(end, begin);
    for (size_t i = begin; i < end; ++i)
      entries_[i]->reply(replies ? (**replies)[i - begin] : reply_of(replies.error()));
    return end;
  }

  void execute_step(size_t begin, size_t end) {
    while (begin < end) {
      if (failure_) return refuse(begin, end);
      Unit unit = unit_of(std::span(entries_).subspan(begin, end - begin));
      unit.is_divisible = true;
      const Result<Replies> replies = submit(s_, context_, unit);
      if (!replies && !is_own_fault(replies.error())) failure_ = replies.error();
      if (replies || failure_ || end - begin == 1) {
        begin = answer(begin, end, replies);
        continue;
      }
      // One of them is at fault, or they are too large together.
      const size_t middle = (begin + end) / 2;
      execute_step(std::exchange(begin, middle), middle);
    }
  }

  void read(const Step& step) {
    Entries left(entries_.begin() + static_cast<ptrdiff_t>(step.begin),
                 entries_.begin() + static_cast<ptrdiff_t>(step.end));
    while (!left.empty()) {
      Outcomes outcomes = await<Outcomes>(s_, [&](auto done) {
        read_round(context_.cluster, context_.seen, left, std::move(done));
      });
      const Entries reads = std::exchange(left, {});
      for (size_t i = 0; i < reads.size(); ++i) {
        if (!outcomes[i]) {
          left.push_back(reads[i]);
          continue;
        }
        node::Response& response = *outcomes[i];
        if (!response.ok() && response.error.code != ErrorCode::kInvalid) failure_ = response.error;
        if (const auto reply = reply_to(*reads[i], response)) {
          reads[i]->reply(*reply);
          continue;
        }
        const Result<Replies> replies = submit(s_, context_, unit_of({&reads[i], 1}));
        reads[i]->reply(replies ? (**replies)[0] : reply_of(replies.error()));
      }
    }
  }

  void send_request(const Step& step) {
    Entry& entry = *entries_[step.begin];
    node::Request request{.hides_versions = true};
    if (!make_request(entry.job(), context_.cluster.service.view().level(), request.command))
      return execute_step(step.begin, step.end);
    if (context_.event_setting.needs_events()) add_events(request.command);
    node::Response response = context_.cluster.call(s_, std::move(request));
    const std::optional<Reply> reply = reply_to(entry, response);
    if (!reply) return execute_step(step.begin, step.end);
    if (!response.ok()) failure_ = response.error;
    entry.reply(*reply);
  }

  void add(const Step& step) {
    node::Request request;
    encode_addition(entries_[step.begin]->key(), step.sum, request.command);
    if (context_.event_setting.needs_events()) add_events(request.command, step.end - step.begin);
    node::Response response = context_.cluster.call(s_, std::move(request));
    const std::optional<Reply> last = kFastIncr.decode({}, response);
    // The value there is no number, or too large a one.
    if (response.error.code == ErrorCode::kInvalid || (response.ok() && !last))
      return execute_step(step.begin, step.end);
    if (!response.ok()) failure_ = response.error;
    int64_t number = last ? last->number - step.sum : 0;
    for (size_t i = step.begin; i < step.end; ++i) {
      number += *amount_added(entries_[i]->args());
      entries_[i]->reply(last ? Reply::integer(number) : reply_of(response.error));
    }
  }

  void refuse(size_t begin, size_t end) {
    const Error error(
        ErrorCode::kUnavailable,
        "a command ahead of it has failed, so this one was not begun: " + failure_->text);
    if (MUTANT(redis_leaves_commands_unanswered)) return;
    for (size_t i = begin; i < end; ++i) entries_[i]->reply(reply_of(error));
  }

  Suspend s_;
  ServerContext& context_;
  const Entries& entries_;
  std::optional<Error> failure_;
};

}  // namespace

void write_in_order(Suspend s, ServerContext& context, const Entries& entries) {
  size_t answered = Run(s, context, entries).run();
  while (answered < entries.size()) {
    const Entries rest(entries.begin() + static_cast<ptrdiff_t>(answered), entries.end());
    answered += Run(s, context, rest).run();
  }
}

}  // namespace kahuna::gateway::redis
