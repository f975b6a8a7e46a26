#include "kahuna/gateway/redis/pipeline.h"

#include <algorithm>
#include <span>
#include <utility>

#include "kahuna/gateway/redis/request.h"
#include "kahuna/gateway/redis/txn_database.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// A transaction over several partitions takes as long as so many steps.
constexpr size_t kStepsMax = 4;

struct Step {
  enum class Kind : uint8_t { kReads, kBlind, kSum, kPlain, kTransaction };
  Kind kind;
  size_t begin, end;      // of the entries
  PartitionId partition;  // none: its keys lie in several
  int64_t sum = 0;        // kSum: of what they add to one key
};

bool adds(const Entry& entry) {
  return entry.command->plain == &kPlainIncr && amount_added(entry.words());
}

// Whether `next` belongs to the same step.
bool goes_on(Step& step, const Step& next, const Entries& entries) {
  if (step.kind != next.kind) return false;
  if (step.kind == Step::Kind::kReads) return true;
  if (step.partition != next.partition) return false;
  if (step.kind != Step::Kind::kSum) return step.kind == Step::Kind::kBlind;
  // None of the sums in between may overflow, if the last does not.
  const bool has_one_sign = (step.sum < 0) == (next.sum < 0);
  int64_t sum = 0;
  if (!has_one_sign || __builtin_add_overflow(step.sum, next.sum, &sum) ||
      entries[step.begin]->words()[1] != entries[next.begin]->words()[1])
    return false;
  step.sum = sum;
  return true;
}

// Where all of its keys lie; none: in several.
std::optional<PartitionId> partition_of(const House& house, const Entry& entry) {
  std::optional<PartitionId> home;
  bool is_one = true;
  each_key(*entry.command, entry.words(), [&](std::string_view key) {
    const PartitionId partition = house.cluster.service.partition_of(key);
    is_one = is_one && home.value_or(partition) == partition;
    home = partition;
  });
  return is_one ? home : std::nullopt;
}

std::vector<Step> steps_of(const House& house, const Entries& entries) {
  std::vector<Step> steps;
  for (size_t i = 0; i < entries.size(); ++i) {
    const Entry& entry = *entries[i];
    Scout scout;
    const bool is_read = is_single_read(*entry.command, entry.words());
    if (!is_read) (void)entry.command->run(entry.words(), scout);
    const std::optional<PartitionId> partition = partition_of(house, entry);
    Step step{Step::Kind::kTransaction, i, i + 1, partition.value_or(PartitionId())};
    if (is_read) {
      step.kind = Step::Kind::kReads;
    } else if (scout.keys.empty() && partition) {
      step.kind = Step::Kind::kBlind;
    } else if (adds(entry)) {
      step.kind = Step::Kind::kSum;
      step.sum = *amount_added(entry.words());
    } else if (entry.command->plain) {
      step.kind = Step::Kind::kPlain;
    }
    if (!steps.empty() && goes_on(steps.back(), step, entries))
      ++steps.back().end;
    else
      steps.push_back(step);
  }
  return steps;
}

class Run {
 public:
  Run(Suspend s, House& house, const Entries& entries) : s_(s), house_(house), entries_(entries) {}

  void run() {
    const std::vector<Step> steps = steps_of(house_, entries_);
    const bool is_spread = std::any_of(steps.begin(), steps.end(), [](const Step& step) {
      return step.kind == Step::Kind::kTransaction && !step.partition;
    });
    if ((is_spread || steps.size() > kStepsMax) && house_.lane.carry_out(s_, entries_)) return;
    for (const Step& step : steps) {
      if (failure_) {
        refuse(step);
        continue;
      }
      switch (step.kind) {
        case Step::Kind::kReads: read(step); break;
        case Step::Kind::kPlain: ask(step); break;
        case Step::Kind::kSum: add(step); break;
        default: carry_out_step(step.begin, step.end);
      }
    }
  }

 private:
  void carry_out_step(size_t begin, size_t end) {
    std::vector<Job> jobs;
    for (size_t i = begin; i < end; ++i)
      jobs.push_back({entries_[i]->command, entries_[i]->words()});
    const Result<Replies> replies = carry_out(s_, house_.cluster, jobs);
    if (!replies && replies.error().code != ErrorCode::kInvalid &&
        replies.error().code != ErrorCode::kTooLarge)
      failure_ = replies.error();
    for (size_t i = begin; i < end; ++i)
      entries_[i]->reply(replies ? (**replies)[i - begin] : reply_of(replies.error()));
  }

  void read(const Step& step) {
    Entries left(entries_.begin() + static_cast<ptrdiff_t>(step.begin),
                 entries_.begin() + static_cast<ptrdiff_t>(step.end));
    while (!left.empty()) {
      Outcomes outcomes = await<Outcomes>(
          s_, [&](auto done) { read_round(house_.cluster, house_.seen, left, std::move(done)); });
      const Entries reads = std::exchange(left, {});
      for (size_t i = 0; i < reads.size(); ++i) {
        if (!outcomes[i]) {
          left.push_back(reads[i]);
          continue;
        }
        node::Response& response = *outcomes[i];
        if (!response.ok() && response.error.code != ErrorCode::kInvalid) failure_ = response.error;
        reads[i]->reply(*read_response(*reads[i]->command, reads[i]->words(), response));
      }
    }
  }

  void ask(const Step& step) {
    Entry& entry = *entries_[step.begin];
    node::Request request;
    if (!make_request(*entry.command, entry.words(), request.command))
      return carry_out_step(step.begin, step.end);
    node::Response response = house_.cluster.ask(s_, std::move(request));
    const std::optional<Reply> reply = read_response(*entry.command, entry.words(), response);
    if (!reply) return carry_out_step(step.begin, step.end);
    if (!response.ok()) failure_ = response.error;
    entry.reply(*reply);
  }

  void add(const Step& step) {
    node::Request request;
    ask_addition(entries_[step.begin]->words()[1], step.sum, request.command);
    node::Response response = house_.cluster.ask(s_, std::move(request));
    const std::optional<Reply> last = kPlainIncr.answer({}, response);
    // The value there is no number, or too large a one.
    if (response.error.code == ErrorCode::kInvalid || (response.ok() && !last))
      return carry_out_step(step.begin, step.end);
    if (!response.ok()) failure_ = response.error;
    int64_t number = last ? last->number - step.sum : 0;
    for (size_t i = step.begin; i < step.end; ++i) {
      number += *amount_added(entries_[i]->words());
      entries_[i]->reply(last ? Reply::integer(number) : reply_of(response.error));
    }
  }

  void refuse(const Step& step) {
    const Error error(
        ErrorCode::kUnavailable,
        "a command ahead of it has failed, so this one was not begun: " + failure_->text);
    if (MUTANT(redis_leaves_commands_unanswered)) return;
    for (size_t i = step.begin; i < step.end; ++i) entries_[i]->reply(reply_of(error));
  }

  Suspend s_;
  House& house_;
  const Entries& entries_;
  std::optional<Error> failure_;
};

}  // namespace

void write_in_order(Suspend s, House& house, const Entries& entries) {
  Run(s, house, entries).run();
}

}  // namespace kahuna::gateway::redis
